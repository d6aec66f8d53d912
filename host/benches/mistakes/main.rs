//! Whether `host challenges` fails a beginner's mistakes, and passes the correct designs in which they are made.
//!
//!     cargo bench --profile dev --bench mistakes
//!
//! A mistake survives if it passes the default grade although a quarter of the plain seeds fail it, or although its runs prove nothing.
//! A plain seed is a `host test` with the challenge's own flags.
//!
//! A cause is false if a grade shows it although the mistake does not declare it. A correct design has no causes. A mistake that
//! declares causes must show one of them, so that a reworded cause cannot escape this check. A mistake that
//! hangs is graded again beside background traffic, which no cause may blame.
//!
//! The exit status is 1 if a mistake survives or is unexplained, a design fails, or a cause is false.

mod causes;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::{Context, Result, bail};
use clap::Parser;
use glomers_test_support::design::{self, Design, Mistake};
use glomers_test_support::host_executable;
use serde::Deserialize;

/// The code that adds background traffic to a design.
const BACKGROUND: &str = "require(\"./background.js\");\n";

#[derive(Parser)]
struct Arguments {
    /// The executable that grades.
    #[arg(long, default_value = host_executable())]
    host: PathBuf,

    /// Only the rows whose name, such as `echo/correct`, contains one of these texts.
    #[arg(long, value_delimiter = ',', default_value = "")]
    only: Vec<String>,

    /// The number of plain seeds for a mistake that passes.
    #[arg(long, default_value_t = 20)]
    seeds: usize,

    /// What `cargo bench` passes.
    #[arg(long, hide = true)]
    bench: bool,
}

/// A row of `host challenges --json`.
#[derive(Deserialize)]
struct Row {
    challenge: String,
    verdict: String,
    #[serde(default)]
    reason: String,
    #[serde(default)]
    evidence: Vec<String>,
    #[serde(default)]
    warnings: Vec<String>,
    replay: String,
}

#[derive(Default)]
struct Tally {
    designs: usize,
    failed_designs: Vec<String>,
    mistakes: usize,
    caught: usize,
    survivors: Vec<String>,
    false_causes: Vec<String>,
    unexplained: Vec<String>,
}

fn main() -> Result<ExitCode> {
    let arguments = Arguments::parse();
    let is_selected = |name: &str| arguments.only.iter().any(|text| name.contains(text));
    let mut tally = Tally::default();
    println!("| program | challenge | grade | causes | reason |\n|---|---|---|---|---|");
    for design in design::all()? {
        let name = format!("{}/correct", design.name);
        if is_selected(&name) {
            tally.add_design(&arguments, &name, &design)?;
        }
        for mistake in &design.mistakes {
            let noisy =
                mistake.causes.iter().any(|cause| cause == "hang").then_some(("+background", BACKGROUND));
            for (suffix, addition) in [("", "")].into_iter().chain(noisy) {
                let name = format!("{}/{}{suffix}", design.name, mistake.name);
                if is_selected(&name) {
                    tally.add_mistake(&arguments, &name, &design, mistake, addition)?;
                }
            }
        }
    }
    let Tally { designs, failed_designs, mistakes, caught, survivors, false_causes, unexplained } = tally;
    println!("\n{} of {designs} correct designs pass", designs - failed_designs.len());
    failed_designs.iter().for_each(|name| println!("  fails: {name}"));
    let rare = mistakes - caught - survivors.len();
    println!(
        "{caught} of {mistakes} mistakes fail, {rare} pass and rarely fail a plain seed, {} survive",
        survivors.len()
    );
    survivors.iter().for_each(|name| println!("  survives: {name}"));
    println!("{} false causes", false_causes.len());
    false_causes.iter().for_each(|cause| println!("  false cause: {cause}"));
    unexplained.iter().for_each(|name| println!("  shows none of its causes: {name}"));
    let is_clean = [failed_designs, survivors, false_causes, unexplained].iter().all(Vec::is_empty);
    Ok(if is_clean { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

impl Tally {
    fn add_design(&mut self, arguments: &Arguments, name: &str, design: &Design) -> Result<()> {
        let directory = tempfile::tempdir()?;
        let rows = grade(arguments, &design.write(None, directory.path())?, &design.passes)?;
        for row in &rows {
            row.print(name, &row.reason);
            self.check_causes(name, row, &[]);
        }
        self.designs += 1;
        self.failed_designs.extend(rows.iter().any(|row| row.verdict != "pass").then(|| name.to_owned()));
        Ok(())
    }

    fn add_mistake(
        &mut self,
        arguments: &Arguments,
        name: &str,
        design: &Design,
        mistake: &Mistake,
        addition: &str,
    ) -> Result<()> {
        if let Some(cause) = mistake.causes.iter().find(|cause| !causes::is_known(cause)) {
            bail!("{name} declares the cause `{cause}`, which causes.rs does not list");
        }
        let directory = tempfile::tempdir()?;
        let program = design.write(Some(mistake), directory.path())?;
        fs::write(&program, fs::read_to_string(&program)? + addition)?;
        let rows = grade(arguments, &program, std::slice::from_ref(&mistake.challenge))?;
        let [row] = &rows[..] else { bail!("{name} must name one part of a challenge") };
        self.mistakes += 1;
        match &*row.verdict {
            "pass" if mistake.proves_nothing => {
                row.print(name, "");
                self.survivors.push(name.to_owned());
            }
            "pass" => {
                let failures = plain_failures(arguments, row, directory.path())?;
                row.print(name, &format!("{failures} of {} plain seeds fail", arguments.seeds));
                self.survivors.extend((failures * 4 >= arguments.seeds).then(|| name.to_owned()));
            }
            "invalid" | "unproven" | "unknown" | "missed" => {
                row.print(name, &row.reason);
                self.caught += 1;
            }
            verdict => bail!("{name} is `{verdict}`: {}", row.reason),
        }
        // Background timers and lost polls can leave a hang without enough evidence for a cause.
        let needs_cause = !mistake.causes.is_empty() && addition.is_empty();
        let has_cause = self.check_causes(name, row, &mistake.causes);
        if needs_cause && !has_cause || !causes::unwrapped(&row.text()).contains(&mistake.mentions) {
            self.unexplained.push(name.to_owned());
        }
        Ok(())
    }

    /// Records the false causes of a row, and returns whether it shows a true one.
    fn check_causes(&mut self, name: &str, row: &Row, declared: &[String]) -> bool {
        let text = row.text();
        let (true_causes, false_causes): (Vec<_>, Vec<_>) =
            causes::named_in(&text).into_iter().partition(|cause| declared.iter().any(|name| name == cause));
        if !false_causes.is_empty() {
            println!("FALSE CAUSE ({}) in: {text}", false_causes.join(", "));
        }
        self.false_causes.extend(false_causes.iter().map(|cause| format!("{cause} in {name}")));
        !true_causes.is_empty()
    }
}

impl Row {
    /// Everything that the grade says.
    fn text(&self) -> String {
        [std::slice::from_ref(&self.reason), &self.evidence, &self.warnings].concat().join("\n")
    }

    fn print(&self, name: &str, remark: &str) {
        let causes = causes::named_in(&self.text()).join(", ");
        println!("| {name} | {} | {} | {causes} | {remark} |", self.challenge, self.verdict);
    }
}

fn grade(arguments: &Arguments, program: &Path, challenges: &[String]) -> Result<Vec<Row>> {
    let output = Command::new(&arguments.host)
        .arg("challenges")
        .args(challenges)
        .args(["--json", "--program"])
        .arg(program)
        .output();
    let output = output.with_context(|| format!("cannot run {}", arguments.host.display()))?;
    serde_json::from_slice(&output.stdout)
        .with_context(|| String::from_utf8_lossy(&output.stderr).into_owned())
}

/// How many seeds fail with the flags of a row that passed. Its replay command has those of the challenge.
fn plain_failures(arguments: &Arguments, row: &Row, store: &Path) -> Result<usize> {
    let mut words = shlex::split(&row.replay).context("the replay command is malformed")?;
    for flag in ["--seed", "--target"] {
        if let Some(at) = words.iter().position(|word| word == flag) {
            words.drain(at..at + 2);
        }
    }
    let mut failures = 0;
    for seed in 1..=arguments.seeds {
        let mut test = Command::new(&arguments.host);
        test.args(&words[1..]).args(["--no-report", "--seed", &seed.to_string(), "--store"]).arg(store);
        let output = test.output()?;
        match output.status.code() {
            Some(0) => {}
            Some(1 | 2 | 255) => failures += 1,
            _ => bail!("{test:?} failed: {}", String::from_utf8_lossy(&output.stderr)),
        }
    }
    Ok(failures)
}
