//! The target and flags for compiling Rust to a WebAssembly component. `host/bundle/build.rs` also includes
//! this file as a module, so the file may use only the standard library.

use std::path::Path;
use std::process::Command;

/// The Rust target that produces WebAssembly components.
pub const TARGET: &str = "wasm32-wasip2";

/// The rustc flags for plugins. The stack is limited to 128 KiB, because it adds to the size of every plugin
/// instance and memory snapshot. serde_json uses up to 64 KiB of it on deeply nested input. SIMD speeds up
/// the scanning of long strings, and keeps execution deterministic.
pub const FLAGS: [&str; 2] = ["-Clink-arg=-zstack-size=131072", "-Ctarget-feature=+simd128"];

/// Returns the rustup command that installs `target`, or `None` if the toolchain used in `root` already has
/// it.
pub fn installer(root: &Path, target: &str) -> Result<Option<Command>, String> {
    let libdir = Command::new("rustc")
        .args(["--print", "target-libdir", "--target", target])
        .current_dir(root)
        .output()
        .map_err(|error| format!("cannot run rustc; install Rust through rustup: {error}"))?;
    if libdir.status.success() && Path::new(String::from_utf8_lossy(&libdir.stdout).trim()).is_dir() {
        return Ok(None);
    }
    let mut rustup = Command::new("rustup");
    rustup.args(["target", "add", target]).current_dir(root);
    Ok(Some(rustup))
}

/// Returns the error message to show when the rustup command from [`installer`] fails to install `target`.
pub fn missing_target(target: &str) -> String {
    format!("this Rust toolchain cannot compile for {target}; run `rustup target add {target}`")
}
