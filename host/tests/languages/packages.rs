//! The Python wheel and the npm package: built by their command, and installed where nothing else is.

use std::io::Write;
use std::path::Path;
use std::process::Command;

use super::process::output_within;
use super::support::{PATIENCE, root};

/// Runs a command that must succeed. Returns standard output.
pub fn run(program: impl AsRef<Path>, words: &[&str], dir: &Path) -> String {
    let program = program.as_ref();
    let output = output_within(Command::new(program).args(words).current_dir(dir), PATIENCE);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{} {words:?}\n{stderr}", program.display());
    String::from_utf8(output.stdout).expect("it is text")
}

/// Whether a tool is here. On a machine of CI it has to be.
pub fn has(program: &str, words: &[&str], how: &str) -> bool {
    let works = Command::new(program).args(words).output().is_ok_and(|output| output.status.success());
    let missing = format!("`{program} {}` does not work; {how}", words.join(" "));
    assert!(works || std::env::var_os("CI").is_none(), "{missing}");
    if !works {
        // Written past the test harness, which keeps what passing tests print to itself.
        writeln!(std::io::stderr(), "skipped: {missing}").expect("stderr is open");
    }
    works
}

/// Writes an executable shell script.
pub fn write_script(path: &Path, body: &str) {
    // Another thread's fork could inherit a descriptor that is open for writing, and the script would then be busy.
    let write = r#"printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0""#;
    run("sh", &["-c", write, path.to_str().unwrap(), body], Path::new("/"));
}

#[test]
fn the_wheel_and_the_npm_package_bring_a_host_that_works_in_an_empty_directory() {
    if !has(
        "python3",
        &["-m", "ensurepip", "--version"],
        "install Python with its venv (python3-venv on Debian)",
    ) {
        return;
    }
    let place = tempfile::tempdir().unwrap();
    let (out, empty) = (place.path().join("packages"), place.path().join("empty"));
    std::fs::create_dir(&empty).unwrap();
    let script = root().join("host/packaging/package.py");
    let package = |command: &str, binary: &Path| {
        let (binary, out) = (binary.to_str().unwrap(), out.to_str().unwrap());
        run(&script, &["--command", command, "--binary", binary, "--out", out], &empty)
    };
    // Compressing the real executable takes seconds, so the packages of `host` get a stand-in.
    let stand_in = place.path().join("stand-in");
    write_script(&stand_in, "echo host 0.0.1");
    let (glomers, host) =
        (package("glomers", env!("CARGO_BIN_EXE_host").as_ref()), package("host", &stand_in));

    run("python3", &["-m", "venv", "python"], place.path());
    let python = place.path().join("python/bin");
    let mut installers = vec![(python.join("pip"), "install --quiet --no-index", python)];
    if has("npm", &["--version"], "install Node.js with npm") {
        let flags = "install --offline --no-audit --no-fund --prefix node";
        installers.push(("npm".into(), flags, place.path().join("node/node_modules/.bin")));
    }

    let echo = host::toolchains::one(&root().join("plugins/echo"), None).expect("echo compiles").wasm;
    for (index, (installer, flags, bin)) in installers.into_iter().enumerate() {
        let install = |packages: &str| {
            let words: Vec<_> = flags.split(' ').chain(packages.lines().nth(index)).collect();
            run(&installer, &words, place.path());
        };
        install(&glomers);
        assert!(!bin.join("host").exists());
        let words = ["test", "-w", "echo", "--time-limit", "1", "--plugin", echo.to_str().unwrap()];
        let verdict = run(bin.join("glomers"), &words, &empty);
        assert!(verdict.contains("Everything looks good"), "{}: {verdict}", bin.display());
        install(&host);
        assert_eq!(run(bin.join("host"), &["--version"], &empty), "host 0.0.1\n");
        assert!(run(bin.join("glomers"), &["--version"], &empty).starts_with("glomers "));
    }
}
