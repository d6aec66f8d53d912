//! The exit statuses. Their numbers are Maelstrom's (spec §2.2).

use std::process::ExitCode;

use glomers_campaign::verdict::Verdict;
use glomers_report::diagnosis;
use glomers_toolchains::DoesNotCompile;

use super::terminal::{mark_answer, note, note_details};

const INVALID: u8 = 1;
const UNKNOWN: u8 = 2;

/// The exit status for invalid arguments.
pub(super) const BAD_ARGUMENTS: u8 = 254;

/// The exit status for an error that kept the command from completing.
pub(super) const INTERNAL_ERROR: u8 = 255;

/// The exit status for Ctrl-C before a verdict. It is 128 + SIGINT, as in a shell.
pub(super) const INTERRUPTED: u8 = 130;

/// The status of a command that ran tests.
pub(super) fn of_verdict(verdict: Verdict) -> ExitCode {
    match verdict {
        Verdict::Expected | Verdict::Valid => ExitCode::SUCCESS,
        Verdict::Unproven | Verdict::Unknown => ExitCode::from(UNKNOWN),
        Verdict::NotRun => ExitCode::from(INTERNAL_ERROR),
        Verdict::Missed | Verdict::Unexpected | Verdict::Invalid => ExitCode::from(INVALID),
    }
}

/// Prints an error to standard error, and returns `status` as the exit code.
pub(super) fn failed(status: u8, error: &anyhow::Error) -> ExitCode {
    let text = format!("{error:#}");
    let help = diagnosis::labelled(error.downcast_ref().map(DoesNotCompile::remedy));
    // A compiler's errors can fill several screens.
    mark_answer(&text, &help);
    note(text);
    if !help.is_empty() {
        note_details(help.trim_end());
    }
    ExitCode::from(status)
}
