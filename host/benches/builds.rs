//! Measures the CPU time of a first build, an unchanged build and a one-line edit, in a new project of each language. It needs Linux.
//!
//!     cargo bench --bench builds [-- [--host EXECUTABLE]... [LANGUAGE]...]
//!
//! An edit lasts from the save to the first reply of the new version under `--watch`, and includes the node's time. It is measured
//! in two ways: `host build` follows the save, or the node watches the project and builds it. Each `--host`
//! replaces this checkout's executable, and several take turns. Each has an empty cache, but the compilers keep their own caches.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use tempfile::TempDir;

const ROUNDS: usize = 5;

/// Each edit adds at least this much to the count in a reply.
const STEP: u64 = 1_000_000;

/// Each language's source file, and the text before the count in its template.
const TEMPLATES: [(&str, &str, &str); 7] = [
    ("rust", "src/lib.rs", "Ok(Response::CountOk { count: "),
    ("c", "plugin.c", r#"reply, "count", glomers_create_uint64("#),
    ("cpp", "plugin.cpp", r#""count_ok"}, {"count", "#),
    ("zig", "plugin.zig", r#""count_ok", .count = "#),
    ("go", "plugin.go", r#""count_ok", "count": "#),
    ("js", "plugin.js", "'count_ok', count: "),
    ("python", "plugin.py", r#""count_ok", "count": "#),
];

fn main() {
    let (mut hosts, mut chosen) = (Vec::new(), Vec::new());
    let mut arguments = env::args().skip(1).filter(|argument| argument != "--bench");
    while let Some(argument) = arguments.next() {
        match &*argument {
            "--host" => hosts.push(PathBuf::from(arguments.next().expect("--host needs an absolute path"))),
            _ if TEMPLATES.iter().any(|(language, ..)| *language == argument) => chosen.push(argument),
            _ => panic!("{argument} is not a language; see `host new --help`"),
        }
    }
    if hosts.is_empty() {
        hosts.push(host_executable().into());
    }
    for (language, file, anchor) in TEMPLATES {
        if chosen.is_empty() || chosen.iter().any(|name| name == language) {
            measure(&hosts, language, file, anchor);
        }
    }
}

fn measure(hosts: &[PathBuf], language: &str, file: &str, anchor: &str) {
    let projects: Vec<_> = hosts.iter().map(|host| Project::new(host, language)).collect();
    let first: Vec<_> = projects.iter().map(|project| cpu_seconds(|| project.build())).collect();
    let unchanged = |project: &Project| Times { cpu: cpu_seconds(|| project.build()), wall: 0.0 };
    let edit = |project: &Project| project.edit(file, anchor, Watched::Component);
    let save = |project: &Project| project.edit(file, anchor, Watched::Project);
    let mut rounds = vec![Vec::new(); projects.len()];
    for _ in 0..ROUNDS {
        for (project, rounds) in projects.iter().zip(&mut rounds) {
            rounds.push((
                unchanged(project),
                edit(project),
                project.can_watch_sources().then(|| save(project)),
            ));
        }
    }
    for ((host, first), rounds) in hosts.iter().zip(first).zip(rounds) {
        let (unchanged, edit) = (median(rounds.iter().map(|it| it.0)), median(rounds.iter().map(|it| it.1)));
        let save = rounds[0].2.map_or_else(String::new, |_| {
            let save = median(rounds.iter().filter_map(|it| it.2));
            let (cpu, wall) = (save.cpu / edit.cpu, save.wall / edit.wall);
            format!(", save {:.2} s (wall {:.2} s), ratio {cpu:.2} (wall {wall:.2})", save.cpu, save.wall)
        });
        println!(
            "{language}: first build {first:.1} s, unchanged {:.2} s, edit {:.2} s (wall {:.2} s){save} ({})",
            unchanged.cpu,
            edit.cpu,
            edit.wall,
            host.display()
        );
    }
}

/// In seconds.
#[derive(Clone, Copy)]
struct Times {
    cpu: f64,
    wall: f64,
}

/// What a node with `--watch` is given.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Watched {
    Component,
    Project,
}

fn median(all: impl Iterator<Item = Times>) -> Times {
    let middle = |mut all: Vec<f64>| *all.select_nth_unstable_by(ROUNDS / 2, f64::total_cmp).1;
    let (cpu, wall) = all.map(|times| (times.cpu, times.wall)).unzip();
    Times { cpu: middle(cpu), wall: middle(wall) }
}

/// The CPU time of the processes that `work` starts and waits for.
fn cpu_seconds(work: impl FnOnce()) -> f64 {
    const TICKS_PER_SECOND: f64 = 100.0;
    let children_ticks = || -> f64 {
        let status = fs::read_to_string("/proc/self/stat").expect("this benchmark needs Linux");
        let fields = status.rsplit_once(") ").expect("the fields follow the name").1.split(' ');
        // `cutime` and `cstime`.
        fields.skip(13).take(2).map(|ticks| ticks.parse::<f64>().expect("a number of ticks")).sum()
    };
    let before = children_ticks();
    work();
    (children_ticks() - before) / TICKS_PER_SECOND
}

struct Project {
    host: PathBuf,
    place: TempDir,
}

impl Project {
    fn new(host: &Path, language: &str) -> Project {
        let project = Project { host: host.to_owned(), place: tempfile::tempdir().unwrap() };
        succeed(project.command().current_dir(&project.place).args(["new", "mine", "--lang", language]));
        project
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.host);
        command.current_dir(self.place.path().join("mine")).env_remove("PWD");
        command.env("GLOMERS_CACHE", self.place.path().join("cache")).env_remove("CARGO_TARGET_DIR");
        command
    }

    fn build(&self) {
        succeed(self.command().arg("build"));
    }

    /// Earlier releases cannot.
    fn can_watch_sources(&self) -> bool {
        self.command().args(["inspect", "."]).output().is_ok_and(|output| output.status.success())
    }

    /// Edits the plugin of a running node, and waits for a reply that shows the edit.
    fn edit(&self, file: &str, anchor: &str, watched: Watched) -> Times {
        let mut wall = 0.0;
        let cpu = cpu_seconds(|| wall = self.time_to_reply(file, anchor, watched).as_secs_f64());
        Times { cpu, wall }
    }

    fn time_to_reply(&self, file: &str, anchor: &str, watched: Watched) -> Duration {
        let plugin = if watched == Watched::Project { "." } else { "mine" };
        let mut node = Process::start(self.command().args(["--plugin", plugin, "--watch"]));
        ask(&mut node, r#""type":"init","node_id":"n1","node_ids":["n1"]"#);
        let mut count = || ask(&mut node, r#""type":"count""#)["count"].as_u64().expect("a count");
        // A compiler's cache must not know the edit from an earlier run.
        let increase = STEP + rand::random_range(0..STEP);
        let goal = count() + increase;

        let path = self.place.path().join("mine").join(file);
        let source = fs::read_to_string(&path).unwrap();
        assert!(source.contains(anchor), "{file} of the template lacks {anchor}");
        fs::write(path, source.replacen(anchor, &format!("{anchor}{increase} + "), 1)).unwrap();
        let saved = Instant::now();
        if watched == Watched::Component {
            self.build();
        }
        while count() < goal {
            thread::sleep(Duration::from_millis(20));
        }
        let elapsed = saved.elapsed();
        node.finish();
        elapsed
    }
}

fn ask(node: &mut Process, fields: &str) -> serde_json::Value {
    assert!(!node.logged().contains("hot swap failed"), "{}", node.logged());
    node.say(&format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":1,{fields}}}}}"#));
    serde_json::from_str::<serde_json::Value>(&node.hear()).expect("a node writes JSON")["body"].take()
}

fn succeed(command: &mut Command) {
    let output = command.output().expect("the host starts");
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}
