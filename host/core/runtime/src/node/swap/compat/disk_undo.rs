//! Swap models 2 to 5 write to the disk at once, and undo that with a second write. A crash between the two
//! keeps the first, so only stored schedules use this.

use crate::guest::{Change, DiskError, Host};
use crate::node::recorder::Undo;
use crate::node::{Core, Environment};

impl<E: Environment> Core<E> {
    /// The entries of the undo log for changes that the guest is about to make.
    pub(in crate::node) fn previous_values(&mut self, changes: &[Change]) -> Vec<Undo> {
        // If the node has no disk, there is nothing to undo, because the write traps.
        let previous = |Change { key, .. }: &Change| {
            let value = self.disk_read(key).ok()?;
            Some(Undo::Wrote(value.map(|value| Change { key: key.clone(), value })))
        };
        changes.iter().filter_map(previous).collect()
    }

    /// Writes the previous values back. Fails if one of them was unreadable.
    pub(in crate::node) fn undo_writes(
        &mut self,
        previous: Vec<Result<Change, DiskError>>,
    ) -> Result<(), String> {
        let is_complete = previous.iter().all(Result::is_ok);
        self.restore_disk(previous.into_iter().flatten().collect())?;
        if is_complete { Ok(()) } else { Err("it overwrote an unreadable value on the disk".to_owned()) }
    }

    fn restore_disk(&mut self, previous: Vec<Change>) -> Result<(), String> {
        if previous.is_empty() {
            return Ok(());
        }
        // The event may have synced its writes, so the restored values need a sync too. No guest waits for
        // it.
        let call = self.calls.open_sync().map_err(|error| error.to_string())?;
        self.calls.withdraw(call);
        let disk = self.environment.disk(&self.id)?;
        previous.iter().for_each(|change| disk.contents().apply(change));
        disk.write(previous, true);
        disk.sync(call);
        Ok(())
    }
}
