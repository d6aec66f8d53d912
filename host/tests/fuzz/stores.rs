//! What `host report` reads: the files of a run, of which any may be damaged.

use std::fs;
use std::path::{Path, PathBuf};

use bolero::{ValueGenerator, check, produce};
use glomers_report::recording::Recording;
use glomers_report::trace::{self, Shown};
use glomers_report::{page, story};
use tempfile::TempDir;

use super::damage::{Damage, corpus};

const FILES: [&str; 8] = [
    "test.json",
    "results.json",
    "history.jsonl",
    "journal.jsonl",
    "spans.json",
    "turns.jsonl",
    "node-logs/n0.log",
    "node-logs/n1.log",
];

/// The folder of a run, one of whose files is what `change` makes of it.
fn folder(changed: &str, change: impl Fn(&mut Vec<u8>)) -> TempDir {
    let folder = tempfile::tempdir().expect("a directory");
    fs::create_dir(folder.path().join("node-logs")).expect("it is empty");
    for name in FILES {
        let mut text = fs::read(corpus("store").join(name)).expect("it is in the corpus");
        if name == changed {
            change(&mut text);
        }
        fs::write(folder.path().join(name), text).expect("it can be written");
    }
    folder
}

/// Makes everything that is made of a run.
fn show(folder: &Path) -> anyhow::Result<PathBuf> {
    let recording = Recording::read(folder)?;
    trace::write(&recording, &Shown::default(), &mut Vec::new())?;
    story::of(&recording);
    Ok(page::write(&recording, folder)?)
}

#[test]
fn the_files_of_a_run_are_read_and_shown() {
    let whole = folder("", |_| {});
    show(whole.path()).expect("nothing is damaged");
}

#[test]
fn a_file_that_lacks_its_last_lines_is_noticed() {
    for (file, kept, complaint) in [
        ("history.jsonl", 4, "history.jsonl has 1 completed operations"),
        ("journal.jsonl", 2, "journal.jsonl has 1 messages"),
    ] {
        let folder = folder(file, |text| {
            let lines: Vec<&[u8]> = text.split_inclusive(|byte| *byte == b'\n').take(kept).collect();
            *text = lines.concat();
        });
        let error = format!("{:#}", show(folder.path()).expect_err("lines are missing"));
        assert!(error.starts_with(complaint), "{error}");
    }
}

#[test]
fn a_damaged_run_is_shown_or_refused_in_one_line() {
    let damages = (produce::<usize>(), produce::<Vec<Damage>>().with().len(1usize..5));
    let damages = damages.map_gen(|(file, damages)| (FILES[file % FILES.len()], damages));
    check!().with_generator(damages).with_iterations(300).for_each(|(file, damages)| {
        let folder = folder(file, |text| damages.iter().for_each(|damage| damage.apply(text)));
        if let Err(error) = show(folder.path()) {
            assert_eq!(format!("{error:#}").lines().count(), 1, "{error:#}");
        }
    });
}
