//! Keeps a plugin away from a bucket whose formats it does not read.
//!
//! A bucket lists the formats in which plugins have written to it. A node adds a format to that list before its
//! first write in that format, and each read returns the list with the value. So no plugin gets a value that it
//! would misread, even if it has escaped the [admission](crate::admission), for example during a partition.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::future::join_all;
use glomers_protocol::Body;
use glomers_runtime::node::DiskFormat;
use serde_json::Value;

use super::bucket::{Bucket, Entry, FORMATS, Failure, read_from_leader};
use super::{MAX_BACKOFF, Service, Services, setup};

/// The number of the host's own keys in a bucket that has no list of formats: `_id`, `_nodes` and `_mark`.
const OWN_KEYS: u64 = 3;

/// The format of the version that the node runs. The event loop sets it, and the services read it.
#[derive(Clone)]
pub(crate) struct RunningFormat(Arc<Mutex<DiskFormat>>);

impl Default for RunningFormat {
    fn default() -> RunningFormat {
        RunningFormat(Arc::new(Mutex::new(DiskFormat::FIRST)))
    }
}

impl RunningFormat {
    fn lock(&self) -> MutexGuard<'_, DiskFormat> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What a node knows of one bucket's formats.
#[derive(Default)]
pub(super) struct Formats {
    /// The newest list that the node has seen.
    listed: BTreeSet<u32>,
    /// The sequence number of that list, or 0 if it has seen none.
    number: u64,
    /// The formats of the node's own writes that are not listed yet.
    unlisted: BTreeSet<u32>,
    /// Whether the bucket had values, but no list, when the node last looked.
    has_older_values: bool,
}

/// The formats of a bucket that exists.
pub(crate) struct Contents {
    pub bucket: String,
    pub listed: BTreeSet<u32>,
    /// Without a list, the formats that the values from an earlier release are assumed to have.
    pub assumed: BTreeSet<u32>,
}

impl Services {
    fn stores(&self) -> impl Iterator<Item = &Service> {
        self.all.iter().filter(|service| service.has_values())
    }

    pub fn running_format(&self) -> DiskFormat {
        self.all[0].owner.format.lock().clone()
    }

    /// If the version reads a bucket that its predecessor did not, the node is healthy again at once, so that an
    /// upgrade does not blame it for the refusal.
    pub fn set_running_format(&self, format: DiskFormat) {
        let refused: Vec<_> = self.stores().filter(|service| service.unread_format().is_some()).collect();
        *self.all[0].owner.format.lock() = format;
        for service in refused.into_iter().filter(|service| service.unread_format().is_none()) {
            self.health.lock().refused_buckets.remove(&service.name);
        }
    }

    /// The formats that the buckets hold as far as this node knows, including those of its writes in flight.
    pub fn known_formats(&self) -> BTreeSet<u32> {
        let mut all = BTreeSet::new();
        for formats in self.stores().map(Service::formats) {
            all.extend(formats.listed.iter().chain(&formats.unlisted));
        }
        all
    }

    /// Whether this node knows that a plugin has written to a key-value service.
    pub fn hold_data(&self) -> bool {
        !self.known_formats().is_empty() || self.stores().any(|service| service.formats().has_older_values)
    }

    /// Whether this node has used a key-value service, or knows that another node has.
    pub fn are_used(&self) -> bool {
        self.hold_data() || self.stores().any(Service::is_used)
    }

    /// Reads the formats of each key-value bucket that exists, and creates none. An error says why a bucket could
    /// not be read.
    pub async fn survey(&self) -> Vec<Result<Contents, String>> {
        join_all(self.stores().map(Service::survey)).await.into_iter().filter_map(Result::transpose).collect()
    }
}

impl Service {
    /// Whether plugins store values in this service.
    pub(super) fn has_values(&self) -> bool {
        self.name != "lin-tso"
    }

    fn formats(&self) -> MutexGuard<'_, Formats> {
        self.formats.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes that the list needs these formats before any further write, if the call is a write.
    pub(super) fn note_call(&self, body: &str, formats: &[u32]) {
        let Formats { listed, unlisted, .. } = &mut *self.formats();
        let is_write = || Body::scan(body).is_ok_and(|call| call.is("write") || call.is("cas"));
        if formats.iter().any(|it| !listed.contains(it)) && self.has_values() && is_write() {
            unlisted.extend(formats.iter().filter(|it| !listed.contains(it)));
        }
    }

    /// Takes over a list that a read has returned, unless the node has seen a newer one.
    pub(super) fn observe_formats(&self, entry: Option<&Entry>) -> Result<(), Failure> {
        let mut formats = self.formats();
        let Some(Entry { number, value: Some(text) }) = entry.filter(|it| it.number > formats.number) else {
            return Ok(());
        };
        let listed: BTreeSet<u32> = serde_json::from_str(text).map_err(|_| {
            let bucket = &self.bucket_name;
            Failure::Refused(format!(
                "the key {FORMATS} of the bucket {bucket} must be a list of formats, such as [1]"
            ))
        })?;
        *formats = Formats {
            unlisted: &formats.unlisted - &listed,
            listed,
            number: *number,
            has_older_values: false,
        };
        Ok(())
    }

    fn unread_format(&self) -> Option<u32> {
        let (formats, running) = (self.formats(), self.owner.format.lock());
        formats.listed.iter().copied().rfind(|it| !running.reads(*it))
    }

    /// Fails, and marks the node as unhealthy, unless the running version reads each listed format.
    pub(super) fn ensure_readable(&self) -> Result<(), Failure> {
        let Some(format) = self.unread_format() else { return Ok(()) };
        Err(self.refuse(format!(
            "the plugin does not read format {format} of the bucket {}; upgrade this node to a version that does",
            self.bucket_name
        )))
    }

    /// Reads the list from the leader. If there is none, returns the sequence number that its first write must
    /// expect.
    async fn read_formats(&self) -> Result<Option<u64>, Failure> {
        let view =
            read_from_leader(&self.jetstream, &self.bucket_name, FORMATS).await.ok_or(Failure::Absent)?;
        self.observe_formats(view.entry.as_ref())?;
        Ok(view.entry.map_or(Some(0), |entry| entry.value.is_none().then_some(entry.number)))
    }

    async fn write_formats(
        &self,
        bucket: &Bucket,
        list: &BTreeSet<u32>,
        expected: u64,
    ) -> Result<(), Failure> {
        let text = serde_json::to_string(list).expect("it is JSON");
        let number = self.append(bucket, bucket.write(FORMATS, &text, Some(expected))).await?;
        self.observe_formats(Some(&Entry { number, value: Some(text) }))
    }

    /// Forgets the list of a bucket that has been replaced before this node used it.
    fn forget_formats(&self) {
        let mut formats = self.formats();
        *formats = Formats { unlisted: std::mem::take(&mut formats.unlisted), ..Formats::default() };
    }

    /// The regular check of the list. `is_in_use` means that an earlier check of this bucket has passed.
    pub(super) async fn check_formats(&self, bucket: &Bucket, is_in_use: bool) -> Result<(), Failure> {
        let listed = self.formats().listed.clone();
        match self.read_formats().await? {
            Some(_) if listed.is_empty() => {}
            // With `max_age`, the list expires before the values that were written after it.
            Some(expected) if is_in_use => self.write_formats(bucket, &listed, expected).await?,
            Some(_) => self.forget_formats(),
            None => {}
        }
        self.ensure_readable()
    }

    /// Makes the list include the formats of this node's writes. Call it before each write.
    pub(super) async fn record_formats(&self, bucket: &Bucket) -> Result<(), Failure> {
        let is_complete = || self.formats().unlisted.is_empty();
        while !is_complete() {
            let _recording = self.recording.lock().await;
            if is_complete() {
                break;
            }
            match self.extend_list(bucket).await {
                Err(Failure::Conflict) => tokio::time::sleep(MAX_BACKOFF).await,
                // An earlier release may have filled the bucket. Values in the first format need no list.
                Err(Failure::Full(_)) if self.known_formats_are_first() => break,
                other => other?,
            }
        }
        self.ensure_readable()
    }

    fn known_formats_are_first(&self) -> bool {
        let formats = self.formats();
        formats.listed.iter().chain(&formats.unlisted).all(|it| *it == DiskFormat::FIRST.writes)
    }

    async fn extend_list(&self, bucket: &Bucket) -> Result<(), Failure> {
        let vacancy = self.read_formats().await?;
        self.ensure_readable()?;
        let (mut list, number) = match &*self.formats() {
            Formats { unlisted, .. } if unlisted.is_empty() => return Ok(()),
            Formats { listed, unlisted, number, .. } => (listed | unlisted, *number),
        };
        if vacancy.is_some() {
            let info =
                setup::look_up(&self.jetstream, &self.bucket_name).await.map_err(|_| Failure::Absent)?;
            list.extend(self.assumed_formats(&info));
        }
        self.write_formats(bucket, &list, vacancy.unwrap_or(number)).await
    }

    /// The formats of a bucket without a list. Earlier releases kept none, so its values may have any format that
    /// the running version reads, up to the one that it writes.
    fn assumed_formats(&self, info: &Value) -> BTreeSet<u32> {
        let has_values = info["state"]["num_subjects"].as_u64() > Some(OWN_KEYS);
        let running = self.owner.format.lock();
        running.readable().filter(|it| has_values && *it <= running.writes).collect()
    }

    async fn survey(&self) -> Result<Option<Contents>, String> {
        let bucket = self.bucket_name.clone();
        let unread = |reason| format!("the bucket {bucket} cannot be read: {reason}");
        let info = match setup::look_up(&self.jetstream, &bucket).await {
            Err(error) if error.err_code == setup::STREAM_NOT_FOUND => None,
            info => Some(info.map_err(|error| unread(error.description))?),
        };
        let has_list =
            info.is_some() && self.read_formats().await.map_err(|it| unread(it.describe().1))?.is_none();
        if !has_list && !self.is_used() {
            self.forget_formats();
        }
        let Some(info) = info else { return Ok(None) };
        let assumed = if has_list { BTreeSet::new() } else { self.assumed_formats(&info) };
        let mut formats = self.formats();
        formats.has_older_values = !assumed.is_empty();
        Ok(Some(Contents { bucket, listed: formats.listed.clone(), assumed }))
    }
}
