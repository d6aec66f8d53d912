//! Adapts the released [`Machines::damage_file`](crate::machines::Machines::damage_file), which takes a
//! `Fault` instead of a `FileDamage`.

use crate::nemesis::{Fault, FaultAction, FileDamage, Targets, describe};

/// How a fault damages a file, if it does.
pub(crate) fn file_damage(fault: Fault) -> Option<FileDamage> {
    match describe(fault).start_on(Targets { share: None, nodes: Vec::new() })? {
        FaultAction::DamageFile(_, damage) => Some(damage),
        _ => None,
    }
}
