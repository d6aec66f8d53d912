//! Exit statuses, as Maelstrom's (spec §2.2).

use std::process::ExitCode;

use glomers_campaign::verdict::Verdict;

use super::terminal::note;

const INVALID: u8 = 1;
const UNKNOWN: u8 = 2;

/// Arguments that make no test.
pub(super) const BAD_ARGUMENTS: u8 = 254;

/// What was asked for could not be carried out.
pub(super) const INTERNAL_ERROR: u8 = 255;

/// Ctrl-C came before there was a verdict, as a shell tells it.
pub(super) const INTERRUPTED: u8 = 130;

/// The status of a command that ran tests.
pub(super) fn of_verdict(verdict: Verdict) -> ExitCode {
    match verdict {
        Verdict::Expected | Verdict::Valid | Verdict::Unproven => ExitCode::SUCCESS,
        Verdict::Unknown => ExitCode::from(UNKNOWN),
        Verdict::NotRun => ExitCode::from(INTERNAL_ERROR),
        Verdict::Missed | Verdict::Unexpected | Verdict::Invalid => ExitCode::from(INVALID),
    }
}

/// Tells an error in one line and returns its status.
pub(super) fn failed(status: u8, error: &anyhow::Error) -> ExitCode {
    note(format_args!("{error:#}"));
    ExitCode::from(status)
}
