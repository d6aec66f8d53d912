//! The event loop's part in a [replicated](crate::replica) node: it commits the disk's changes, sends what the
//! gate releases, and records the running version.

use anyhow::Result;
use glomers_runtime::guest::Level;
use tokio::time::timeout;

use super::{FLUSH_TIMEOUT, Server};
use crate::replica::{Gate, Outgoing, Versions};

/// What an active process has beside an ordinary node.
pub(super) struct Active<'a> {
    pub gate: Gate,
    pub versions: &'a mut Versions,
    /// The running and the rejected version that the gate has.
    pub recorded: Option<([u8; 32], Option<[u8; 32]>)>,
}

impl Server<'_> {
    /// Sends a message now, or after the next commit if the node is replicated.
    pub(super) async fn post(&mut self, kind: Outgoing, dest: &str, body: &str) {
        match &mut self.active {
            Some(active) => active.gate.hold(kind, dest, body),
            None => self.transmit(kind, dest, body).await,
        }
    }

    pub(super) fn is_congested(&mut self) -> bool {
        let disk = self.node.environment().tracked_disk();
        self.active.as_ref().zip(disk).is_some_and(|(active, disk)| active.gate.is_congested(disk))
    }

    /// Puts a start, a swap or a rollback into the next commit.
    pub(super) fn record_version(&mut self) {
        let now @ (running, rejected) = (self.node.running_version(), self.node.rejected_version());
        let Some(Active { gate, versions, recorded }) =
            self.active.as_mut().filter(|it| it.recorded != Some(now))
        else {
            return;
        };
        *recorded = Some(now);
        gate.set_lineage(gate.lineage().with(running.into(), rejected.map(Into::into)));
        if let Err(error) = versions.follow(gate.lineage()) {
            self.node.log(Level::Warn, &format!("cannot store the running version in --data: {error}"));
        }
    }

    /// See [`Gate::commit`].
    pub(super) fn commit(&mut self, resigns: bool) -> Result<()> {
        let disk = self.node.environment().tracked_disk();
        self.active.as_mut().zip(disk).map_or(Ok(()), |(active, disk)| active.gate.commit(disk, resigns))
    }

    /// Stores the last commit, which lets a standby take over at once, and sends the last messages.
    pub(super) async fn resign(&mut self) {
        let resigned = async {
            self.await_commit().await?;
            self.commit(true).ok()?;
            self.await_commit().await
        };
        if timeout(3 * FLUSH_TIMEOUT, resigned).await.ok().flatten().is_none() {
            self.node.log(Level::Warn, "could not store the last commit, so its replies were not sent");
        }
    }

    async fn await_commit(&mut self) -> Option<()> {
        while let Some(active) = self.active.as_mut().filter(|active| active.gate.is_committing()) {
            for (kind, dest, body) in active.gate.release().await? {
                self.transmit(kind, &dest, &body).await;
            }
        }
        Some(())
    }
}
