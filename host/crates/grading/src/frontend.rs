//! The callbacks through which grading resolves names, formats replay commands and reports progress.

use glomers_campaign::Loader;
use glomers_simulator::Progress;

use crate::list::Challenge;
use crate::{Invocation, Row, Solution};

/// The caller of a [`Pipeline`](crate::Pipeline). Any thread may call its methods.
pub trait Frontend: Sync {
    /// The loader for work outside any test, such as building programs and showing progress.
    fn loader(&self) -> &dyn Loader;

    /// The loader that plans `test`.
    fn loader_for(&self, test: &Invocation) -> Box<dyn Loader>;

    /// The command that runs `test`. Tests with the same command share one run, so it must cover every field.
    fn replay_command(&self, test: &Invocation) -> String;

    /// Whether this value of `--plugin` selects a bundled plugin.
    fn is_bundled(&self, plugin: &str) -> bool;

    /// Whether cached results may replace runs. New results are cached either way.
    fn reads_cache(&self) -> bool {
        true
    }

    /// Called before a challenge's solutions are selected, with the number of challenges that follow.
    fn on_selecting(&self, _remaining: usize) {}

    /// Called each time a built solution is queued for grading on a challenge.
    fn on_queued(&self) {}

    /// Called once all solutions are selected and built. `has_native` says whether some will run as
    /// processes; their graded runs start only after this call.
    fn on_selected(&self, _has_native: bool) {}

    /// Called when a solution of the repository cannot run. The summary has the same row. A setup problem is
    /// a missing tool or file, as opposed to an error in the code.
    fn on_blocked(&self, _row: &Row, _is_setup_problem: bool) {}

    /// Called periodically while a run is in progress.
    fn on_progress(&self, _challenge: &Challenge, _solution: &Solution, _progress: &Progress) {}

    /// Called when the row of a queued solution is final. Rows finish in any order.
    fn on_graded(&self, _row: &Row) {}
}
