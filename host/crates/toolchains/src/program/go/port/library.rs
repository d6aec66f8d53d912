//! The changes to Go's standard library that only a program with ported packages gets.

use super::super::patch::Patch;

/// The most common fields of Linux's `SysProcAttr`. Starting a process stops the run, so nothing reads them.
const PROCESS_ATTRIBUTES: &str = "Chroot string; Credential *SimulatorCredential; Pdeathsig Signal; Ctty, Pgid int; \
    Ptrace, Setsid, Setpgid, Setctty, Noctty, Foreground bool; Cloneflags, Unshareflags uintptr; AmbientCaps []uintptr";

/// Lets the facade watch files. It comes before the other parts, which then wrap its functions as they would the stock ones.
pub(in super::super) fn add_hooks(patch: &mut Patch<'_>) -> Option<()> {
    let files = "syscall/fs_wasip1.go";
    for name in ["Ftruncate", "Write", "Pwrite", "Close"] {
        patch.replace(files, &format!("\nfunc {name}("), &format!("\nfunc unwatched{name}("))?;
    }
    patch.replace(files, "return int(fd), errnoErr(errno)", "return simulatorOpened(fd, openmode, errno)")?;
    patch.add(files, &(patch.read(files)? + include_str!("hooks.go.txt")));
    let attributes = "\ntype SysProcAttr struct {";
    patch.replace("syscall/syscall_wasip1.go", attributes, &format!("{attributes} {PROCESS_ATTRIBUTES}"))?;
    // Databases take their page size from here, and WebAssembly's is 64 KiB.
    patch.prepend("os/types.go", "Getpagesize", "return 4096")
}
