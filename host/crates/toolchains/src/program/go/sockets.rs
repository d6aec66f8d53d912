//! Gives Go's `net` package the simulator's sockets. The package's own files for Unix replace its fake network, so dialling,
//! deadlines and errors are Go's. Only the system calls below them are ours.

use super::patch::Patch;

/// The files of `net` for Unix that are compiled too.
const UNIX_FILES: [&str; 3] = ["net/fd_posix.go", "net/fd_unix.go", "net/sock_posix.go"];

/// The files of the fake network.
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
