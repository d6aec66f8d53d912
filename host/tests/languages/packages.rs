//! The Python wheel and the npm package, installed in an empty environment, and their third-party notices.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use glomers_test_support::process::output_within;
use glomers_test_support::{host_executable, once, root, tools};
use serde_json::{Value, json};

use super::support::{PATIENCE, guest};

/// The arguments with which npm installs local packages into `node`, without contacting a registry.
pub const NPM_INSTALL: &str = "install --offline --no-audit --no-fund --no-update-notifier --prefix node";

/// Runs a command that must succeed. Returns standard output.
pub fn run(program: impl AsRef<Path>, words: &[&str], dir: &Path) -> String {
    let program = program.as_ref();
    let output = output_within(Command::new(program).args(words).current_dir(dir), PATIENCE);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{} {words:?}\n{stderr}", program.display());
    String::from_utf8(output.stdout).expect("it is text")
}

/// Writes an executable shell script.
pub fn write_script(path: &Path, body: &str) {
    // Another thread's fork could inherit a descriptor that is open for writing, and the script would then be busy.
    let write = r#"printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0""#;
    run("sh", &["-c", write, path.to_str().unwrap(), body], Path::new("/"));
}

/// The paths below `dir` that match a glob pattern.
pub fn matching(dir: &Path, pattern: &str) -> Vec<PathBuf> {
    let dir = glob::Pattern::escape(dir.to_str().unwrap());
    glob::glob(&format!("{dir}/{pattern}")).unwrap().map(Result::unwrap).collect()
}

/// Runs `check` with a Python that can run the packaging scripts.
pub fn with_packaging(check: impl FnOnce()) {
    tools::with_program("python3", &["-c", "import tomllib"], "install Python 3.11 or newer", check);
}

/// Runs `check` with the packaging scripts, pip and npm.
fn with_installers(check: impl FnOnce()) {
    let recent_pip = "import pip, venv; assert int(pip.__version__.split('.')[0]) >= 23";
    with_packaging(|| {
        tools::with_program("python3", &["-c", recent_pip], "install pip 23 or newer", || {
            tools::with_program("npm", &["--version"], "install Node.js with npm", check);
        });
    });
}

/// Writes a stand-in for cargo-about, which takes minutes to compile; the Notices workflow runs the real one.
/// It reports the text `Terms of NAME.` for each crate in `Cargo.lock` except `omitted`.
pub fn write_cargo_about(dir: &Path, omitted: &str) {
    fs::create_dir_all(dir.join("crates/zstd-sys/vendored")).unwrap();
    fs::write(dir.join("crates/zstd-sys/vendored/LICENSE"), "Terms of vendored code.").unwrap();
    let lock: Value = toml::from_str(&fs::read_to_string(root().join("Cargo.lock")).unwrap()).unwrap();
    let crates = lock["package"].as_array().unwrap().iter().filter(|entry| entry["name"] != omitted);
    let licence = |entry: &Value| {
        let name = entry["name"].as_str().unwrap();
        let manifest = dir.join("crates").join(name).join("Cargo.toml");
        let user =
            json!({"name": name, "version": entry["version"], "license": "MIT", "manifest_path": manifest});
        json!({"text": format!("Terms of {name}."), "source_path": "LICENSE", "used_by": [{"crate": user}]})
    };
    let report = json!({"licenses": crates.map(licence).collect::<Vec<_>>()});
    fs::write(dir.join("cargo-about.json"), report.to_string()).unwrap();
    write_script(&dir.join("cargo-about"), r#"for output; do :; done; cp "$0.json" "$output""#);
}

/// A command that runs in `dir`, finds the stand-ins there first, and downloads no crates.
pub fn command_in(dir: &Path, program: PathBuf) -> Command {
    let mut command = Command::new(program);
    command.current_dir(dir).env("no_proxy", "*").env("CARGO_NET_OFFLINE", "true");
    command.env("PATH", format!("{}:{}", dir.display(), std::env::var("PATH").unwrap()));
    command
}

/// The third-party notices for this platform, generated once for all tests.
pub fn notices() -> &'static str {
    static NOTICES: LazyLock<String> = LazyLock::new(|| once::per_run("notices", generate));
    fn generate() -> String {
        // The script runs offline, and building only the host does not fetch the crates of the plugins.
        guest("echo");
        let place = tempfile::tempdir().unwrap();
        write_cargo_about(place.path(), "");
        let target = run("rustc", &["--print", "host-tuple"], root());
        let mut command = command_in(place.path(), root().join("host/packaging/notices.py"));
        let output = output_within(command.args(["notices", "--target", target.trim()]), PATIENCE);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        fs::read_to_string(place.path().join("notices")).unwrap()
    }
    &NOTICES
}

/// Checks that `dir` has the project's licences and the complete notices.
#[track_caller]
pub fn assert_licences_in(dir: &Path) {
    let read = |dir: &Path, name: &str| fs::read_to_string(dir.join(name)).ok();
    assert!(read(dir, "THIRD-PARTY-NOTICES").as_deref() == Some(notices()), "notices in {}", dir.display());
    for name in ["LICENSE-APACHE", "LICENSE-MIT"] {
        assert!(read(dir, name) == read(root(), name), "{name} in {}", dir.display());
    }
}

#[test]
#[ignore = "suite: packaging"]
fn the_notices_cover_the_code_in_the_executable_and_no_other_crates() {
    with_packaging(|| {
        // Only the bundled plugins link wit-bindgen.
        for name in ["wasmtime", "option-ext", "wit-bindgen", "vendored code"] {
            assert!(notices().contains(&format!("Terms of {name}.")), "{name} is missing");
        }
        for holder in ["cJSON contributors", "The Rust Project Developers", "Rich Felker", "Nuxi"] {
            assert!(notices().contains(holder), "{holder} is missing");
        }
        // A test dependency, a build dependency, a macro, and a crate of this workspace.
        for name in ["bolero", "cc", "serde_derive", "guest-sdk"] {
            assert!(!notices().contains(&format!("Terms of {name}.")), "{name} is listed");
        }
    });
}

#[test]
#[ignore = "suite: packaging"]
fn the_wheel_and_the_npm_package_bring_a_host_that_works_in_an_empty_directory() {
    with_installers(|| {
        let place = tempfile::tempdir().unwrap();
        let empty = place.path().join("empty");
        fs::create_dir(&empty).unwrap();
        fs::write(place.path().join("notices"), notices()).unwrap();
        let package = |flags: &str, binary: &str| {
            let common = ["--binary", binary, "--notices", "notices", "--out", "packages"];
            let words: Vec<_> = flags.split(' ').chain(common).collect();
            run(root().join("host/packaging/package.py"), &words, place.path())
        };
        // Compressing the real executable takes seconds per package, so only a stand-in is compressed.
        write_script(&place.path().join("stand-in"), "echo host 0.0.1");
        let glomers = package("--command glomers --no-compression", host_executable());
        let host = package("--command host", "stand-in");

        // Installing pip into the environment would also take seconds.
        run("python3", &["-m", "venv", "--without-pip", "python"], place.path());
        let pip = "-m pip --python python install --quiet --no-index --disable-pip-version-check";
        let installers = [
            ("python3", pip, "python/bin", "python/lib/*/site-packages/glomers*/licenses"),
            ("npm", NPM_INSTALL, "node/node_modules/.bin", "node/node_modules/glomers*"),
        ];

        let echo = guest("echo");
        for (index, (installer, flags, bin, licences)) in installers.into_iter().enumerate() {
            let bin = place.path().join(bin);
            let install = |packages: &str| {
                let file = place.path().join(packages.lines().nth(index).unwrap());
                let words: Vec<_> = flags.split(' ').chain(file.to_str()).collect();
                run(installer, &words, place.path());
            };
            install(&glomers);
            assert!(!bin.join("host").exists());
            let words = ["test", "-w", "echo", "--time-limit", "1", "--plugin", echo.to_str().unwrap()];
            let verdict = run(bin.join("glomers"), &words, &empty);
            assert!(verdict.contains("Everything looks good"), "{}: {verdict}", bin.display());
            install(&host);
            assert_eq!(run(bin.join("host"), &["--version"], &empty), "host 0.0.1\n");
            assert!(run(bin.join("glomers"), &["--version"], &empty).starts_with("glomers "));
            let installed = matching(place.path(), licences);
            assert_eq!(installed.len(), 2, "{installed:?}");
            installed.iter().for_each(|dir| assert_licences_in(dir));
        }
    });
}
