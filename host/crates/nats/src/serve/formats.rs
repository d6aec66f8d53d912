//! The event loop's part in protecting the services' data: it passes each version through the
//! [admission](crate::admission), and tells the services and the node what each needs to know of the formats.

use anyhow::{Result, anyhow};
use async_nats::Subscriber;
use glomers_runtime::guest::Level;
use glomers_runtime::node::{DiskFormat, Environment};
use glomers_stdio::process::{Fatal, Version, take_version};
use tokio::task::JoinSet;

use super::Server;
use crate::admission::{Admission, reply_to_peers};
use crate::status::{LastSwap, version_of};

/// A new version, and the result of its admission.
pub(super) type Verdict = (Version, Result<(), String>);

/// The event loop's record of versions and their formats.
#[derive(Default)]
pub(super) struct Formats {
    /// The admission in progress, if there is one. The next version waits for it.
    pub admission: JoinSet<Verdict>,
    /// Whether the version that the node has read last declares no format.
    pub is_undeclared: bool,
    /// The running and the rejected version, when the outbox was last emptied.
    versions_at_send: Option<([u8; 32], Option<[u8; 32]>)>,
    /// The formats that a write in the outbox can have.
    pub of_outbox: Vec<u32>,
}

impl Server<'_> {
    /// Fails unless the node may start with its version. From now on, it replies to its peers' `requests`.
    pub(super) async fn admit_start(&mut self, requests: Subscriber) -> Result<()> {
        let nodes = serde_json::to_string(&self.member.nodes)?;
        let declared = self.node.declared_format_before_init(&self.member.node, &nodes);
        let format = self.note_version(self.node.running_version(), declared);
        self.update_running_format();
        tokio::spawn(reply_to_peers(
            self.client.clone(),
            self.names.clone(),
            requests,
            self.services.clone(),
        ));
        let verdict = self.admission(None, format).check().await;
        verdict.map_err(|reason| anyhow!("the start was refused: the plugin {reason}"))
    }

    /// Takes the version that has been compiled, and swaps to it or begins its admission.
    pub(super) fn admit_new_version(&mut self) -> Result<(), Fatal> {
        let Some(version) = take_version(&self.process.reload) else { return Ok(()) };
        let Ok((plugin, _)) = &version.plugin else { return self.swap_to(version) };
        let declared = self.node.declared_format(plugin);
        let candidate = self.note_version(plugin.version(), declared);
        let admission = self.admission(Some(self.services.running_format()), candidate);
        if !admission.is_needed() {
            return self.swap_to(version);
        }
        self.formats.admission.spawn(async move { (version, admission.check().await) });
        Ok(())
    }

    /// Swaps to a version whose admission has ended, or refuses it. Force makes no difference.
    pub(super) async fn end_admission(&mut self, (mut version, verdict): Verdict) -> Result<(), Fatal> {
        if let Err(reason) = verdict {
            let text = format!("the new plugin {reason}");
            // A check must leave the status and the metrics as they are.
            if version.options.is_check {
                self.node.log(Level::Warn, &format!("a swap would be refused: {text}"));
                self.end_upgrade(LastSwap { outcome: "refused".to_owned(), text }).await;
                return Ok(());
            }
            version.plugin = Err(anyhow!(text));
        }
        self.swap_to(version)
    }

    fn admission(&self, replaced: Option<DiskFormat>, candidate: DiskFormat) -> Admission {
        Admission {
            client: self.client.clone(),
            member: self.member.clone(),
            services: self.services.clone(),
            running_version: version_of(self.node.running_version().into()),
            replaced,
            candidate,
        }
    }

    /// Stores the format of a version that may run, and forgets the versions that no longer can.
    fn note_version(&mut self, version: [u8; 32], declared: Option<DiskFormat>) -> DiskFormat {
        self.formats.is_undeclared = declared.is_none();
        let (known, format) = (self.node.known_versions(), declared.unwrap_or(DiskFormat::FIRST));
        let by_version = &mut self.node.environment().formats.by_version;
        by_version.retain(|version, _| known.contains(version));
        by_version.insert(version, format.clone());
        format
    }

    /// Passes a swap or a rollback on to the services. Call it before the outbox is emptied.
    pub(super) fn update_running_format(&mut self) {
        let versions @ (running, rejected) = (self.node.running_version(), self.node.rejected_version());
        let before = self.formats.versions_at_send.replace(versions);
        if before == Some(versions) {
            return self.formats.of_outbox.truncate(1);
        }
        let environment = self.node.environment();
        // Only a version that has failed before its start has no format.
        let format = environment.format_of(running).unwrap_or(DiskFormat::FIRST);
        // The outbox may also have writes of the versions that ran since it was last emptied. It has none in a
        // format that this version does not read, because the node would have refused the handover.
        let crashed = rejected.filter(|_| before.is_some_and(|(_, earlier)| earlier != rejected));
        let others = before.map(|(previous, _)| previous).into_iter().chain(crashed);
        let others = others.filter_map(|version| Some(environment.format_of(version)?.writes));
        self.formats.of_outbox =
            [format.writes].into_iter().chain(others.filter(|it| format.reads(*it))).collect();
        self.services.set_running_format(format);
    }

    /// Gives the node what the services have learnt, for the handovers that its next events may cause.
    pub(super) fn update_service_formats(&mut self) {
        self.node.environment().formats.in_services = self.services.known_formats();
    }
}
