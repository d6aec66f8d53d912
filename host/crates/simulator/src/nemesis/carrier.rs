//! The actions of faults that have no variants in [`Action`]. That enum is released, exhaustive and part of every schedule, so it
//! cannot grow. Such a fault travels in [`Action::Operator`], under a name that no operator action may have.

use super::{Action, Fault, Targets};

/// [`check_name`](crate::operator::check_name) rejects the colon.
const RESERVED: &str = "fault:";

const STOP: &str = "stop-";

/// Whether an action starts or stops its fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Edge {
    Start,
    Stop,
}

impl Fault {
    /// The action that starts this fault on `targets`, for its row in the table.
    pub fn start(self, targets: Targets) -> Action {
        Action::Operator(format!("{RESERVED}{self}"), targets)
    }

    /// The action that stops the fault of this name, for its row in the table.
    pub fn stop(name: &str) -> Action {
        Action::Operator(format!("{RESERVED}{STOP}{name}"), Targets { share: None, nodes: Vec::new() })
    }
}

impl Action {
    /// The name of the action in the history, if it is a carrier.
    pub(super) fn carried_name(&self) -> Option<&str> {
        let Action::Operator(name, _) = self else { return None };
        name.strip_prefix(RESERVED)
    }

    /// The fault that it carries.
    pub(super) fn carried(&self) -> Option<(Fault, Edge)> {
        let name = self.carried_name()?;
        let stopped = || Some((name.strip_prefix(STOP)?.parse().ok()?, Edge::Stop));
        name.parse().ok().map(|fault| (fault, Edge::Start)).or_else(stopped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::check_name;

    fn on(node: usize) -> Targets {
        Targets { share: None, nodes: vec![node] }
    }

    #[test]
    fn a_carried_fault_lasts_and_has_victims() {
        let (start, stop) = (Fault::Slow.start(on(1)), Fault::stop("slow"));
        assert_eq!((start.fault(), start.family(), start.faults_begun()), (Some(Fault::Slow), "slow", 1));
        assert_eq!(start.effect(&["n1".into(), "n2".into()]).to_string(), r#"{"n2":"slow"}"#);
        assert_eq!(start.hitting(on(0)), Fault::Slow.start(on(0)));
        assert_eq!((stop.fault(), stop.hit()), (Some(Fault::Slow), None));
        assert_eq!(stop.hitting(on(0)), stop);
    }

    #[test]
    fn no_operator_action_is_taken_for_a_fault() {
        let Action::Operator(name, _) = Fault::Slow.start(on(0)) else { unreachable!() };
        assert!(check_name(&name).is_err());
        for name in ["slow", "stop-slow"] {
            let action = Action::Operator(name.to_owned(), on(0));
            assert_eq!((action.fault(), action.f(), action.faults_begun()), (None, "operator", 0));
        }
    }
}
