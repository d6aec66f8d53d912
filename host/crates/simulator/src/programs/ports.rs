//! Reads the [`Ports`] of a cluster's machines.

use glomers_programs::SharedStack;

use super::Slot;
use crate::machines::Ports;

impl Slot {
    pub(super) fn ports(&self) -> Ports {
        let missing = |stack: &SharedStack| stack.lock().missing_services();
        Ports {
            listeners: self.stack.iter().flat_map(|stack| stack.lock().listeners()).collect(),
            missing: self.stack.iter().flat_map(missing).collect(),
            missing_for_client: self.client.iter().flat_map(|client| missing(&client.stack)).collect(),
        }
    }
}
