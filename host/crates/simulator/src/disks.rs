//! Simulated disks with realistic crash behaviour. Synced writes are durable, and a crash may keep, lose or
//! tear the others.

mod archive;
mod loss;

use std::collections::VecDeque;

use glomers_protocol::interface::disk::{Change, Contents, Disk, DiskLimits};
use rustc_hash::FxHashSet;

use self::archive::{Archive, Revision};
pub use self::loss::Loss;

/// The changes of one write call.
#[derive(Debug)]
struct Write {
    changes: Vec<Change>,
    /// Whether the write is atomic, so that a crash cannot tear it.
    is_whole: bool,
    /// The time of the write, on the run's clock.
    time_ns: u64,
    /// The write's sequence number on this disk, from 0.
    number: u64,
}

/// The unsynced writes that survive a crash.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Kept {
    /// The indices of the survivors among the unsynced writes, in ascending order.
    pub writes: Vec<u32>,
    /// If set, the last surviving write is torn, and keeps only this leading fraction of each value. An
    /// atomic write is never torn.
    pub torn_after: Option<f64>,
}

/// The disk of a simulated node. It persists across the node's restarts.
#[derive(Default)]
pub struct SimulatedDisk {
    contents: Contents,
    /// The contents that survive any crash.
    durable: Contents,
    /// The writes that a crash may lose, oldest first.
    unsynced: VecDeque<Write>,
    /// Unfinished syncs, each with the numbers of the writes that it covers, in ascending order.
    syncs: VecDeque<(u64, Vec<u64>)>,
    /// The total number of writes so far.
    writes: u64,
    /// Whether a write survives only together with the earlier writes to its keys.
    orders_keys: bool,
    /// The earlier durable states, if the run may restore one.
    archive: Option<Box<Archive>>,
    /// The call IDs of requested syncs that have not been reported to the event loop yet.
    pub asked: Vec<u64>,
    /// The time on the run's clock.
    pub now_ns: u64,
}

impl SimulatedDisk {
    /// An empty disk.
    pub fn new(limits: DiskLimits) -> SimulatedDisk {
        let (contents, durable) = (Contents::new(limits), Contents::new(limits));
        SimulatedDisk { contents, durable, ..SimulatedDisk::default() }
    }

    /// Creates an empty disk for a file system. Writes to one key, such as a file name or a sector, become
    /// durable in order. The removal of a file therefore cannot survive without the rename that gave the file
    /// its name.
    #[cfg(any(test, feature = "wasm"))]
    pub(crate) fn with_ordered_keys(limits: DiskLimits) -> SimulatedDisk {
        SimulatedDisk { orders_keys: true, ..SimulatedDisk::new(limits) }
    }

    /// The indices of the selected unsynced writes and of the writes that they depend on, in ascending order.
    fn with_dependencies(&self, is_selected: impl Fn(u32, &Write) -> bool) -> Vec<u32> {
        let (mut places, mut keys) = (Vec::new(), FxHashSet::default());
        for (place, write) in (0..self.unsynced()).zip(&self.unsynced).rev() {
            if is_selected(place, write) || write.changes.iter().any(|change| keys.contains(&change.key)) {
                places.push(place);
                keys.extend(write.changes.iter().filter(|_| self.orders_keys).map(|change| &change.key));
            }
        }
        places.reverse();
        places
    }

    /// Starts a sync of the earlier writes to some keys.
    pub(crate) fn sync_keys(&mut self, call: u64, covers: impl Fn(&[u8]) -> bool) {
        let is_covered = |_, write: &Write| {
            write.changes.is_empty() || write.changes.iter().any(|change| covers(&change.key))
        };
        let places = self.with_dependencies(is_covered);
        self.syncs
            .push_back((call, places.iter().map(|place| self.unsynced[*place as usize].number).collect()));
        self.asked.push(call);
    }

    /// Makes changes durable at once, together with the writes that they depend on.
    #[cfg(any(test, feature = "wasm"))]
    pub(crate) fn write_through(&mut self, changes: Vec<Change>) {
        self.write(changes, true);
        let places = self.with_dependencies(|place, _| place + 1 == self.unsynced());
        self.persist(&places.iter().map(|place| self.unsynced[*place as usize].number).collect::<Vec<_>>());
    }

    /// Makes the writes with these numbers durable, unless they already are.
    fn persist(&mut self, numbers: &[u64]) {
        self.unsynced.retain(|write| {
            let is_covered = numbers.binary_search(&write.number).is_ok();
            for change in write.changes.iter().filter(|_| is_covered) {
                self.durable.apply(change);
                if let Some(archive) = &mut self.archive {
                    archive.add(self.now_ns, Revision::Write(change.clone()));
                }
            }
            !is_covered
        });
    }

    /// Completes a sync, which makes the writes that it covers durable.
    pub fn finish(&mut self, call: u64) {
        let Some(place) = self.syncs.iter().position(|(sync, _)| *sync == call) else { return };
        let (_, numbers) = self.syncs.remove(place).expect("it is there");
        self.persist(&numbers);
    }

    /// The number of writes that a crash could lose now.
    pub fn unsynced(&self) -> u32 {
        u32::try_from(self.unsynced.len()).unwrap_or(u32::MAX)
    }

    /// The time of each unsynced write.
    pub fn unsynced_ns(&self) -> Vec<u64> {
        self.unsynced.iter().map(|write| write.time_ns).collect()
    }

    /// Simulates a crash, which discards the unsynced writes except `kept`. Returns a summary of the loss.
    pub fn crash(&mut self, kept: &Kept) -> Loss {
        let mut loss = Loss::default();
        let mut kept = kept.clone();
        if self.orders_keys {
            kept.writes = self.with_dependencies(|place, _| kept.writes.binary_search(&place).is_ok());
        }
        for (place, write) in (0..).zip(&self.unsynced) {
            if kept.writes.binary_search(&place).is_err() && !write.changes.is_empty() {
                loss.add_write(write.changes.iter().map(|change| change.key.as_slice()));
            }
        }
        for (nth, place) in kept.writes.iter().enumerate() {
            let Some(write) = self.unsynced.get(*place as usize) else { continue };
            let is_last = nth + 1 == kept.writes.len();
            let share = kept.torn_after.filter(|_| is_last && !write.is_whole);
            for change in &write.changes {
                let whole = change.value.as_ref();
                loss.torn = whole.filter(|_| share.is_some()).map(|_| loss::name(&change.key)).or(loss.torn);
                let left =
                    |value: &Vec<u8>| value[..(value.len() as f64 * share.unwrap_or(1.0)) as usize].to_vec();
                let change = Change { key: change.key.clone(), value: whole.map(left) };
                self.durable.apply(&change);
                if let Some(archive) = &mut self.archive {
                    archive.add(self.now_ns, Revision::Write(change));
                }
            }
        }
        self.unsynced.clear();
        self.abandon_syncs();
        self.contents = self.durable.clone();
        loss
    }

    /// Forgets the syncs of a process that has ended. Its writes stay as they are, synced or not.
    pub(crate) fn abandon_syncs(&mut self) {
        self.syncs.clear();
        self.asked.clear();
    }

    /// Whether anything was ever written.
    pub fn is_used(&self) -> bool {
        self.writes > 0
    }

    /// Erases all data, including synced data.
    pub fn wipe(&mut self) {
        self.crash(&Kept::default());
        self.durable.clear();
        self.contents.clear();
        self.archive_replacement();
    }

    /// Keeps every durable state from now on.
    pub(crate) fn start_archive(&mut self) {
        self.archive = Some(Box::new(Archive::new(self.durable.clone())));
    }

    /// Returns to the state that was durable at an earlier time.
    pub(crate) fn restore(&mut self, time_ns: u64) {
        self.durable = self.archive.as_ref().expect("a run that restores disks archives them").at(time_ns);
        self.crash(&Kept::default());
        self.archive_replacement();
    }

    fn archive_replacement(&mut self) {
        if let Some(archive) = &mut self.archive {
            archive.add(self.now_ns, Revision::Replacement(self.durable.clone()));
        }
    }

    /// Makes one durable value unreadable. `place` is the index of its key, modulo the number of keys.
    /// Returns the key in printable form, or `None` if nothing is durable.
    pub fn spoil(&mut self, place: u64) -> Option<String> {
        let count = self.durable.keys().count() as u64;
        let key = self.durable.keys().nth(place.checked_rem(count)? as usize)?.to_vec();
        self.durable.spoil(&key);
        self.contents.spoil(&key);
        self.archive_replacement();
        Some(loss::name(&key))
    }
}

impl Disk for SimulatedDisk {
    fn contents(&mut self) -> &mut Contents {
        &mut self.contents
    }

    fn write(&mut self, changes: Vec<Change>, is_whole: bool) {
        self.unsynced.push_back(Write { changes, is_whole, time_ns: self.now_ns, number: self.writes });
        self.writes += 1;
    }

    fn sync(&mut self, call: u64) -> bool {
        self.sync_keys(call, |_| true);
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(disk: &mut SimulatedDisk, key: &str, value: &str, is_whole: bool) {
        let changes = vec![Change { key: key.into(), value: Some(value.into()) }];
        disk.contents().write(&changes).unwrap();
        disk.write(changes, is_whole);
    }

    fn shown(disk: &mut SimulatedDisk) -> Vec<(String, String)> {
        let text = |bytes| String::from_utf8(bytes).unwrap();
        let entries = disk.contents().scan(b"", None, 99).unwrap();
        entries.into_iter().map(|(key, value)| (text(key), text(value))).collect()
    }

    fn entries(expected: &[(&str, &str)]) -> Vec<(String, String)> {
        expected.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    /// Returns the contents after a crash at which `a` is synced, a sync of `b` is in flight, and `c` and `d`
    /// are unsynced.
    fn after(kept: &[u32], torn_after: Option<f64>) -> Vec<(String, String)> {
        let mut disk = SimulatedDisk::default();
        write(&mut disk, "a", "first", false);
        assert!(!disk.sync(1));
        write(&mut disk, "b", "second", false);
        disk.sync(2);
        disk.finish(1);
        write(&mut disk, "c", "third!", false);
        write(&mut disk, "d", "fourth", true);
        assert_eq!(disk.unsynced(), 3);
        disk.crash(&Kept { writes: kept.to_vec(), torn_after });
        shown(&mut disk)
    }

    #[test]
    fn a_crash_keeps_synced_writes_and_the_selected_unsynced_ones() {
        assert_eq!(after(&[], None), entries(&[("a", "first")]));
        assert_eq!(after(&[0], None), entries(&[("a", "first"), ("b", "second")]));
        assert_eq!(after(&[1], Some(0.5)), entries(&[("a", "first"), ("c", "thi")]));
        assert_eq!(after(&[1], Some(0.99)), entries(&[("a", "first"), ("c", "third")]));
        assert_eq!(after(&[0, 2], Some(0.5)), entries(&[("a", "first"), ("b", "second"), ("d", "fourth")]));
    }

    #[test]
    fn a_loss_lists_the_keys_of_lost_writes() {
        let taken = |kept: &[u32], torn_after, is_whole| {
            let mut disk = SimulatedDisk::default();
            for key in ["log/1", "term", "term", "log/2"] {
                write(&mut disk, key, "value", is_whole);
            }
            disk.crash(&Kept { writes: kept.to_vec(), torn_after }).to_string()
        };
        assert_eq!(taken(&[], None, false), "4 unsynced writes (log/1, term, log/2)");
        let torn = "one unsynced write (log/2), and the unsynced end of term";
        assert_eq!(taken(&[0, 1, 2], Some(0.5), false), torn);
        assert_eq!(taken(&[0, 1, 2, 3], Some(0.5), true), "", "what must be kept whole is not torn");
    }

    #[test]
    fn a_sync_of_some_keys_leaves_the_others_unsynced() {
        let mut disk = SimulatedDisk::with_ordered_keys(DiskLimits::default());
        write(&mut disk, "a", "1", true);
        write(&mut disk, "b", "2", true);
        disk.sync_keys(1, |key| key == b"b");
        write(&mut disk, "b", "3", true);
        disk.finish(1);
        disk.crash(&Kept::default());
        assert_eq!(shown(&mut disk), entries(&[("b", "2")]));
    }

    #[test]
    fn with_ordered_keys_a_write_survives_only_with_the_earlier_writes_to_its_keys() {
        let change =
            |key: &str, value: Option<&str>| Change { key: key.into(), value: value.map(Into::into) };
        let mut disk = SimulatedDisk::with_ordered_keys(DiskLimits::default());
        disk.write_through(vec![change("old", Some("file"))]);
        disk.write(vec![change("old", None), change("new", Some("file"))], true);
        disk.write(vec![change("other", Some("file"))], true);
        disk.write(vec![change("new", None)], true);
        assert_eq!(disk.crash(&Kept { writes: vec![2], torn_after: None }).keys, ["other"]);
        assert_eq!(shown(&mut disk), []);
    }

    #[test]
    fn a_sync_that_finishes_out_of_order_covers_all_earlier_writes() {
        let mut disk = SimulatedDisk::default();
        write(&mut disk, "a", "1", false);
        disk.sync(1);
        write(&mut disk, "b", "2", false);
        disk.sync(2);
        disk.finish(2);
        disk.finish(1);
        disk.crash(&Kept::default());
        assert_eq!(shown(&mut disk), entries(&[("a", "1"), ("b", "2")]));
    }

    #[test]
    fn a_sync_id_can_be_reused_after_a_crash() {
        let mut disk = SimulatedDisk::default();
        write(&mut disk, "a", "1", false);
        disk.sync(1);
        disk.sync(2);
        disk.finish(1);
        assert_eq!(disk.unsynced(), 0);
        disk.crash(&Kept::default());
        write(&mut disk, "b", "2", false);
        disk.sync(2);
        disk.finish(2);
        disk.crash(&Kept::default());
        assert_eq!(shown(&mut disk), entries(&[("a", "1"), ("b", "2")]));
    }

    #[test]
    fn a_restored_disk_has_what_was_durable_at_that_time() {
        let mut disk = SimulatedDisk::default();
        write(&mut disk, "a", "1", true);
        disk.sync(1);
        disk.finish(1);
        disk.now_ns = 10;
        disk.start_archive();
        write(&mut disk, "a", "2", true);
        disk.sync(2);
        disk.now_ns = 20;
        disk.finish(2);
        write(&mut disk, "b", "3", true);
        disk.now_ns = 30;
        disk.crash(&Kept { writes: vec![0], torn_after: None });
        disk.now_ns = 40;
        disk.wipe();
        let mut restored = |time_ns| {
            disk.now_ns += 10;
            write(&mut disk, "unsynced", "4", true);
            disk.restore(time_ns);
            shown(&mut disk)
        };
        assert_eq!(restored(20), entries(&[("a", "2")]));
        assert_eq!(restored(19), entries(&[("a", "1")]), "the sync had not finished");
        assert_eq!(restored(0), entries(&[("a", "1")]), "no copy is older than the archive");
        assert_eq!(restored(35), entries(&[("a", "2"), ("b", "3")]));
        assert_eq!(restored(45), []);
        assert_eq!(restored(55), entries(&[("a", "2")]), "a copy of a restored disk");
    }

    #[test]
    fn a_wiped_disk_is_empty_and_a_spoilt_one_lacks_a_value() {
        let mut disk = SimulatedDisk::default();
        assert_eq!(disk.spoil(3), None);
        write(&mut disk, "a", "1", false);
        write(&mut disk, "b", "2", false);
        disk.sync(1);
        disk.finish(1);
        assert_eq!(disk.spoil(3), Some("b".to_owned()));
        assert!(disk.contents().read(b"b").is_err());
        disk.crash(&Kept::default());
        assert!(disk.contents().read(b"b").is_err(), "it lasts");
        disk.wipe();
        assert_eq!(shown(&mut disk), []);
    }
}
