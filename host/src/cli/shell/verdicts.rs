//! Prints and stores the verdicts of a shell's runs, and derives its exit status.

use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use anyhow::Result;
use glomers_campaign::shell::Conclusion;
use glomers_campaign::verdict::Verdict;
use glomers_report::{abort, diagnosis, verdict};
use glomers_toolchains::from_here;

use crate::cli::terminal::{has_keyboard, lock, note, print_line};
use crate::cli::{host_test, status, tested};

#[derive(Default)]
pub(super) struct Verdicts {
    /// Whether any run had a violation or could not be stored, or a command from a pipe failed.
    has_failed: AtomicBool,
    last: Mutex<Option<Verdict>>,
}

impl Verdicts {
    pub fn fail(&self) {
        self.has_failed.store(true, Relaxed);
    }

    pub fn status(&self) -> ExitCode {
        lock(&self.last)
            .filter(|_| !self.has_failed.load(Relaxed))
            .map_or(ExitCode::FAILURE, status::of_verdict)
    }

    /// With `is_previous`, the user is working on the next run, so the text is short.
    pub fn add(&self, conclusion: Result<Conclusion>, is_previous: bool) {
        if let Err(error) = conclusion.and_then(|conclusion| self.store(conclusion, is_previous)) {
            note(format_args!("{error:#}"));
            self.fail();
        }
    }

    // Output errors are ignored, so that the run is still stored.
    fn store(&self, conclusion: Conclusion, is_previous: bool) -> Result<()> {
        let (verdict, results) = (conclusion.result.verdict, &conclusion.result.outcome.results);
        let last_words =
            results.aborted.is_none().then(|| verdict::last_words(results.valid, results.doubt.as_deref()));
        let (latest, text) =
            (conclusion.plan.keeping.store.join("latest"), describe(&conclusion, is_previous));
        if !is_previous {
            let _ = print_line(&text);
        }
        self.has_failed.fetch_or(verdict.is_failure(), Relaxed);
        *lock(&self.last) = Some(verdict);
        let help = diagnosis::help(results);
        let kept = conclusion.store()?;
        // The name of the directory contains the time, and a script's output must depend only on its seed.
        let folder = if has_keyboard() || kept.latest.is_err() { kept.folder } else { latest };
        let next =
            host_test::replay::next_step(if verdict.is_failure() { "shrink" } else { "report" }, &folder);
        let (files, last_words) = (from_here(&folder), last_words.unwrap_or_default());
        let _ = print_line(&match is_previous {
            true => format!("the previous run: {text}\n{}", next.trim_end()),
            false => format!("{}\n  files: {files}\n{help}{next}{last_words}", tested::line()),
        });
        Ok(())
    }
}

/// The verdict with its findings, and its metrics unless it `is_brief`.
fn describe(Conclusion { plan, result }: &Conclusion, is_brief: bool) -> String {
    let (test, outcome) = (&plan.trial.test, &result.outcome);
    if let Some(aborted) = &outcome.results.aborted {
        return format!("{}\n{}", abort::headline(aborted), abort::details(aborted).trim_end());
    }
    let cluster = (test.workload.name(), test.options.nodes.len());
    let findings =
        verdict::title_and_findings(result.verdict, cluster, &outcome.results, Some(&outcome.run.history));
    if is_brief {
        return findings.trim_end().to_owned();
    }
    format!("{findings}  {}", verdict::figures(&outcome.results).join("\n  "))
}
