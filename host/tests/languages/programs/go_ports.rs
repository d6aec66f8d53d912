//! Go packages that do not compile for WASI are ported from their files for Linux.

use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::output_within;
use glomers_test_support::tools::with_language;
use glomers_toolchains::coverage;
use glomers_toolchains::program::{build_go_package, inputs_of};

use super::super::support::PATIENCE;
use super::{Session, snapshot, source};

type Files<'f> = &'f [(&'f str, &'f str)];

/// What `checks_linux.go` and [`MAIN`] print on Linux.
const EXPECTED: &str = "\
mapped 10737418240 first First
written first-appended across oss far
truncated fi 0 0 8192
replaced n 0
anonymous 0
flock true true false true
ranges true false true true false false
holder 10 10
closed true
status 9 true true
errors true true true
process true 100 true
embedded 64 true portable
";

const MAIN: &str = r#"package main
import ("os"; "example.org/checks"; "example.org/local"; "example.org/portable")
func main() {
	if os.Getenv("ACTION") == "stub" { panic(checks.Control()) }
	checks.Run(os.Getenv("ACTION"))
	println(checks.Text, local.Bits, checks.IsBusy(), portable.System)
}
"#;

/// The files of `example.org/checks`, apart from `checks_linux.go`. Only Linux's file imports `x/sys`.
const CHECKS: Files<'_> = &[
    ("go.mod", "module example.org/checks\ngo 1.21\nrequire golang.org/x/sys v0.1.0\n"),
    ("text.txt", "embedded"),
    (
        "text.go",
        "package checks\nimport _ \"embed\"\n//go:embed text.txt\nvar Text string\nvar Start = Run\n",
    ),
    (
        "unix.go",
        "//go:build unix\n\npackage checks\nimport (\"syscall\"; \"golang.org/x/sys/unix\")\n\
         func Control() error { return unix.Prctl() }\nfunc IsBusy() bool { return unix.EWOULDBLOCK == syscall.EAGAIN }\n",
    ),
];

/// A module with the name and the structure of `x/sys`.
const SYS: Files<'_> = &[
    ("go.mod", "module golang.org/x/sys\ngo 1.12\n"),
    ("unix/calls_linux.s", "TEXT ·Syscall(SB),4,$0-56\n\tJMP syscall·Syscall(SB)\n"),
    (
        "unix/calls_linux.go",
        "package unix\nimport \"syscall\"\nconst (EWOULDBLOCK = syscall.Errno(0xb); SYS_GETTIMEOFDAY = 96; SYS_PRLIMIT64 = 302)\n\
         type Timeval struct{}\nfunc errnoErr(e syscall.Errno) error { return e }\n\
         func Syscall(trap, a1, a2, a3 uintptr) (r1, r2 uintptr, err syscall.Errno)\n\
         func Prctl() error { _, _, e := Syscall(157, 0, 0, 0); return errnoErr(e) }\n",
    ),
];

/// A module that has files only for some processors, with assembly for amd64.
const LOCAL: Files<'_> = &[
    ("go.mod", "module example.org/local\ngo 1.21\n"),
    ("bits_amd64.go", "package local\nconst Bits = 64\nfunc fast()\n"),
    ("bits_amd64.s", "TEXT ·fast(SB),4,$0\n\tRET\n"),
    ("bits_arm64.go", "package local\nconst Bits = 64\n"),
    ("bits_riscv64.go", "package local\nconst Bits = 64\n"),
];

/// A module that compiles for WASI, and must therefore keep its files.
const PORTABLE: Files<'_> = &[
    ("go.mod", "module example.org/portable\ngo 1.21\n"),
    ("system_linux.go", "package portable\nconst System = \"linux\"\n"),
    ("system.go", "//go:build !linux\n\npackage portable\nconst System = \"portable\"\n"),
];

const MANIFEST: &str = "module node\ngo 1.21\n\
    require (\nexample.org/checks v0.1.0\nexample.org/local v0.1.0\nexample.org/portable v0.1.0\n)\n\
    replace example.org/local => ./local\n";

fn write_all(session: &Session, directory: &str, files: Files<'_>) {
    files.iter().for_each(|(name, text)| session.write(&format!("{directory}/{name}"), text));
}

/// An uncompressed ZIP archive.
fn zip(prefix: &str, files: Files<'_>) -> Vec<u8> {
    let (mut archive, mut index) = (Vec::new(), Vec::new());
    let (short, long) = (|number| (number as u16).to_le_bytes(), |number| (number as u32).to_le_bytes());
    for (name, text) in files {
        let (name, size) = (format!("{prefix}/{name}").into_bytes(), long(text.len()));
        let mut crc = flate2::Crc::new();
        crc.update(text.as_bytes());
        let header =
            [&[0; 10][..], &crc.sum().to_le_bytes(), &size, &size, &short(name.len()), &[0; 2]].concat();
        index.extend([&b"PK\x01\x02\0\0"[..], &header, &[0; 10], &long(archive.len()), &name].concat());
        archive.extend([&b"PK\x03\x04"[..], &header, &name, text.as_bytes()].concat());
    }
    let count = short(files.len());
    let end = [&b"PK\x05\x06\0\0\0\0"[..], &count, &count, &long(index.len()), &long(archive.len()), &[0; 2]]
        .concat();
    [archive, index, end].concat()
}

/// A project in `node`, with its own module proxy and module cache.
struct Project {
    session: Session,
    checks: String,
}

impl Project {
    fn new() -> Project {
        let checks = fs::read_to_string(source("ported/checks_linux.go.txt")).unwrap();
        let project = Project { session: Session::new(), checks };
        for (module, files) in &project.dependencies() {
            let version = format!("proxy/{module}/@v/v0.1.0");
            project.session.write(&format!("{version}.mod"), files[0].1);
            project.session.write(&format!("{version}.info"), r#"{"Version":"v0.1.0"}"#);
            let archive = zip(&format!("{module}@v0.1.0"), files);
            fs::write(project.session.path().join(format!("{version}.zip")), archive).unwrap();
        }
        write_all(&project.session, "node", &[("go.mod", MANIFEST), ("main.go", MAIN)]);
        write_all(&project.session, "node/local", LOCAL);
        project.go("mod tidy");
        project
    }

    fn dependencies(&self) -> [(&str, Vec<(&str, &str)>); 3] {
        let checks = [CHECKS, &[("checks_linux.go", &self.checks)]].concat();
        [
            ("example.org/checks", checks),
            ("example.org/portable", PORTABLE.to_vec()),
            ("golang.org/x/sys", SYS.to_vec()),
        ]
    }

    /// Runs a command in the project, and returns its exit status and both output streams.
    fn run(&self, command: &mut Command, variables: Files<'_>) -> (i32, String) {
        let root = self.session.path();
        command.current_dir(root.join("node")).env("GOPROXY", format!("file://{}/proxy", root.display()));
        command
            .env("GOMODCACHE", root.join("modules"))
            .envs([("GOSUMDB", "off"), ("GOFLAGS", "-modcacherw")]);
        let output = output_within(command.envs(variables.iter().copied()), PATIENCE);
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    fn go(&self, words: &str) -> String {
        let (status, text) = self.run(Command::new("go").args(words.split(' ')), &[]);
        assert_eq!(status, 0, "go {words}: {text}");
        text
    }

    fn host(&self, words: &str, variables: Files<'_>) -> (i32, String) {
        self.run(Command::new(host_executable()).args(words.split(' ')), variables)
    }

    /// Runs the checks in the simulator, and returns the hash of the module.
    #[track_caller]
    fn simulate(&self, variables: Files<'_>) -> String {
        let before = snapshot(&self.session.path().join("node"));
        let (_, text) = self.host("test -w echo --node-count 1 --store ../store --program .", variables);
        assert_eq!(snapshot(&self.session.path().join("node")), before);
        assert!(self.session.path().join("store").exists(), "{text}");
        let log = self.session.latest("node-logs/n0.log");
        let lines = log.lines().filter_map(|line| Some(line.split_once("stderr: ")?.1.to_owned() + "\n"));
        assert_eq!(lines.collect::<String>(), EXPECTED, "{text}");
        let schedule = self.session.latest("schedule.json");
        fs::remove_dir_all(self.session.path().join("store")).unwrap();
        schedule.lines().find(|line| line.contains("\"hash\"")).unwrap().to_owned()
    }
}

#[test]
#[ignore = "suite: go-programs"]
fn downloaded_modules_are_ported_and_behave_as_on_linux() {
    with_language("go", |_| {
        let project = Project::new();
        if cfg!(target_os = "linux") {
            project.go("build -o ../native .");
            let mut native = Command::new(project.session.path().join("native"));
            let output = output_within(native.current_dir(project.session.path()), PATIENCE);
            assert_eq!(String::from_utf8_lossy(&output.stderr), EXPECTED.replace("portable", "linux"));
        }
        // The build must download what it needs, including the module that only Linux's files import.
        project.go("clean -modcache");
        let hash = project.simulate(&[]);
        project.go("mod verify");
        assert_eq!(Project::new().simulate(&[]), hash);
        for (action, cause) in [
            ("writable", "writable memory mappings"),
            ("outgrown", "grow beyond 128 MiB"),
            ("stub", "unix.Prctl"),
        ] {
            let test =
                format!("test -w echo --store ../store --max-disk 256MiB --env ACTION={action} --program .");
            let (status, text) = project.host(&test, &[]);
            assert!(status == 255 && text.contains(cause), "{action}: {status}: {text}");
        }
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn packages_are_ported_in_a_workspace_a_vendor_directory_and_a_gopath() {
    with_language("go", |_| {
        let project = Project::new();
        project.go("work init . ./local");
        project.simulate(&[]);
        fs::remove_file(project.session.path().join("node/go.work")).unwrap();
        project.go("mod vendor");
        project.go("clean -modcache");
        project.simulate(&[("GOPROXY", "off")]);
        let gopath = project.session.path().join("gopath");
        fs::create_dir(&gopath).unwrap();
        fs::rename(project.session.path().join("node/vendor"), gopath.join("src")).unwrap();
        project.simulate(&[("GO111MODULE", "off"), ("GOPATH", gopath.to_str().unwrap())]);
    });
}

/// The error of a build that fails.
fn error_of<T>(result: anyhow::Result<T>) -> anyhow::Error {
    result.err().expect("the build fails")
}

#[test]
#[ignore = "suite: go-programs"]
fn a_port_follows_the_source_and_coverage_names_the_original_files() {
    with_language("go", |_| {
        let session = Session::new();
        let main = "package main\nimport \"node/own\"\nfunc main() { own.Lock() }\n";
        let linux =
            "package own\nimport \"syscall\"\nfunc Lock() {\n\tsyscall.Flock(0, syscall.LOCK_EX)\n}\n";
        let files = [("go.mod", "module node\ngo 1.21\n"), ("main.go", main), ("own/lock_linux.go", linux)];
        write_all(&session, ".", &files);
        let root = fs::canonicalize(session.path()).unwrap();
        let covered = || coverage::program(&root).unwrap();
        let file = root.join("own/lock_linux.go");
        let ported = covered();
        let lines = &ported.probes.files.iter().find(|covered| covered.path == file).unwrap().lines;
        assert!(lines.iter().any(|line| line.number == 4));
        let inputs = inputs_of(&root).unwrap();
        assert!(inputs.includes(&file) && inputs.saved().is_none());

        // A file for WASI ends the port.
        session.write("own/lock_wasip1.go", "package own\nfunc Lock() { println() }\n");
        let has_facade = |wasm: &[u8]| memchr::memmem::find(wasm, b"syscall/js").is_some();
        assert!(has_facade(&ported.wasm) && !has_facade(&covered().wasm));
    });
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "suite: go-programs"]
fn a_package_that_needs_assembly_is_refused_and_a_mistake_is_reported_as_one() {
    with_language("go", |_| {
        let session = Session::new();
        let assembly = "TEXT ·fast(SB),4,$0\n\tRET\n";
        let main = "package main\nfunc fast()\nfunc main() { fast() }\n";
        write_all(
            &session,
            ".",
            &[("go.mod", "module node\ngo 1.21\n"), ("main_linux.go", main), ("fast_linux.s", assembly)],
        );
        let text = session.expect(254, "test --program {}", std::path::Path::new("."));
        assert!(
            text.contains("builds natively, but not for WebAssembly") && text.contains("main_linux.go:2"),
            "{text}"
        );
        session.write("main_linux.go", &main.replace("{ fast", "{ slow"));
        let text = session.expect(254, "test --program {}", std::path::Path::new("."));
        assert!(
            ["does not compile", "undefined: slow", "help: correct the error"]
                .iter()
                .all(|it| text.contains(it)),
            "{text}"
        );
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn a_main_package_is_built_by_its_import_path() {
    with_language("go", |_| {
        let session = Session::new();
        let server = "package main\nfunc main() {}\n";
        let files = [
            ("go.mod", "module a.b/c\ngo 1.21\n"),
            ("client.go", "package client\n"),
            ("server/main.go", server),
        ];
        write_all(&session, ".", &files);
        let build = |package: &str| build_go_package(session.path(), package);
        assert!(build("a.b/c/server").unwrap().native.build.unwrap().ends_with(" a.b/c/server"));
        for (package, cause) in [
            ("a.b/c", "is a library"),
            ("a.b/c/absent", "cannot find the Go package a.b/c/absent"),
            ("a.b/c/...", "is not the import path"),
            ("-x", "is not the import path"),
        ] {
            let text = error_of(build(package)).to_string();
            assert!(text.contains(cause), "{package}: {text}");
        }
    });
}
