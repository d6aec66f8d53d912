//! Records the commit, and compiles the plugins for a release build. This is a separate crate so that Cargo
//! compiles the plugins in parallel with wasmtime.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

mod commit;
#[path = "../crates/toolchains/src/wasm32.rs"]
mod wasm32;

/// Shrinks the plugins to 31%. Level 15 takes several times as long, and saves another 1%.
const COMPRESSION_LEVEL: i32 = 9;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    let out = PathBuf::from(env::var("OUT_DIR")?);
    // On Windows, `canonicalize` would give a verbatim path, which Cargo does not fully support.
    let manifest_dir = PathBuf::from(env::var("CARGO_MANIFEST_DIR")?);
    let root = manifest_dir.ancestors().nth(2).ok_or("this crate is not in its workspace")?;
    let profile = env::var("PROFILE")?;

    let mut version = env::var("CARGO_PKG_VERSION")?;
    if let Some(commit) = commit::find(root, profile == "release") {
        version += &format!(" ({})", commit.name);
        for input in commit.inputs {
            println!("cargo::rerun-if-changed={}", input.display());
        }
    }
    println!("cargo::rustc-env=LONG_VERSION={version}");

    let components = match profile.as_str() {
        "release" => compile(root, &out).unwrap_or_else(|error| {
            // `cargo install` must work without rustup. `package.py --release` refuses such an executable.
            println!("cargo::warning=this executable will have no bundled plugins: {error}");
            Vec::new()
        }),
        _ => Vec::new(),
    };
    let mut entries = String::new();
    for (name, component) in components {
        let path = out.join(format!("{name}.wasm.zst"));
        fs::write(&path, zstd::bulk::compress(&fs::read(component)?, COMPRESSION_LEVEL)?)?;
        entries += &format!("({name:?}, include_bytes!({path:?})), ");
    }
    fs::write(out.join("plugins.rs"), format!("&[{entries}]"))?;
    Ok(())
}

/// Compiles every plugin crate of the workspace. Returns their names and components.
fn compile(root: &Path, out: &Path) -> Result<Vec<(String, PathBuf)>, Box<dyn Error>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(root.join("plugins"))? {
        let entry = entry?;
        if entry.path().join("Cargo.toml").is_file() {
            names.push(entry.file_name().into_string().map_err(|name| format!("{name:?} is not UTF-8"))?);
        }
    }
    names.sort();
    let crates = names.iter().map(|name| format!("plugins/{name}"));
    for source in crates.chain(["plugins/lib", "guest-sdk/src", "wit", "Cargo.lock"].map(str::to_owned)) {
        println!("cargo::rerun-if-changed={}", root.join(source).display());
    }

    if let Some(mut rustup) = wasm32::installer(root, wasm32::TARGET)?
        && !rustup.stdout(std::io::stderr()).status().is_ok_and(|status| status.success())
    {
        return Err(wasm32::missing_target(wasm32::TARGET).into());
    }
    let target_dir = out.join("target");
    let mut cargo = Command::new(env::var("CARGO")?);
    cargo.current_dir(root).args(["build", "--profile", "plugin", "--target", wasm32::TARGET]);
    cargo.arg("--config").arg(format!("target.{}.rustflags={:?}", wasm32::TARGET, wasm32::FLAGS));
    cargo.arg("--target-dir").arg(&target_dir);
    cargo.args(names.iter().flat_map(|name| ["--package", name]));
    // The host's compiler flags are for another target.
    cargo.env_remove("CARGO_ENCODED_RUSTFLAGS").env_remove("RUSTFLAGS");
    if !cargo.status()?.success() {
        return Err("they do not compile; `cargo build --release -vv` shows why".into());
    }
    let built = target_dir.join(wasm32::TARGET).join("plugin");
    Ok(names.into_iter().map(|name| (name.clone(), built.join(name.replace('-', "_") + ".wasm"))).collect())
}
