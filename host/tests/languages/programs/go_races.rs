//! Races between goroutines: each wrong program must fail, and a program that synchronizes must pass. The modes are in `races.go`.

use glomers_test_support::host_executable;

use super::go::with_go;

/// Ten concurrent requests on one node, with delays that are long enough for handlers to overlap.
fn load(flags: &str, mode: &str) -> String {
    format!(
        "test -w unique-ids --node-count 1 --concurrency 10 --rate 1000 --time-limit 0.5 --scheduling-jitter 5 \
         {flags} --program {{}} -- {mode}"
    )
}

#[test]
#[ignore = "suite: go-programs"]
fn goroutines_switch_at_each_kind_of_operation() {
    with_go(|session, go| {
        let modes = "sync-map atomic-type atomic-function atomic-value atomic-pointer channel select unlock \
                     read-unlock write after-libraries";
        for mode in modes.split(' ') {
            let text = session.expect(1, &load("--seed 1", mode), go);
            assert!(text.contains("Duplicate ID"), "{mode}: {text}");
        }
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn concurrent_map_access_is_a_crash_with_both_stacks() {
    with_go(|session, go| {
        for (mode, conflict) in [
            ("map-writes", "writes"),
            ("map-read", "read and map write"),
            ("map-range", "iteration and map write"),
            ("map-marshal", "iteration and map write"),
            ("map-handover", "iteration and map write"),
        ] {
            let text = session.expect(1, &load("--seed 1", mode), go);
            assert!(text.contains(&format!("fatal error: concurrent map {conflict}")), "{mode}: {text}");
            assert!(text.contains(&format!("({}:", go.join("races.go").display())), "{mode}: {text}");
            let log = session.latest("node-logs/n0.log");
            let (_, stacks) = log.split_once("fatal error: ").unwrap();
            let (running, other) = stacks.split_once("The other access:").unwrap();
            assert!(running.contains("races.go:") && other.contains("races.go:"), "{mode}: {stacks}");
        }
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn synchronized_maps_never_crash() {
    with_go(|session, go| drop(session.expect(0, &load("--seeds 5", "synchronized"), go)));
}

#[test]
#[ignore = "suite: go-programs"]
fn goroutines_run_during_a_sync() {
    with_go(|session, go| drop(session.expect(0, &load("--seed 1", "during-sync"), go)));
}

#[test]
#[ignore = "suite: go-programs"]
fn spinning_on_an_atomic_or_a_context_lets_virtual_time_pass() {
    with_go(|session, go| {
        session.expect(0, "test -w echo --node-count 1 --time-limit 2 --seed 1 --program {} -- spin", go);
    });
}

/// The library is a tree of links to the real one. One file lacks the text that its part looks for, and one has a name that
/// conflicts with its part.
#[cfg(unix)]
#[test]
#[ignore = "suite: go-programs"]
fn a_part_of_the_patch_that_does_not_fit_is_left_out_alone() {
    use std::fs;
    use std::path::Path;
    use std::process::Command;

    glomers_test_support::tools::with_language("go", |language| {
        let session = super::Session::new();
        let mut go = language.require(language.tools[0]).unwrap().command();
        let output = go.args(["env", "GOROOT"]).output().unwrap();
        let real = Path::new(str::from_utf8(&output.stdout).unwrap().trim());
        let change = |file: &str, old: &str, new: &str| {
            let text = fs::read_to_string(real.join(file)).unwrap();
            session.write(&format!("goroot/{file}"), &text.replace(old, new));
        };
        change("src/context/context.go", "func (c *cancelCtx) Err(", "func (c  *cancelCtx) Err(");
        change("src/time/zoneinfo.go", "\nfunc LoadLocation(", "\nvar simulatorZone int; func LoadLocation(");
        let root = session.path().join("goroot");
        for directory in ["", "src", "src/context", "src/time"] {
            for name in fs::read_dir(real.join(directory)).unwrap().map(|entry| entry.unwrap().file_name()) {
                let link = root.join(directory).join(&name);
                if !link.exists() {
                    std::os::unix::fs::symlink(real.join(directory).join(&name), link).unwrap();
                }
            }
        }
        let source = "package main\n\nimport (\"os\"; \"runtime\")\n\nfunc main() { os.Stdout.Write([]byte{'0' + byte(runtime.NumCPU()), 10}) }\n";
        session.write("program/main.go", source);
        let mut host = Command::new(host_executable());
        host.args(["--program", "program"]).env("GOROOT", root).current_dir(session.path());
        let output = host.output().unwrap();
        let notes = String::from_utf8_lossy(&output.stderr);
        assert!(
            notes.contains(
                ": spinning on ctx.Err() stops the run; time.LoadLocation needs an import of time/tzdata."
            ),
            "{notes}"
        );
        assert_eq!(output.stdout, b"4\n", "{notes}");
    });
}
