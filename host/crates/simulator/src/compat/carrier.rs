//! The actions of faults that have no variants in [`Action`]. That enum is released, exhaustive and part of
//! every schedule, so it cannot grow. Such a fault is encoded as [`Action::Operator`], under a name that no
//! operator action may have.

use super::Action;
use crate::nemesis::{
    Backup, Fault, FaultAction, Outage, REQUEST, SWAP_BACK, SWAP_TO, SwapMode, SwapOrder, Targets,
    describe_named,
};

/// The name prefix of encoded faults. No operator action can have it, because
/// [`check_name`](crate::operator::check_name) rejects the colon.
const RESERVED: &str = "fault:";

const STOP: &str = "stop-";

impl Fault {
    /// The action that starts this fault on `targets`.
    pub fn start(self, targets: Targets) -> Action {
        Action::Operator(format!("{RESERVED}{self}"), targets)
    }

    /// The action that stops the fault of this name.
    pub fn stop(name: &str) -> Action {
        Action::Operator(format!("{RESERVED}{STOP}{name}"), Targets { share: None, nodes: Vec::new() })
    }
}

/// Encodes an action as [`Action::Operator`]. That variant holds only a name and targets, so other parameters
/// are appended to the name, each after a colon.
pub(super) fn encode(action: &FaultAction) -> Action {
    let targets = action.hit().cloned().unwrap_or(Targets { share: None, nodes: Vec::new() });
    let parameters = match action {
        FaultAction::FailServices(_, Outage::Total(failure)) => format!(":{}", failure.as_str()),
        FaultAction::FailServices(_, Outage::Partial(probability)) => format!(":{probability}"),
        FaultAction::Restore(_, Backup { age_ms, stagger_ms }) => format!(":{age_ms}:{stagger_ms}"),
        FaultAction::SwapTo(_, SwapOrder { build, mode }) => match mode {
            SwapMode::Plain => format!(":{build}:false"),
            SwapMode::Force => format!(":{build}:true"),
            SwapMode::Check => format!(":{build}:check"),
            SwapMode::Reset(fields) => format!(":{build}:{}", serde_json::json!(fields)),
        },
        FaultAction::Request(_, body) => format!(":{body}"),
        FaultAction::GiveUp(_, timeout_ms) => format!(":{timeout_ms}"),
        _ => String::new(),
    };
    Action::Operator(format!("{RESERVED}{}{parameters}", action.f()), targets)
}

/// Decodes the fault in an [`Action::Operator`]. Returns `None` for a real operator action.
pub(super) fn decode(name: &str, targets: &Targets) -> Option<FaultAction> {
    let name = name.strip_prefix(RESERVED)?;
    if let Some((name, parameters)) = name.split_once(':') {
        return with_parameters(name, parameters, targets.clone());
    }
    match describe_named(name) {
        Some(row) => row.start_on(targets.clone()),
        None if name == SWAP_BACK => Some(FaultAction::SwapBack(targets.clone())),
        None => Some(describe_named(name.strip_prefix(STOP)?)?.stop.clone()),
    }
}

fn with_parameters(name: &str, parameters: &str, targets: Targets) -> Option<FaultAction> {
    if name == REQUEST {
        return Some(FaultAction::Request(targets, parameters.to_owned()));
    }
    if name == SWAP_TO {
        let (build, mode) = parameters.split_once(':')?;
        let mode = match mode {
            "false" => SwapMode::Plain,
            "true" => SwapMode::Force,
            "check" => SwapMode::Check,
            fields => SwapMode::Reset(serde_json::from_str(fields).ok()?),
        };
        return Some(FaultAction::SwapTo(targets, SwapOrder { build: build.parse().ok()?, mode }));
    }
    match describe_named(name)?.fault {
        Fault::Service => {
            let outage =
                parameters.parse().map(Outage::Partial).or_else(|_| parameters.parse().map(Outage::Total));
            Some(FaultAction::FailServices(targets, outage.ok()?))
        }
        Fault::GiveUp => Some(FaultAction::GiveUp(targets, parameters.parse().ok()?)),
        Fault::Restore => {
            let (age, stagger) = parameters.split_once(':')?;
            let backup = Backup { age_ms: age.parse().ok()?, stagger_ms: stagger.parse().ok()? };
            Some(FaultAction::Restore(targets, backup))
        }
        _ => None,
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
        let (start, stop) = (Fault::Reset.start(on(1)), Fault::stop("reset"));
        assert_eq!((start.fault(), start.family(), start.faults_begun()), (Some(Fault::Reset), "reset", 1));
        assert_eq!(start.effect(&["n1".into(), "n2".into()]).to_string(), r#"{"n2":"reset"}"#);
        assert_eq!(start.hitting(on(0)), Fault::Reset.start(on(0)));
        assert_eq!((stop.fault(), stop.hit()), (Some(Fault::Reset), None));
        assert_eq!(stop.hitting(on(0)), stop);
    }

    #[test]
    fn no_operator_action_is_taken_for_a_fault() {
        let Action::Operator(name, _) = Fault::Reset.start(on(0)) else { unreachable!() };
        assert!(check_name(&name).is_err());
        for name in ["slow", "stop-slow"] {
            let action = Action::Operator(name.to_owned(), on(0));
            assert_eq!((action.fault(), action.f(), action.faults_begun()), (None, "operator", 0));
        }
    }
}
