//! What wit/node.wit lets a guest import, as a core module sees it by the canonical ABI: a string is UTF-8, handed over as
//! address and length. What a guest exports is in start.zig.

pub extern "glomers:node/host@0.1.1" fn send(dest: [*]const u8, dest_len: usize, body: [*]const u8, len: usize) void;
pub extern "glomers:node/host@0.1.1" fn reply(request: u64, body: [*]const u8, len: usize) void;
pub extern "glomers:node/host@0.1.1" fn fail(request: u64, code: u32, text: [*]const u8, len: usize) void;
pub extern "glomers:node/host@0.1.1" fn call(
    dest: [*]const u8,
    dest_len: usize,
    body: [*]const u8,
    len: usize,
    timeout_ms: u32,
) u64;
pub extern "glomers:node/host@0.1.1" fn @"set-timer"(after_ms: u32) u64;
pub extern "glomers:node/host@0.1.1" fn @"cancel-timer"(timer: u64) void;
pub extern "glomers:node/host@0.1.1" fn now() u64;
pub extern "glomers:node/host@0.1.1" fn random() u64;
pub extern "glomers:node/host@0.1.1" fn log(level: Level, text: [*]const u8, len: usize) void;

pub extern "glomers:node/kv@0.1.1" fn read(store: u32, key: [*]const u8, key_len: usize, timeout_ms: u32) u64;
pub extern "glomers:node/kv@0.1.1" fn write(
    store: u32,
    key: [*]const u8,
    key_len: usize,
    value: [*]const u8,
    len: usize,
    timeout_ms: u32,
) u64;
pub extern "glomers:node/kv@0.1.1" fn cas(
    store: u32,
    key: [*]const u8,
    key_len: usize,
    from: [*]const u8,
    from_len: usize,
    to: [*]const u8,
    to_len: usize,
    create: bool,
    timeout_ms: u32,
) u64;

pub extern "glomers:node/oracle@0.1.1" fn timestamp(timeout_ms: u32) u64;

pub const jobs = struct {
    pub extern "glomers:node/jobs@0.1.1" fn wait(within: u64, request: u64) u64;
    pub extern "glomers:node/jobs@0.1.1" fn begin(name: [*]const u8, len: usize) u64;
    pub extern "glomers:node/jobs@0.1.1" fn end(job: u64) void;
};

/// What the disk says is written to the last parameter. What was read belongs to the guest.
pub const disk = struct {
    pub extern "glomers:node/disk@0.1.1" fn read(key: [*]const u8, key_len: usize, said: *Said(OptionalBytes)) void;
    pub extern "glomers:node/disk@0.1.1" fn scan(
        start: [*]const u8,
        start_len: usize,
        has_end: bool,
        end: [*]const u8,
        end_len: usize,
        limit: u32,
        said: *Said(Entries),
    ) void;
    pub extern "glomers:node/disk@0.1.1" fn write(
        key: [*]const u8,
        key_len: usize,
        value: [*]const u8,
        len: usize,
        said: *Said(void),
    ) void;
    pub extern "glomers:node/disk@0.1.1" fn remove(key: [*]const u8, len: usize) void;
    pub extern "glomers:node/disk@0.1.1" fn @"write-all"(changes: [*]const Change, count: usize, said: *Said(void)) void;
    pub extern "glomers:node/disk@0.1.1" fn sync() u64;

    pub const Error = enum(u8) { full, too_large, unreadable };

    /// `result<T, error>` in memory.
    pub fn Said(comptime T: type) type {
        return extern struct {
            is_error: bool,
            outcome: if (T == void) extern union { err: Error } else extern union { ok: T, err: Error },
        };
    }

    pub const OptionalBytes = extern struct { is_there: bool, bytes: String };
    pub const Entries = extern struct { list: [*]const Setting, len: usize };
    pub const Change = extern struct { key: String, value: OptionalBytes };
};

pub extern "glomers:node/assert@0.1.1" fn declare(kind: Kind, name: [*]const u8, len: usize) void;
pub extern "glomers:node/assert@0.1.1" fn check(
    kind: Kind,
    name: [*]const u8,
    name_len: usize,
    holds: bool,
    details: [*]const u8,
    len: usize,
) void;

pub const Kind = enum(u32) { always, sometimes, reachable, @"unreachable" };

pub const Level = enum(u32) { trace, debug, info, warn, err };

/// A string as it lies in memory inside records and lists.
pub const String = extern struct {
    bytes: [*]const u8,
    len: usize,

    pub fn of(text: []const u8) String {
        return .{ .bytes = address(text), .len = text.len };
    }

    pub fn slice(string: String) []const u8 {
        return string.bytes[0..string.len];
    }
};

pub const Setting = extern struct { key: String, value: String };

/// `result<_, string>` in memory.
pub const Started = extern struct { is_error: bool, reason: String };

/// `result<option<saved>, string>` in memory.
pub const Saving = extern struct {
    is_error: bool = false,
    outcome: extern union {
        saved: extern struct { is_ready: bool, version: u32, bytes: String },
        reason: String,
    },
};

/// `work` in memory.
pub const Work = extern struct {
    name: String,
    is_from_start: bool,
    is_calling: bool,
    request: extern struct { is_there: bool, id: u64 },
};

/// `list<work>` in memory.
pub const Works = extern struct { items: [*]const Work, count: usize };

/// The address of a string. That of an empty slice may lie anywhere, but the host wants it to lie in memory.
pub fn address(text: []const u8) [*]const u8 {
    return if (text.len == 0) "" else text.ptr;
}
