//! The locations of the checkout, the executable and the build's scratch directory.

use std::env;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// The root of the workspace.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).expect("this crate is in host/tests")
}

/// The path of the `host` executable that Cargo built with the running test or benchmark.
pub fn host_executable() -> &'static str {
    static PATH: LazyLock<String> = LazyLock::new(|| {
        // The variable is missing if a test executable is started without Cargo.
        env::var("CARGO_BIN_EXE_host").unwrap_or_else(|_| {
            profile_directory().join(format!("host{}", env::consts::EXE_SUFFIX)).display().to_string()
        })
    });
    &PATH
}

/// A directory under `target` whose contents are kept from one run to the next.
pub fn scratch() -> &'static Path {
    static PATH: LazyLock<PathBuf> = LazyLock::new(|| {
        let path = profile_directory().with_file_name("tmp");
        std::fs::create_dir_all(&path).expect("the target directory is writable");
        path
    });
    &PATH
}

/// The directory of the build's profile, such as `target/debug`.
fn profile_directory() -> PathBuf {
    let executable = env::current_exe().expect("the test has an executable");
    match executable.parent().filter(|parent| parent.ends_with("deps")).and_then(Path::parent) {
        Some(directory) => directory.to_owned(),
        // rustdoc links a doctest in the system's temporary directory.
        None => root().join(env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into())).join("debug"),
    }
}
