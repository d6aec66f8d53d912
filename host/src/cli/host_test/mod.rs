//! `host test`: runs a cluster under a workload, and checks the history. [`sweep`] handles `--seeds`.

mod applicability;
mod flags;
mod inputs;
pub(super) mod output;
mod plan;
#[cfg_attr(not(unix), path = "../elsewhere/programs.rs")]
mod programs;
pub(super) mod replay;
pub(super) mod scenarios;
pub(super) mod shrinking;
mod sweep;

use std::process::ExitCode;

use anyhow::Result;
use glomers_campaign::verdict::Verdict;
use glomers_campaign::{Goal, Plan, trial};
use glomers_simulator::inspection::state_check;
use glomers_simulator::random::Seed;

use super::code_coverage::CodeCoverage;
use super::junit::{Case, Report};
use super::status::{self, BAD_ARGUMENTS, INTERNAL_ERROR};
use super::terminal::print_line;

pub(super) use self::flags::{Arguments, challenge};

/// The name of the JUnit test suite.
const SUITE: &str = "host test";

pub(super) fn run(arguments: &Arguments) -> ExitCode {
    let report = arguments.check_subject().and_then(|()| Report::begin(arguments.junit.as_deref(), SUITE));
    let report = match report {
        Ok(report) => report,
        Err(error) => return status::failed(BAD_ARGUMENTS, &error),
    };
    if !arguments.schedule.is_empty() {
        arguments.warn_ignored();
        return scenarios::run(arguments, report)
            .unwrap_or_else(|error| status::failed(BAD_ARGUMENTS, &error));
    }
    let mut plan = match arguments.plan(Goal::Test) {
        Ok(plan) => plan,
        Err(error) => return status::failed(BAD_ARGUMENTS, &error),
    };
    state_check::enable(&mut plan.trial.test);
    arguments.warn_ignored();
    let code = match CodeCoverage::prepare(arguments, &plan.trial) {
        Ok(code) => code,
        Err(error) => return status::failed(BAD_ARGUMENTS, &error),
    };
    let code = code.as_ref();
    let done = match arguments.seeds {
        Some(seeds) => sweep::run(arguments, &plan, seeds, code, report),
        None => run_sequentially(arguments, &plan, code, report),
    };
    let done = done.and_then(|status| code.map_or(Ok(()), |code| code.report(arguments)).map(|()| status));
    done.unwrap_or_else(|error| status::failed(INTERNAL_ERROR, &error))
}

/// Runs `--test-count` seeds in order, until one fails or cannot start.
fn run_sequentially(
    arguments: &Arguments,
    plan: &Plan,
    code: Option<&CodeCoverage>,
    report: Report,
) -> Result<ExitCode> {
    let trial = &plan.trial;
    if !trial.subject.is_deterministic() {
        glomers_processes::end_on_signals(output::report_signal)?;
    }
    plan.keeping.prepare()?;
    let (mut worst, mut cases) = (Verdict::Valid, Vec::new());
    let mut test = trial.test.clone();
    for attempt in 0..arguments.test_count {
        test = trial.test_of(Seed(trial.test.seed.0.wrapping_add(attempt)));
        let run = output::run_with_progress(arguments, plan, &test);
        if let Some(code) = code {
            code.measure(&test, &run.outcome);
        }
        if arguments.check_determinism {
            trial::compare(&run.outcome.run, &output::run_with_progress(arguments, plan, &test).outcome.run)?;
        }
        let replay = arguments.replay(test.seed);
        cases.push(Case::of_seed(&plan.criteria, &test, &run, &replay));
        worst = worst.max(run.verdict);
        output::store_and_print(arguments, plan, &test, &replay, run, None)?;
        if worst > Verdict::Unknown {
            break;
        }
    }
    report.hiding(&plan.spec.env).finish(&cases, &|| arguments.inputs())?;
    if arguments.shrink && worst == Verdict::Invalid {
        print_line("")?;
        shrinking::shrink_seed(plan, test.seed)?;
    }
    arguments.hint_at_workload(worst);
    Ok(status::of_verdict(worst))
}
