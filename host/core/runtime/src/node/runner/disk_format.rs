//! Refuses a version that has not declared the format of the node's disk.

use super::Runner;
use super::startup::Step;
use crate::guest::Plugin;
use crate::node::Environment;
use crate::node::core::disk_format::DiskFormat;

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

    /// Fails unless `plugin` reads each format that is stored with the disk. The text lacks its subject.
    pub fn check_format(&mut self, plugin: &Plugin) -> Result<(), String> {
        if !plugin.has_disk() {
            return Ok(());
        }
        let (declared, Some(format)) = self.compare_formats(plugin) else { return Ok(()) };
        Err(format!(
            "does not read format {format} of this node's disk. Run a version that does. If this one can read it, \
             declare that at the beginning of its `init`: send `operator` the message {{\"type\": \"declare\", \
             \"disk\": {{\"writes\": {}, \"reads\": [{format}]}}}}",
            declared.writes
        ))
    }
}
