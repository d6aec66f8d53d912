//! The files of a release: the install script against a local server, the npm launcher, and the GitHub Action's scripts.
//! A shell script stands in for the executable; `packages.rs` packages the real one.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use glomers_test_support::process::output;
use glomers_test_support::{root, tools};
use tempfile::TempDir;

use super::packages::{
    NPM_INSTALL, assert_licences_in, command_in, matching, notices, run, with_packaging, write_cargo_about,
    write_script,
};

/// Prints its version, or else each argument in brackets. `fail` exits with 1.
const STAND_IN: &str =
    r#"case $1 in --version) echo "${0##*/} 1.2.3" ;; fail) exit 1 ;; *) printf '[%s]' "$@" ;; esac"#;
const DOWNLOADS: &str = "/owner/name/releases/download/v1.2.3/";

/// A directory whose `packages` a local server offers as a release.
struct Release {
    place: TempDir,
    server: String,
}

impl Release {
    /// Runs `check` with a release of the stand-in.
    fn with_packages(check: impl FnOnce(Release)) {
        Release::with_empty(|release| {
            succeeded(&release.package(STAND_IN));
            check(release);
        });
    }

    /// Runs `check` with a release that has no packages yet.
    fn with_empty(check: impl FnOnce(Release)) {
        with_packaging(|| {
            tools::with_program("curl", &["--version"], "install curl", || {
                let place = tempfile::tempdir().unwrap();
                fs::write(place.path().join("notices"), notices()).unwrap();
                let server = serve(place.path().join("packages"));
                check(Release { place, server });
            });
        });
    }

    fn path(&self, name: &str) -> PathBuf {
        self.place.path().join(name)
    }

    fn command(&self, program: PathBuf) -> Command {
        command_in(self.place.path(), program)
    }

    fn package(&self, executable: &str) -> Output {
        self.package_with(executable, &["--notices", "notices", "--no-compression"])
    }

    fn package_with(&self, executable: &str, flags: &[&str]) -> Output {
        write_script(&self.path("stand-in"), executable);
        let mut command = self.command(root().join("host/packaging/package.py"));
        command.args(flags).args(["--binary", "stand-in", "--out", "packages", "--release"]);
        output(command.arg(format!("{}/owner/name", self.server)))
    }

    fn install(&self, words: &[&str]) -> Output {
        output(
            self.command("sh".into()).arg("packages/install.sh").args(words).env("HOME", self.path("home")),
        )
    }

    /// The file in `packages` whose name ends with `suffix`.
    fn file(&self, suffix: &str) -> PathBuf {
        let mut files = fs::read_dir(self.path("packages")).unwrap().map(|entry| entry.unwrap().path());
        files.find(|file| file.to_str().unwrap().ends_with(suffix)).unwrap()
    }
}

/// Serves the files of a directory below [`DOWNLOADS`], and returns the server's URL.
fn serve(directory: PathBuf) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let request: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let name = request.first().and_then(|line| line.split(' ').nth(1)?.strip_prefix(DOWNLOADS));
            let body = name.and_then(|name| fs::read(directory.join(name)).ok());
            let status = if body.is_some() { "200 OK" } else { "404 Not Found" };
            let head = format!("HTTP/1.0 {status}\r\n\r\n");
            let _ = stream.write_all(&[head.into_bytes(), body.unwrap_or_default()].concat());
        }
    });
    url
}

#[track_caller]
fn succeeded(output: &Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[track_caller]
fn assert_fails(output: &Output, expected: &str) {
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && error.contains(expected), "{}: {error}", output.status);
}

fn names_in(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[test]
#[ignore = "suite: packaging"]
fn the_script_installs_its_own_release_under_either_name() {
    Release::with_packages(|release| {
        let printed = succeeded(&release.install(&[]));
        assert!(printed.contains("installed glomers 1.2.3") && printed.contains("to your PATH"), "{printed}");
        assert_eq!(names_in(&release.path("home/.local/bin")), ["glomers"]);
        assert_licences_in(&release.path("home/.local/share/doc/glomers"));

        succeeded(&release.install(&["--name", "host", "--to", "my $tools"]));
        assert_eq!(run(release.path("my $tools/host"), &["--version"], root()), "host 1.2.3\n");
        assert_licences_in(&release.path("my $tools/host-licenses"));
        assert_fails(&release.install(&["--to"]), "--to needs a value");

        fs::write(release.path("my $tools/glomers-licenses"), "not a directory").unwrap();
        assert_fails(&release.install(&["--to", "my $tools"]), "cannot write the licences");
        assert!(!release.path("my $tools/glomers").exists());
    });
}

#[test]
#[ignore = "suite: packaging"]
fn every_package_of_a_release_has_the_notices() {
    Release::with_empty(|release| {
        write_cargo_about(release.place.path(), "");
        let written = succeeded(&release.package_with(STAND_IN, &[]));
        let packages: Vec<_> = written.lines().filter(|file| !file.ends_with("install.sh")).collect();
        assert_eq!(packages.len(), 7, "{written}");
        for package in packages {
            let unpacked = tempfile::tempdir().unwrap();
            let (dir, file) = (unpacked.path(), release.path(package));
            if package.ends_with(".whl") {
                run("python3", &["-m", "zipfile", "--extract", file.to_str().unwrap(), "."], dir);
                assert_licences_in(&matching(dir, "*.dist-info/licenses")[0]);
                let metadata = fs::read_to_string(&matching(dir, "*.dist-info/METADATA")[0]).unwrap();
                assert!(metadata.contains("License-File: THIRD-PARTY-NOTICES\n"), "{metadata}");
            } else {
                run("tar", &["-xzf", file.to_str().unwrap()], dir);
                assert_licences_in(&matching(dir, "*")[0]);
            }
        }
        // The other tests install an uncompressed archive.
        succeeded(&release.install(&[]));
    });
}

#[test]
#[ignore = "suite: packaging"]
fn nothing_is_released_without_complete_notices() {
    Release::with_empty(|release| {
        for damaged in [String::new(), notices().replace("Terms of wasmtime.", "")] {
            fs::write(release.path("notices"), damaged).unwrap();
            assert_fails(&release.package(STAND_IN), "notices is incomplete");
        }
        write_cargo_about(release.place.path(), "wit-bindgen");
        assert_fails(&release.package_with(STAND_IN, &[]), "found no licence for wit-bindgen");
        write_script(&release.path("cargo-about"), "exit 1");
        assert_fails(&release.package_with(STAND_IN, &[]), "it has no third-party notices");
        assert!(!release.path("packages").exists());
    });
}

#[test]
#[ignore = "suite: packaging"]
fn a_download_that_cannot_be_verified_replaces_nothing() {
    Release::with_packages(|release| {
        let bin = release.path("home/.local/bin");
        fs::create_dir_all(&bin).unwrap();
        fs::write(bin.join("glomers"), "old").unwrap();
        let checksum = release.file(".sha256");
        for wrong in ["0".repeat(64), String::new()] {
            fs::write(&checksum, wrong).unwrap();
            assert_fails(&release.install(&[]), "does not match");
        }
        fs::remove_file(checksum).unwrap();
        assert_fails(&release.install(&[]), ".sha256; check the connection");
        assert_eq!(names_in(&bin), ["glomers"]);
        assert_eq!(fs::read_to_string(bin.join("glomers")).unwrap(), "old");
        assert!(!release.path("home/.local/share").exists());
    });
}

#[test]
#[ignore = "suite: packaging"]
fn a_platform_without_an_archive_is_named() {
    Release::with_packages(|release| {
        for (system, machine, expected) in [
            ("FreeBSD", "amd64", "no archive for FreeBSD on amd64"),
            ("Linux", "riscv64", "no archive for Linux on riscv64"),
            ("MINGW64_NT-10.0", "x86_64", "has an archive for x86_64-pc-windows-msvc"),
        ] {
            write_script(&release.path("uname"), &format!("[ $1 = -s ] && echo {system} || echo {machine}"));
            assert_fails(&release.install(&[]), expected);
        }
    });
}

#[test]
#[ignore = "suite: packaging"]
fn an_executable_without_bundled_plugins_or_for_a_new_glibc_is_not_released() {
    Release::with_empty(|release| {
        let without_plugins =
            r#"[ $1 = --version ] && echo host 1.2.3 || { echo no plugin echo >&2; exit 254; }"#;
        assert_fails(&release.package(without_plugins), "cannot run its bundled plugins");
        assert_fails(&release.package(&format!("{STAND_IN} # GLIBC_2.3 GLIBC_2.29")), "needs glibc 2.29");
        assert!(!release.path("packages").exists());
        succeeded(&release.package(&format!("{STAND_IN} # GLIBC_2.3 GLIBC_2.28")));
    });
}

#[test]
#[ignore = "suite: packaging"]
fn the_npm_launcher_runs_the_package_of_this_platform() {
    tools::with_program("npm", &["--version"], "install Node.js with npm", || {
        Release::with_packages(|release| {
            let mut npm = release.command("npm".into());
            npm.args(NPM_INSTALL.split(' '));
            let packages = names_in(&release.path("packages"));
            let platform =
                packages.iter().find(|name| name.starts_with("glomers-host-") && name.ends_with(".tgz"));
            npm.arg(release.file(platform.unwrap()));
            npm.args(["host-1.2.3", "1.2.3"].map(|name| format!("./packages/launchers/glomers-{name}.tgz")));
            succeeded(&output(&mut npm));
            // Trusted publishing needs this field.
            let manifest = fs::read(release.path("node/node_modules/glomers/package.json")).unwrap();
            let manifest: serde_json::Value = serde_json::from_slice(&manifest).unwrap();
            assert_eq!(manifest["repository"]["url"], format!("git+{}/owner/name.git", release.server));

            let call = |name: &str, words: &[&str]| {
                output(release.command(release.path("node/node_modules/.bin").join(name)).args(words))
            };
            assert!(
                release.path("node/node_modules/.bin/host").read_link().unwrap().ends_with("launcher.cjs")
            );
            assert_eq!(succeeded(&call("host", &["a b", "$c"])), "[a b][$c]");
            assert_eq!(call("host", &["fail"]).status.code(), Some(1));
            assert_fails(&call("glomers", &[]), "reinstall glomers with its optional dependencies");
        });
    });
}

#[test]
#[ignore = "suite: packaging"]
fn the_action_installs_and_keeps_its_inputs_as_text() {
    Release::with_packages(|release| {
        let action = root().join(".github/actions/glomers");
        let mut setup = release.command(action.join("setup.sh"));
        setup.env("GITHUB_ACTION_PATH", &action).env("RUNNER_TEMP", release.place.path());
        setup.env("DOWNLOAD_URL", format!("{}{DOWNLOADS}", release.server)).env("TOOLCHAINS", "js\n$(id) *");
        setup.envs(["GITHUB_PATH", "GITHUB_ENV", "GITHUB_OUTPUT"].map(|name| (name, release.path(name))));
        let printed = succeeded(&output(setup.env("RUNNER_OS", "Linux").env("RUNNER_ARCH", "X64")));
        assert!(printed.ends_with("[toolchains][--install][--][js][$(id)][*]"), "{printed}");
        let read = |name: &str| fs::read_to_string(release.path(name)).unwrap();
        assert!(read("GITHUB_OUTPUT").ends_with("/glomers/cache\nkey=glomers-1.2.3-Linux-X64\n"));

        let path = format!("{}:{}", read("GITHUB_PATH").trim_end(), std::env::var("PATH").unwrap());
        let step = |args: &str| {
            let mut step = release.command(action.join("run.sh"));
            output(step.env("PATH", &path).env("RUNNER_TEMP", release.place.path()).env("ARGS", args))
        };
        let printed = succeeded(&step("hunt --invariant 'a < \"b\"'\n* $HOME `id`; \"$(id) x\""));
        assert_eq!(printed, "[hunt][--invariant][a < \"b\"][*][$HOME][`id`;][$(id) x]");
        assert_eq!(step("fail").status.code(), Some(1));
        assert_fails(&step("hunt 'open"), "close each quote");
    });
}
