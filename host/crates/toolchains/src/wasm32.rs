//! How Rust becomes a component. The build script of `bundle` reads this file too, so it needs nothing but the standard library.

use std::path::Path;
use std::process::Command;

/// The target whose output is a component.
pub const TARGET: &str = "wasm32-wasip2";

/// The guest's stack is part of every instance and every snapshot. serde_json at its depth limit needs 64 KiB; twice that
/// leaves room for what the plugin itself does there. Vector instructions (the deterministic ones) find the end of a long
/// string in a fraction of the time.
pub const FLAGS: [&str; 2] = ["-Clink-arg=-zstack-size=131072", "-Ctarget-feature=+simd128"];

/// The call of rustup that adds a target, if the toolchain of a directory lacks it.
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

/// The error for an [`installer`] that failed.
pub fn missing_target(target: &str) -> String {
    format!("this Rust toolchain cannot compile for {target}; run `rustup target add {target}`")
}
