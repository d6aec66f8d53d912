//! Carries further states of a node whose new version has crashed in the released `SwapIncident::Degraded`.

use crate::cluster::Death;

/// The state of a node that still runs a version that has crashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unrecovered {
    /// It has just become degraded.
    Degraded,
    /// It was killed, or the run ended, while its rollback was pending.
    Stopped,
    /// It was degraded before, and has crashed so often since that the run should end.
    KeepsCrashing,
}

impl Unrecovered {
    /// The last line of the crash's details. The other lines are frames, which begin with `at`.
    fn marker(self) -> String {
        format!("state: {self:?}")
    }

    #[cfg(feature = "wasm")]
    pub(crate) fn attach_to(self, mut death: Death) -> Death {
        death.details.push(self.marker());
        death
    }

    /// Removes the state from a crash. A crash without one has its released meaning.
    pub(crate) fn take_from(death: &mut Death) -> Unrecovered {
        [Unrecovered::Stopped, Unrecovered::KeepsCrashing]
            .into_iter()
            .find(|state| death.details.pop_if(|line| *line == state.marker()).is_some())
            .unwrap_or(Unrecovered::Degraded)
    }
}
