//! Message statistics, as Maelstrom's net checker reports them (spec §12.4).

use serde::Serialize;

use super::Happening;

/// The net checker's result, with Maelstrom's keys.
#[derive(Clone, Debug, Serialize)]
pub struct NetStats {
    /// The counts over all messages.
    pub all: Counts,
    /// The counts of messages from or to a client.
    pub clients: Counts,
    /// The counts of messages between nodes, and between nodes and services.
    pub servers: Counts,
    #[serde(rename = "valid?")]
    valid: bool,
}

impl NetStats {
    pub(super) fn of(clients: Counts, mut servers: Counts, invocations: usize) -> NetStats {
        let mut all = Counts {
            send_count: clients.send_count + servers.send_count,
            recv_count: clients.recv_count + servers.recv_count,
            msg_count: clients.msg_count + servers.msg_count,
            msgs_per_op: None,
        };
        let per_op =
            |counts: &Counts| (invocations > 0).then(|| counts.msg_count as f64 / invocations as f64);
        (all.msgs_per_op, servers.msgs_per_op) = (per_op(&all), per_op(&servers));
        NetStats { all, clients, servers, valid: true }
    }
}

/// Counts of one group of messages.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Counts {
    /// The number of messages sent.
    pub send_count: usize,
    /// The number of deliveries. A duplicated message counts twice.
    pub recv_count: usize,
    /// The number of distinct messages.
    pub msg_count: usize,
    /// The number of distinct messages per client operation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub msgs_per_op: Option<f64>,
}

impl Counts {
    pub(super) fn add(&mut self, happening: Happening) {
        match happening {
            Happening::Sent => {
                self.send_count += 1;
                self.msg_count += 1;
            }
            Happening::Received => self.recv_count += 1,
            Happening::Lost(_) => {}
        }
    }
}
