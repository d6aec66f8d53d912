//! Defines the edits that put Go's standard library under the simulator's control. On WebAssembly, Go never
//! preempts goroutines and runs them in FIFO order. The edits insert calls to functions in the `.go.txt`
//! files of this directory.
//!
//! Any change to the edits changes the compiled programs, and so the runs of the stored scenarios in
//! `plugins/third-party`. Replay those afterwards.

use super::patch::Patch;
use super::sockets;

/// A group of edits to Go's standard library that is applied completely or not at all.
pub(super) struct Part {
    /// The text that warns the user about the consequence if these edits cannot be applied.
    pub loss: &'static str,
    pub apply: fn(&mut Patch<'_>) -> Option<()>,
}

/// The optional edits to Go's standard library, in the order in which they apply. A program still runs
/// without them.
pub(super) const OPTIONAL: &[Part] = &[
    Part { loss: "goroutines do not switch at atomics, and spinning on one stops the run", apply: atomics },
    Part { loss: "goroutines do not switch at sync.Map", apply: sync_map },
    Part { loss: "goroutines do not switch at channel operations that can proceed", apply: channels },
    Part { loss: "goroutines do not switch at File.Write", apply: writes },
    Part { loss: "concurrent map access is not detected", apply: maps },
    Part { loss: "spinning on ctx.Err() stops the run", apply: contexts },
    Part { loss: "no goroutine runs during File.Sync", apply: syncs },
    Part { loss: "runtime.NumCPU is 1", apply: processors },
    Part { loss: "time.LoadLocation needs an import of time/tzdata", apply: time_zones },
    Part { loss: "os/exec, os.Pipe, os.Executable and user.Current return errors", apply: operating_system },
    Part { loss: "errors of system calls have other texts than on Linux", apply: error_texts },
    Part { loss: "a connection to a socket stops the run", apply: sockets::apply },
    Part { loss: "keepalive has no effect", apply: sockets::apply_options },
    Part { loss: "a package's stub may look like a crash", apply: stub_errors },
];

/// Applies the mandatory edits to Go's standard library. If one fails, the build uses Go's unmodified
/// runtime.
pub(super) fn required(patch: &mut Patch<'_>) -> Option<()> {
    scheduling(patch)?;
    process(patch)?;
    locks(patch)
}

/// Patches Go's scheduler to shuffle its run queue and to detect busy loops. The detection counts how often a
/// goroutine calls functions such as `time.Now` without blocking.
fn scheduling(patch: &mut Patch<'_>) -> Option<()> {
    patch.add_to_runtime("simulator.go", include_str!("runtime.go.txt"));
    let field = "\n\tgcAssistBytes int64";
    let fields = format!("{field}; simulatorOwner uint64; simulatorPolls uint32");
    patch.replace("runtime/runtime2.go", field, &fields)?;
    patch.prepend("runtime/proc.go", "runqput", "gp, next = simulatorShuffle(pp, gp, next)")?;
    patch.prepend("runtime/proc.go", "gopark", "getg().simulatorPolls = 0")?;
    for (file, function) in [
        ("runtime/proc.go", "Gosched"),
        ("runtime/chan.go", "chansend"),
        ("runtime/chan.go", "chanrecv"),
        ("runtime/select.go", "selectgo"),
        ("time/time.go", "Now"),
        ("time/time.go", "Since"),
    ] {
        patch.prepend(file, function, "simulatorPoll()")?;
    }
    patch.declare("time", "simulatorPoll", "()");
    // Start goroutines with a larger stack. Otherwise, a message handler that decodes JSON spends a tenth of
    // its run time growing its stack.
    let size = "\nvar startingStackSize uint32 = fixedStack";
    patch.replace("runtime/stack.go", size, &format!("{size} * 8"))?;
    patch.prepend("runtime/stack.go", "gcComputeStartingStackSize", "return")
}

/// Patches Go to get its process ID from the simulator, to wait for signals without spinning, and to report
/// the use of subprocesses and outgoing sockets as unsupported.
fn process(patch: &mut Patch<'_>) -> Option<()> {
    patch.declare("syscall", "simulatorPid", "() int");
    patch.declare("syscall", "simulatorUnsupported", "(string)");
    patch.declare("net", "simulatorUnsupported", "(string)");
    // Block the goroutine that waits for signals. None ever arrives, and Go's own implementation would spin.
    patch.prepend("runtime/sigqueue.go", "signal_recv", "block()")?;
    patch.prepend("syscall/syscall_wasip1.go", "Getpid", "return simulatorPid()")?;
    patch.prepend("syscall/syscall_wasip1.go", "StartProcess", r#"simulatorUnsupported("subprocesses")"#)?;
    // Reject only outgoing connections. A listener, such as pprof's, is harmless because nothing connects to
    // it.
    patch.prepend("net/net_fake.go", "socket", r#"if raddr != nil { simulatorUnsupported("sockets") }"#)
}

/// Lets the simulator switch goroutines before each lock and after each unlock. The write lock of `RWMutex`
/// needs no edit, because it uses `Mutex`.
fn locks(patch: &mut Patch<'_>) -> Option<()> {
    patch.add_to_runtime("simulator_switches.go", include_str!("switches.go.txt"));
    patch.prepend("runtime/proc.go", "execute", "simulatorSpentBudgets = 0")?;
    patch.declare("sync", "simulatorAcquire", "()");
    patch.declare("sync", "simulatorSynchronize", "()");
    patch.prepend("sync/mutex.go", "(m *Mutex) Lock", "simulatorAcquire()")?;
    patch.prepend("sync/mutex.go", "(m *Mutex) TryLock", "simulatorAcquire()")?;
    patch.append("sync/mutex.go", "(m *Mutex) Unlock", "simulatorSynchronize()")?;
    patch.prepend("sync/rwmutex.go", "(rw *RWMutex) RLock", "simulatorAcquire()")?;
    patch.prepend("sync/rwmutex.go", "(rw *RWMutex) TryRLock", "simulatorAcquire()")?;
    patch.append("sync/rwmutex.go", "(rw *RWMutex) RUnlock", "simulatorSynchronize()")
}

/// Reimplements the functions of `sync/atomic` in Go instead of assembly, so that each one first calls the
/// simulator's hook. Types such as `atomic.Int32` call these functions. There is only one thread, so ordinary
/// loads and stores are atomic.
fn atomics(patch: &mut Patch<'_>) -> Option<()> {
    patch.declare("sync/atomic", "simulatorAtomic", "()");
    let implement = |line: &str, _: &str| {
        const BODIES: [(&str, &str); 7] = [
            ("Load", "return *addr"),
            ("Store", "*addr = val"),
            ("Swap", "old, *addr = *addr, new; return"),
            ("CompareAndSwap", "if swapped = *addr == old; swapped { *addr = new }; return"),
            ("Add", "*addr += delta; return *addr"),
            ("And", "old = *addr; *addr &= mask; return"),
            ("Or", "old = *addr; *addr |= mask; return"),
        ];
        if line == "//go:noescape" {
            return Some(String::new());
        }
        let name = line.strip_prefix("func ")?;
        let (_, body) = BODIES.iter().find(|(operation, _)| name.starts_with(operation))?;
        Some(format!("{line} {{ simulatorAtomic(); {body} }}"))
    };
    let files = patch.sources("sync/atomic/doc");
    let count: usize = files.iter().map(|file| patch.change_lines(file, implement)).sum();
    patch.add("sync/atomic/asm.s", "");
    // Go's runtime provides the `sync/atomic` functions that store pointers through `//go:linkname`. Remove
    // those directives, because this patch defines the same functions.
    let unlink = |line: &str, _: &str| line.starts_with("//go:linkname sync_atomic_").then(String::new);
    (count > 0 && patch.change_lines("runtime/atomic_pointer.go", unlink) > 0).then_some(())
}

/// Lets the simulator switch goroutines before each exported method of `sync.Map`. Go 1.24 and 1.25 have two
/// implementations, and a build tag selects one.
fn sync_map(patch: &mut Patch<'_>) -> Option<()> {
    patch.declare("sync", "simulatorInspect", "()");
    let switch = |line: &str, _: &str| {
        let is_exported = line.strip_prefix("func (m *Map) ")?.starts_with(char::is_uppercase);
        (is_exported && line.ends_with('{')).then(|| format!("{line} simulatorInspect();"))
    };
    let count = patch.change_lines("sync/map.go", switch) + patch.change_lines("sync/hashtriemap.go", switch);
    // Make the atomic loads inside `sync.Map` skip their call into the simulator, which would never switch
    // goroutines there. This saves time, because `encoding/json` does a `sync.Map` lookup for every value.
    let unwatched = |line: &str, _: &str| {
        let loads = ["root.Load()", "].Load()", "overflow.Load()"];
        loads.iter().any(|load| line.contains(load)).then(|| line.replace(".Load()", ".SimulatorLoad()"))
    };
    patch.change_lines("internal/sync/hashtriemap.go", unwatched);
    let load = "package atomic\n\nfunc (x *Pointer[T]) SimulatorLoad() *T { return (*T)(x.v) }\n";
    patch.add("sync/atomic/simulator_load.go", load);
    (count > 0).then_some(())
}

fn channels(patch: &mut Patch<'_>) -> Option<()> {
    for function in ["chansend", "chanrecv", "closechan"] {
        patch.prepend("runtime/chan.go", function, "simulatorSynchronize()")?;
    }
    // Ignore a failure of this edit: before Go 1.23, the compiler reads a channel's length directly instead
    // of calling `chanlen`.
    let _ = patch.prepend("runtime/chan.go", "chanlen", "simulatorInspect()");
    patch.prepend("runtime/select.go", "selectgo", "simulatorSynchronize()")
}

fn writes(patch: &mut Patch<'_>) -> Option<()> {
    patch.declare("os", "simulatorWrite", "()");
    patch.prepend("os/file.go", "(f *File) Write", "simulatorWrite()")
}

/// Patches Go's maps to report each access to the simulator, at the places where Go checks for a concurrent
/// writer. The edit covers both the original map implementation and the one that Go 1.24 introduced.
fn maps(patch: &mut Patch<'_>) -> Option<()> {
    let report = |line: &str, next: &str| {
        let condition = line.trim_start().strip_prefix("if ")?.strip_suffix(" != 0 {")?;
        let (map, seed) = match condition.rsplit_once('.')? {
            (map, "writing") => (map, "seed"),
            (map, "flags&hashWriting") => (map, "hash0"),
            _ => return None,
        };
        // The order of the access kinds below must match `simulatorAccess` in `maps.go.txt`.
        let message = next.trim_start().strip_prefix("fatal(\"concurrent map ")?;
        let access =
            ["writes", "read", "iteration", "clone"].iter().position(|word| message.starts_with(word))?;
        Some(format!("simulatorMap(unsafe.Pointer({map}), uint32({map}.{seed}), {access}); {line}"))
    };
    let mut report_in = |prefix: &str| -> usize {
        patch.sources(prefix).iter().map(|file| patch.change_lines(file, report)).sum()
    };
    let (old, new) = (report_in("runtime/map"), report_in("internal/runtime/maps/"));
    if new > 0 {
        patch.add(
            "internal/runtime/maps/simulator.go",
            "package maps\n\nimport \"unsafe\"\n\n//go:linkname simulatorMap runtime.simulatorMap\n//go:noescape\n\
             func simulatorMap(unsafe.Pointer, uint32, uint8)\n",
        );
    }
    patch.add_to_runtime("simulator_maps.go", include_str!("maps.go.txt"));
    patch.prepend("runtime/proc.go", "execute", "simulatorLastMap, simulatorMapSwitches = 0, 0")?;
    patch.prepend("runtime/proc.go", "runqput", "simulatorLastMap = 0; simulatorWakeups++")?;
    (old + new > 0).then_some(())
}

fn contexts(patch: &mut Patch<'_>) -> Option<()> {
    patch.declare("context", "simulatorPoll", "()");
    patch.prepend("context/context.go", "(c *cancelCtx) Err", "simulatorPoll()")
}

/// Wraps Go's file system calls so that other goroutines can run while one waits for a sync to disk.
fn syncs(patch: &mut Patch<'_>) -> Option<()> {
    patch.add_to_runtime("simulator_syncs.go", include_str!("syncs.go.txt"));
    patch.add("syscall/simulator_files.go", include_str!("files.go.txt"));
    for name in ["Open", "Close", "Write", "Pwrite", "Fsync"] {
        patch.replace("syscall/fs_wasip1.go", &format!("\nfunc {name}("), &format!("\nfunc stock{name}("))?;
    }
    Some(())
}

/// Makes Go report four CPUs, so that a worker pool sized by the CPU count is concurrent. The scheduler still
/// uses only one.
fn processors(patch: &mut Patch<'_>) -> Option<()> {
    patch.add_to_runtime("simulator_processors.go", include_str!("processors.go.txt"));
    patch.prepend("runtime/debug.go", "NumCPU", "return simulatorProcessors")?;
    patch.prepend("runtime/debug.go", "GOMAXPROCS", "return simulatorSetMaxProcs(n)")?;
    patch.prepend("runtime/proc.go", "procresize", "nprocs = 1")
}

/// Makes `os/exec` and `os.Pipe` report an unsupported feature, and makes `os.Executable` and `user.Current`
/// return fixed values. Unpatched, they fail on WebAssembly with errors that look like bugs in the program.
fn operating_system(patch: &mut Patch<'_>) -> Option<()> {
    patch.declare("os", "simulatorUnsupported", "(string)");
    patch.declare("os/exec", "simulatorUnsupported", "(string)");
    // Intercept `Cmd.Start`, because a command would fail its PATH lookup before it reaches `StartProcess`.
    patch.prepend("os/exec/exec.go", "(c *Cmd) Start", r#"simulatorUnsupported("subprocesses")"#)?;
    patch.prepend("os/pipe_wasm.go", "Pipe", r#"simulatorUnsupported("os.Pipe")"#)?;
    patch.prepend("os/executable_wasm.go", "executable", r#"return "/node", nil"#)?;
    let user = r#"&User{Uid: "1", Gid: "1", Username: "node", HomeDir: os.Getenv("HOME")}"#;
    patch.prepend(
        "os/user/lookup_stubs.go",
        "current",
        &format!(r#"if os.Getenv("USER") == "" {{ return {user}, nil }}"#),
    )
}

/// Patches `Errno.Error` to notify the simulator of `ENOSYS` and `ENOTSUP` errors. These errors suggest that
/// the program needs a system call that WASI lacks.
fn stub_errors(patch: &mut Patch<'_>) -> Option<()> {
    patch.add("syscall/simulator_stubs.go", include_str!("stubs.go.txt"));
    patch.prepend("syscall/syscall_wasip1.go", "(e Errno) Error", "simulatorNoteError(e)")
}

/// Uses Linux's messages for error numbers, because programs match on texts such as "connection refused".
fn error_texts(patch: &mut Patch<'_>) -> Option<()> {
    let linux = patch.read("syscall/zerrors_linux_amd64.go")?;
    let value_of = |name: &str, separator: char| {
        let mut entries = linux.lines().filter_map(|line| line.split_once(separator));
        entries.find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim())
    };
    let replace = |line: &str, _: &str| {
        // Keep the message of ENOSYS, because it tells the user that the platform lacks the call.
        let (name, _) = line.trim().split_once(':').filter(|(name, _)| *name != "ENOSYS")?;
        let digits = value_of(name, '=')?.strip_prefix("Errno(0x")?.strip_suffix(')')?;
        let text = value_of(&u8::from_str_radix(digits, 16).ok()?.to_string(), ':')?;
        Some(format!("\t{name}: {text}"))
    };
    (patch.change_lines("syscall/tables_wasip1.go", replace) > 0).then_some(())
}

/// Embeds Go's time zone database for `time.LoadLocation`. The linker drops it from programs that do not call
/// this function.
fn time_zones(patch: &mut Patch<'_>) -> Option<()> {
    let archive = patch.read("time/tzdata/zzipdata.go")?;
    patch.add("time/simulator_archive.go", &archive);
    patch.replace("time/simulator_archive.go", "\npackage tzdata", "\npackage time")?;
    patch.add("time/simulator_zones.go", include_str!("zones.go.txt"));
    let load = "if data := simulatorZone(name); data != nil { return LoadLocationFromTZData(name, data) }";
    patch.replace("time/zoneinfo.go", "\n\tvar firstErr error", &format!("\n\t{load}; var firstErr error"))
}
