//! How Rust becomes a component. The build script of `bundle` reads this file too, so it needs nothing but the standard library.

use std::path::Path;
use std::process::{Command, Stdio};

/// The target whose output is a component.
pub const TARGET: &str = "wasm32-wasip2";

/// The guest's stack is part of every instance and every snapshot. serde_json at its depth limit needs 64 KiB; twice that
/// leaves room for what the plugin itself does there. Vector instructions (the deterministic ones) find the end of a long
/// string in a fraction of the time.
pub const FLAGS: [&str; 2] = ["-Clink-arg=-zstack-size=131072", "-Ctarget-feature=+simd128"];

/// Adds the target through rustup when the toolchain of a directory lacks it.
pub fn ensure_target(root: &Path) -> Result<(), String> {
    add_target(root, TARGET)
}

/// The same for any target.
pub fn add_target(root: &Path, target: &str) -> Result<(), String> {
    let libdir = Command::new("rustc")
        .args(["--print", "target-libdir", "--target", target])
        .current_dir(root)
        .output()
        .map_err(|error| format!("cannot run rustc; install Rust through rustup: {error}"))?;
    if libdir.status.success() && Path::new(String::from_utf8_lossy(&libdir.stdout).trim()).is_dir() {
        return Ok(());
    }
    eprintln!("adding the target {target} through rustup");
    let mut rustup = Command::new("rustup");
    // The caller may be a node, whose standard input and output carry messages.
    rustup.stdin(Stdio::null()).stdout(std::io::stderr());
    let added = rustup.args(["target", "add", target]).current_dir(root).status();
    if added.is_ok_and(|status| status.success()) {
        return Ok(());
    }
    Err(format!("this Rust toolchain cannot compile for {target}; run `rustup target add {target}`"))
}
