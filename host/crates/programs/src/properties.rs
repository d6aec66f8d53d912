//! The behaviours in which process models differ. Code asks for a behaviour, and only this module knows which models have it.

use super::ProcessModel;

/// The behaviours of a [`ProcessModel`]. Stored schedules depend on them, so the values of a released model must not change.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Properties {
    /// Standard input is a pipe: a read has a maximum size, and the seed decides which messages share one.
    pub has_pipe_reads: bool,
    /// Programs can open sockets, so they can be servers.
    pub has_sockets: bool,
    /// Files and directories have their own times, link counts and inode numbers, and the disk stores the times.
    pub has_file_metadata: bool,
    /// Paths, renames and access modes are checked as on Linux, with its error codes.
    pub has_strict_file_errors: bool,
    /// A directory lists its names in the order of their hashes, instead of alphabetically.
    pub has_hashed_listings: bool,
    /// A hole in a file has no record on the disk.
    pub has_sparse_files: bool,
    /// Consecutive writes to one sector reach the disk separately.
    pub separates_sector_writes: bool,
    /// A sync covers one file or directory, instead of the whole disk.
    pub syncs_each_file: bool,
    /// Missing parent directories count as having always existed, instead of being created by an ordinary write.
    pub assumes_parent_directories: bool,
    /// A crash that loses a directory also loses the names in it.
    pub drops_orphaned_names: bool,
    /// An open directory's descriptor follows a rename.
    pub tracks_renamed_directories: bool,
    /// Calling a library function that WASI cannot support is a limitation of the simulator, instead of an error.
    pub stops_at_wasi_gaps: bool,
    /// A thread that overflows its stack in linear memory stops the process.
    pub detects_stack_overflow: bool,
    /// Rust is built with overflow checks, and an overflow is a limitation of the simulator.
    pub checks_integer_overflow: bool,
    /// Rust is built with the package's own Cargo configuration and flags. Overflow checks in Cargo builds need this.
    pub uses_cargo_configuration: bool,
    /// Rust is built with a patched `parking_lot`.
    pub patches_parking_lot: bool,
    /// Rust is built without optimization if it may call a function that WASI lacks, so that the function is not inlined.
    pub has_unoptimized_fallback: bool,
    /// A Go package that does not compile for WASI is built from its Linux files.
    pub ports_go_packages: bool,
    /// Go's runtime gets the optional patches, such as switch points at atomics.
    pub has_optional_go_patches: bool,
    /// Go's locks get the current patch, instead of the first model's.
    pub has_revised_go_locks: bool,
    /// JavaScript gets the current shim and its bundle format, instead of `shim-v1`.
    pub has_revised_javascript_shim: bool,
    /// A Deno or Bun shebang, or any use of their globals, is rejected. Otherwise only their standard input is.
    pub rejects_other_javascript_runtimes: bool,
    /// The seed decides which writes to a connection arrive in parts, and which segments share a read.
    pub has_short_reads: bool,
    /// Connection attempts, unacknowledged data and keepalive probes time out, and Go passes on the options for that.
    pub has_tcp_timeouts: bool,
    /// A machine that restarts resets an old connection only when its peer uses it, instead of at once.
    pub has_half_open_connections: bool,
    /// The disk and the processor of a program with sockets are fast before the load and after the faults, like its network.
    pub has_calm_machines: bool,
    /// Go reports the errors with which packages stub calls out for WASI.
    pub reports_go_stub_errors: bool,
    /// Output is parsed as leniently as Maelstrom does it. Otherwise a line must be exactly one message in standard JSON.
    pub parses_lines_leniently: bool,
    /// A server that exits while it starts is restarted, even if its table does not say how the nodes start.
    pub supervises_servers: bool,
    /// Rust is built with patches that let `tokio` and `blocking` use threads as they do natively.
    pub patches_async_runtimes: bool,
    /// Rust is built with a `fastrand` whose seed differs between nodes that start at the same time.
    pub seeds_fastrand: bool,
}

const V1: Properties = Properties {
    has_pipe_reads: false,
    has_sockets: false,
    has_file_metadata: false,
    has_strict_file_errors: false,
    has_hashed_listings: false,
    has_sparse_files: false,
    separates_sector_writes: false,
    syncs_each_file: false,
    assumes_parent_directories: false,
    drops_orphaned_names: false,
    tracks_renamed_directories: false,
    stops_at_wasi_gaps: false,
    detects_stack_overflow: false,
    checks_integer_overflow: false,
    uses_cargo_configuration: false,
    patches_parking_lot: false,
    has_unoptimized_fallback: false,
    ports_go_packages: false,
    has_optional_go_patches: false,
    has_revised_go_locks: false,
    has_revised_javascript_shim: false,
    rejects_other_javascript_runtimes: false,
    has_short_reads: false,
    has_tcp_timeouts: false,
    has_half_open_connections: false,
    has_calm_machines: false,
    reports_go_stub_errors: false,
    parses_lines_leniently: false,
    supervises_servers: false,
    patches_async_runtimes: false,
    seeds_fastrand: false,
};

const V2: Properties = Properties {
    has_pipe_reads: true,
    has_sockets: true,
    has_file_metadata: true,
    has_strict_file_errors: true,
    has_hashed_listings: true,
    has_sparse_files: true,
    separates_sector_writes: true,
    syncs_each_file: true,
    assumes_parent_directories: true,
    drops_orphaned_names: true,
    tracks_renamed_directories: true,
    stops_at_wasi_gaps: true,
    detects_stack_overflow: true,
    checks_integer_overflow: true,
    uses_cargo_configuration: true,
    patches_parking_lot: true,
    has_unoptimized_fallback: true,
    ports_go_packages: true,
    has_optional_go_patches: true,
    has_revised_go_locks: true,
    has_revised_javascript_shim: true,
    rejects_other_javascript_runtimes: true,
    has_short_reads: false,
    has_tcp_timeouts: false,
    has_half_open_connections: false,
    has_calm_machines: false,
    reports_go_stub_errors: false,
    parses_lines_leniently: false,
    supervises_servers: false,
    patches_async_runtimes: false,
    seeds_fastrand: false,
};

const V3: Properties = Properties {
    has_short_reads: true,
    has_tcp_timeouts: true,
    has_half_open_connections: true,
    has_calm_machines: true,
    reports_go_stub_errors: true,
    parses_lines_leniently: true,
    supervises_servers: true,
    ..V2
};

const V4: Properties = Properties { patches_async_runtimes: true, seeds_fastrand: true, ..V3 };

/// The behaviours of a model. It is not a method, which would become part of the released API.
#[inline]
pub const fn properties(model: ProcessModel) -> &'static Properties {
    match model {
        ProcessModel::V1 => &V1,
        ProcessModel::V2 => &V2,
        ProcessModel::V3 => &V3,
        ProcessModel::V4 => &V4,
    }
}
