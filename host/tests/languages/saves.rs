//! A typo and its fix in every language, on the screen of `host dev` and in a node that watches its project.

use std::fs;
use std::path::{Path, PathBuf};

use glomers_test_support::cargo_directory;
use glomers_test_support::terminal::{CTRL_C, CTRL_D, Terminal};
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;

use super::support::{PATIENCE, host_ok, new_project};

crate::each_language!(
    #[ignore = "suite: rust"]
    a_typo_is_shown_and_its_fix_runs
);

/// The source file of a project.
struct Source {
    file: PathBuf,
    text: String,
}

impl Source {
    fn of(project: &Path, language: &Language) -> Source {
        let file = project.join(match language.name {
            "rust" => "src/lib.rs",
            "go" => "plugin.go",
            _ => language.markers[0],
        });
        Source { text: fs::read_to_string(&file).unwrap(), file }
    }

    /// Appends a syntax error, and returns how the compiler names its location.
    fn break_it(&self) -> String {
        fs::write(&self.file, format!("{}one two three;\n", self.text)).unwrap();
        let (name, line) = (self.file.file_name().unwrap().display(), self.text.lines().count() + 1);
        if self.file.ends_with("plugin.py") {
            format!("{name}\", line {line}")
        } else {
            format!("{name}:{line}")
        }
    }

    fn restore(&self) {
        fs::write(&self.file, &self.text).unwrap();
    }
}

fn terminal_in(dir: &Path) -> Terminal {
    let mut terminal = Terminal::open(dir).with_patience(PATIENCE);
    terminal.export("CARGO_TARGET_DIR", cargo_directory::of_test());
    terminal
}

fn a_typo_is_shown_and_its_fix_runs(language: &'static Language) {
    let place = tempfile::tempdir().unwrap();
    let project = new_project(place.path(), "saved-echo", language.name);
    let (source, mut terminal) = (Source::of(&project, language), terminal_in(&project));
    for (command, end, pass) in
        [("host dev", "", "all pass"), ("host dev 1", "waiting for the next save", "1 of 1 pass")]
    {
        let location = source.break_it();
        terminal.start(command);
        terminal.wait_until(&location, |screen| screen.contains(&location) && screen.contains(end));
        terminal.wait_for("does not compile").assert_shows(&[&location]);
        source.restore();
        assert!(!terminal.wait_for(pass).last.contains(&location));
        terminal.press(CTRL_C);
        terminal.finish().assert_status(0).assert_shows(&[pass]);
    }

    terminal.start("host --plugin . --watch");
    terminal.wait_for("Ctrl-D stops it");
    let count = |terminal: &mut Terminal, key: &str, expected: u32| {
        terminal.press("{\"type\":\"count\"}\n");
        terminal.wait_for(&format!("\"{key}\":{expected}"));
    };
    count(&mut terminal, "count", 1);
    let location = source.break_it();
    terminal.wait_for("the old version keeps running").assert_shows(&[&location]);
    count(&mut terminal, "count", 2);
    fs::write(&source.file, renamed_count(&source.text)).unwrap();
    terminal.wait_for("swapped the plugin");
    count(&mut terminal, "total", 3);
    terminal.press(CTRL_D);
    terminal.finish().assert_status(0);
}

/// Renames the field `count` of a template's reply to `total`.
fn renamed_count(text: &str) -> String {
    let forms = [r#"reply, "count""#, r#"_ok"}, {"count""#, ".count =", r#""count":"#, " count: "];
    forms.iter().fold(text.to_owned(), |text, form| text.replace(form, &form.replace("count", "total")))
}

#[test]
#[ignore = "suite: js"]
fn a_fix_in_a_shared_file_starts_a_round_whose_warnings_stay_on_the_screen() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        host_ok(place.path(), &["new", "--challenge", "1", "--lang", "js", "--plugin", "mine"]);
        let plugin = "import { node } from 'glomers';\nimport { answer } from '../answer.js';\nnode.on('echo', answer);\n";
        fs::write(place.path().join("mine/plugin.js"), plugin).unwrap();
        let save = |value: &str| {
            let text =
                format!("export const answer = ({{ body }}) => ({{ type: 'echo_ok', echo: {value} }});\n");
            fs::write(place.path().join("answer.js"), text).unwrap();
        };
        let mut terminal = terminal_in(&place.path().join("mine"));
        for (command, pass, failure) in
            [("host dev 1", "1 of 1 pass", "0 of 1 pass"), ("host dev -w echo", "all pass", "0 of 1 pass")]
        {
            save("body.");
            terminal.start(command);
            terminal.wait_for("answer.js:1");
            for (value, verdict) in [("body.echo === NaN || body.echo", pass), ("body.echo === NaN", failure)]
            {
                save(value);
                let screen = terminal.wait_until(verdict, |screen| {
                    screen.split_once(verdict).is_some_and(|(_, rest)| rest.contains("NaN"))
                });
                screen.assert_shows(&[verdict, "[WARNING] Comparison with NaN", "answer.js:1"]);
            }
            terminal.press(CTRL_C);
            terminal.finish().assert_status(0).assert_shows(&[failure, "[WARNING]"]);
        }
    });
}
