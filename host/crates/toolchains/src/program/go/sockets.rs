//! Connects Go's `net` package to the simulator's sockets. On WASI, Go normally uses a fake in-memory
//! network. This patch substitutes Go's Unix implementation and simulates only the system calls, so dialling,
//! deadlines and errors behave as they do on Unix.

use super::patch::Patch;
use super::port::FACADE_CALLS;

/// The Unix-only files of `net` that the patch enables for WASI.
const UNIX_FILES: [&str; 3] = ["net/fd_posix.go", "net/fd_unix.go", "net/sock_posix.go"];

/// The files that implement Go's fake in-memory network on WASI. They are replaced with empty files.
const FAKE_FILES: [&str; 7] = [
    "net/fd_fake.go",
    "net/fd_wasip1.go",
    "net/file_wasip1.go",
    "net/interface_stub.go",
    "net/net_fake.go",
    "net/sockopt_fake.go",
    "net/tcpsockopt_stub.go",
];

pub(super) fn apply(patch: &mut Patch<'_>) -> Option<()> {
    for file in UNIX_FILES {
        patch.replace(file, "\n//go:build ", "\n//go:build wasip1 || ")?;
    }
    for file in FAKE_FILES {
        patch.read(file)?;
        patch.add(file, "package net\n");
    }
    patch.add("net/simulator_sockets.go", include_str!("sockets/net.go.txt"));
    patch.add("syscall/net_wasip1.go", include_str!("sockets/syscall.go.txt"));
    patch.add("internal/syscall/unix/net_wasip1.go", include_str!("sockets/unix.go.txt"));
    for (function, statement) in [
        ("lookupHost", "return simulatorLookupHost(host)"),
        ("lookupIP", "return simulatorLookupIP(network, host)"),
        ("lookupAddr", "return simulatorLookupAddr(addr)"),
    ] {
        patch.prepend("net/lookup_unix.go", &format!("(r *Resolver) {function}"), statement)?;
    }
    let other_records =
        "if err := simulatorLookupRecord(name); err != nil { return dnsmessage.Parser{}, \"\", err }";
    patch.prepend("net/dnsclient_unix.go", "(r *Resolver) lookup", other_records)?;
    patch.prepend(
        "net/fd_unix.go",
        "(fd *netFD) dup",
        r#"syscall.SimulatorStub("the File method of a socket")"#,
    )?;
    let host_name = r#"if name := SimulatorHostName(SimulatorOwnAddress()); name != "" { return name, nil }; return "wasip1""#;
    patch.replace("syscall/syscall_wasip1.go", r#"return "wasip1""#, host_name)
}

/// Patches Go's standard library to pass socket options to the simulator. It needs the edits of [`apply`].
pub(super) fn apply_options(patch: &mut Patch<'_>) -> Option<()> {
    patch.add("net/simulator_options.go", include_str!("sockets/net_options.go.txt"));
    patch.add("syscall/simulator_options.go", include_str!("sockets/syscall_options.go.txt"));
    for (function, call) in [
        ("setKeepAlive", "simulatorSetKeepAlive(fd, keepalive)"),
        ("setKeepAlivePeriod", "simulatorSetPeriod(fd, d)"),
        ("setKeepAliveIdle", "simulatorSetDuration(fd, simulatorKeepIdle, d)"),
        ("setKeepAliveInterval", "simulatorSetDuration(fd, simulatorKeepInterval, d)"),
        ("setKeepAliveCount", "simulatorSetNumber(fd, simulatorKeepCount, n, simulatorDefaultCount)"),
    ] {
        patch.prepend("net/simulator_sockets.go", function, &format!("return {call}"))?;
    }
    let set = "return simulatorError(hostOption(int32(fd), int32(level), int32(opt), int32(value)))";
    patch.prepend("syscall/net_wasip1.go", "SetsockoptInt", set)?;
    if patch.read(FACADE_CALLS).is_none() {
        return Some(());
    }
    let forward = "if trap == SYS_SETSOCKOPT && a[4] >= 4 { \
        return 0, wasi.SetsockoptInt(a.number(0), a.number(1), a.number(2), int(*(*int32)(a.pointer(3)))) }";
    patch.prepend(FACADE_CALLS, "simulatorSocketCall", forward)
}
