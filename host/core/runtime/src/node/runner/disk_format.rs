//! Refuses a version that has not declared the formats of the node's disk and of its key-value services.

use glomers_protocol::Body;

use super::Runner;
use super::startup::Step;
use crate::guest::Plugin;
use crate::node::calls::is_service;
use crate::node::core::disk_format::DiskFormat;
use crate::node::{Environment, Node};

impl<E: Environment> Runner<E> {
    /// The format that `plugin` declares in `init`. A temporary instance shows it, on an empty disk.
    pub fn declared_format(&mut self, plugin: &Plugin) -> Option<DiskFormat> {
        let world = self.core().present();
        self.with_instance(plugin, world, |runner, instance| {
            instance.host().tape.as_mut()?.hides_disk = true;
            // A declaration counts even if `init` fails afterwards.
            let _ = runner.run_step(instance, &Step::Init, None);
            instance.host().core.gate.disk_format.take()
        })
    }

    /// The format that `plugin` declares, and the highest stored format that it does not read. If the disk has no
    /// stored format, `plugin` is not run, and counts as undeclared.
    pub fn compare_formats(&mut self, plugin: &Plugin) -> (DiskFormat, Option<u32>) {
        let stored = self.core().stored_formats();
        let declared = stored.first().and_then(|_| self.declared_format(plugin)).unwrap_or(DiskFormat::FIRST);
        let unread = stored.into_iter().rfind(|it| !declared.reads(*it));
        (declared, unread)
    }

    /// Fails unless `plugin` reads each format of the disk and of the services. The text lacks its subject.
    pub fn check_format(&mut self, plugin: &Plugin) -> Result<(), String> {
        if plugin.has_disk()
            && let (declared, Some(format)) = self.compare_formats(plugin)
        {
            return Err(declared.describe_unread(format, "this node's disk"));
        }
        let mut held = self.core().environment.service_formats();
        held.extend(self.format_in_outbox());
        if held.is_empty() {
            return Ok(());
        }
        let known = self.core().environment.format_of(plugin.version());
        let declared = known.or_else(|| self.declared_format(plugin)).unwrap_or(DiskFormat::FIRST);
        let unread = held.into_iter().rfind(|it| !declared.reads(*it));
        unread.map_or(Ok(()), |format| Err(declared.describe_unread(format, "the key-value services")))
    }

    /// The running version's format, if the outbox has a write to a service. The driver has not seen that write
    /// yet, but will send it whichever version runs by then.
    fn format_in_outbox(&mut self) -> Option<u32> {
        let running = self.plugin.version();
        let format = self.core().environment.format_of(running)?;
        let is_write = |body| Body::scan(body).is_ok_and(|it| it.is("write") || it.is("cas"));
        self.core()
            .outbox
            .messages()
            .any(|(dest, body)| is_service(dest) && is_write(body))
            .then_some(format.writes)
    }
}

impl<E: Environment> Node<E> {
    /// The format that `plugin` would declare on this node, which has received `init`.
    #[doc(hidden)]
    pub fn declared_format(&mut self, plugin: &Plugin) -> Option<DiskFormat> {
        self.runner.declared_format(plugin)
    }

    /// The format that the node's plugin will declare on an `init` with this name and this JSON list of nodes.
    #[doc(hidden)]
    pub fn declared_format_before_init(&mut self, id: &str, node_ids: &str) -> Option<DiskFormat> {
        let runner = &mut self.runner;
        let id = std::mem::replace(&mut runner.core().id, id.into());
        let node_ids = std::mem::replace(&mut runner.node_ids, node_ids.into());
        let format = runner.declared_format(&runner.plugin.clone());
        (runner.core().id, runner.node_ids) = (id, node_ids);
        format
    }
}
