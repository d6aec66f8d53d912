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

/// The directory above `deps`, which holds the running executable.
fn profile_directory() -> PathBuf {
    let executable = env::current_exe().expect("the test has an executable");
    executable.ancestors().nth(2).expect("the executable is in a target directory").to_owned()
}
