//! Additional edits to Go's standard library for programs with packages that were ported to WASI.

use super::super::patch::Patch;

/// The most common fields of Linux's `syscall.SysProcAttr`, which are added so that Linux code compiles for
/// WASI. Nothing reads them, because starting a subprocess stops the simulation.
const PROCESS_ATTRIBUTES: &str = "Chroot string; Credential *SimulatorCredential; Pdeathsig Signal; Ctty, Pgid int; \
    Ptrace, Setsid, Setpgid, Setctty, Noctty, Foreground bool; Cloneflags, Unshareflags uintptr; AmbientCaps []uintptr";

/// Patches Go's file operations to notify the emulated Linux `syscall` package. Call this before making other
/// edits to the standard library, because some of them wrap the same functions.
pub(in super::super) fn add_hooks(patch: &mut Patch<'_>) -> Option<()> {
    let files = "syscall/fs_wasip1.go";
    for name in ["Ftruncate", "Write", "Pwrite", "Close"] {
        patch.replace(files, &format!("\nfunc {name}("), &format!("\nfunc unwatched{name}("))?;
    }
    patch.replace(files, "return int(fd), errnoErr(errno)", "return simulatorOpened(fd, openmode, errno)")?;
    patch.add(files, &(patch.read(files)? + include_str!("hooks.go.txt")));
    let attributes = "\ntype SysProcAttr struct {";
    patch.replace("syscall/syscall_wasip1.go", attributes, &format!("{attributes} {PROCESS_ATTRIBUTES}"))?;
    // Report 4 KiB instead of WebAssembly's 64 KiB, because databases derive their page size from this value.
    patch.prepend("os/types.go", "Getpagesize", "return 4096")
}
