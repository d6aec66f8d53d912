//! Decides whether a service may use its bucket. The bucket must be the one that this node has used, with all
//! of its log, the same `--nodes`, safe settings, and only formats that the plugin reads.
//!
//! A check runs before the first call on each connection, when a reply looks wrong, and regularly.

use std::sync::atomic::Ordering::SeqCst;
use std::sync::{MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde_json::Value;

use super::bucket::{Bucket, Failure, ID};
use super::position::{LOST, Position};
use super::{MAX_BACKOFF, Service, setup};

/// The key of the `--nodes` list with which the bucket is used.
const NODES: &str = "_nodes";

/// The time between two regular checks, and between two attempts to reach a bucket that does not respond.
const INTERVAL: Duration = Duration::from_secs(1);

/// The results of a service's earlier checks.
#[derive(Default)]
pub(super) struct Checks {
    /// Until when a caller may take the last outcome, and that outcome.
    last: Option<(Instant, Result<(), Failure>)>,
    has_passed: bool,
    has_failed: bool,
    /// The warnings about the bucket's configuration that have been logged.
    warnings: Vec<String>,
}

impl Service {
    pub(super) fn position(&self) -> MutexGuard<'_, Position> {
        self.position.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_used(&self) -> bool {
        let position = self.position();
        position.id != 0 || position.seen != 0
    }

    fn refusal(&self) -> Option<String> {
        self.owner.health.lock().refused_buckets.get(&self.name).cloned()
    }

    fn connection(&self) -> u64 {
        self.jetstream.client.statistics().connects.load(SeqCst)
    }

    /// Keeps the node's status true while no calls arrive.
    pub(super) async fn watch(&self) {
        loop {
            if self.is_used() || self.refusal().is_some() {
                let _ = self.check().await;
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Returns the bucket if the service may use it.
    pub(super) async fn bucket(&self) -> Result<&Bucket, Failure> {
        if self.checked_on.load(SeqCst) != self.connection() || self.position().id == LOST {
            self.check().await?;
        }
        self.bucket.get().ok_or(Failure::Absent)
    }

    /// Checks the bucket, and updates the node's health. Concurrent callers share one outcome.
    pub(super) async fn check(&self) -> Result<(), Failure> {
        let asked = Instant::now();
        let mut checks = self.checks.lock().await;
        if let Some((_, outcome)) =
            checks.last.as_ref().filter(|it| it.0 > asked && self.position().id != LOST)
        {
            return outcome.clone();
        }
        let (connection, mut found) = (self.connection(), self.examine(&mut checks).await);
        // A new bucket has no leader yet, and other nodes may be writing its ID.
        while matches!(found, Err(Failure::Absent | Failure::Conflict)) && asked.elapsed() < INTERVAL {
            tokio::time::sleep(MAX_BACKOFF).await;
            found = self.examine(&mut checks).await;
        }
        let is_undecided = !matches!(found, Ok(()) | Err(Failure::Refused(_)));
        let outcome = match (found, self.refusal()) {
            (Ok(()), _) => {
                self.owner.health.lock().refused_buckets.remove(&self.name);
                Ok(())
            }
            (Err(Failure::Refused(text)), _) | (_, Some(text)) => Err(self.refuse(text)),
            // `lww-kv` serves reads without a leader, and a single failure is normal during an election.
            (Err(failure), None) if checks.has_passed => {
                if checks.has_failed {
                    self.warn(&failure.describe().1);
                }
                Ok(())
            }
            (Err(failure), None) => Err(Failure::Refused(failure.describe().1)),
        };
        (checks.has_passed, checks.has_failed) = (checks.has_passed || outcome.is_ok(), is_undecided);
        self.checked_on.store(if outcome.is_ok() { connection } else { u64::MAX }, SeqCst);
        let pause = if is_undecided && outcome.is_ok() { INTERVAL } else { Duration::ZERO };
        checks.last = Some((Instant::now() + pause, outcome.clone()));
        outcome
    }

    /// Fails with [`Failure::Refused`] if the bucket must not be used. Any other failure decides nothing.
    async fn examine(&self, checks: &mut Checks) -> Result<(), Failure> {
        let (known, seen) = {
            let it = self.position();
            (it.id, it.seen)
        };
        if known == LOST {
            return Err(Failure::Refused(self.loss("has gone backwards")));
        }
        let (info, name) = (self.find(checks).await?, &self.bucket_name);
        let open = || Bucket::open(&self.jetstream, name.clone());
        let bucket = self.bucket.get_or_try_init(open).await.map_err(Failure::Unknown)?;
        // An earlier release may have filled the bucket, which then stays readable without these two keys.
        let unless_full =
            |stored| if let Err(Failure::Full(_)) = stored { Ok(String::new()) } else { stored };
        let new = getrandom::u64().expect("the operating system has random numbers") % (LOST - 1) + 1;
        let id = unless_full(bucket.get_or_insert(ID, &new.to_string()).await)?.parse().unwrap_or(0);
        // With `max_age`, the ID expires like any other key.
        if known != 0 && id != known && setup::limit(&info["config"], "max_age").is_none() {
            return Err(Failure::Refused(self.loss("was replaced, purged or restored")));
        }
        let unwritten = |error| format!("cannot record the bucket {name} in --data: {error}");
        self.position().set_id(id, self.file.as_ref()).map_err(|error| Failure::Refused(unwritten(error)))?;
        // The first mark covers all that this node saw before a restart. A short log may be a deposed leader's,
        // so only a mark can confirm it.
        if !checks.has_passed || info["state"]["last_seq"].as_u64() < Some(seen) {
            self.end(bucket).await?;
        }
        if self.has_values() {
            self.check_formats(bucket, checks.has_passed).await?;
        }
        let Some(list) = self.owner.list.as_ref().filter(|_| !checks.has_passed) else { return Ok(()) };
        let stored = unless_full(bucket.get_or_insert(NODES, &list.current).await)?;
        list.check(&stored, &format!("the bucket {name}")).map_err(Failure::Refused)?;
        if !stored.is_empty() && stored != list.current {
            bucket.write(NODES, &list.current, None).await?;
        }
        Ok(())
    }

    /// Returns the bucket's configuration and state. It creates only a bucket that this node has never used.
    async fn find(&self, checks: &mut Checks) -> Result<Value, Failure> {
        let (jetstream, name, mut warnings) = (&self.jetstream, &self.bucket_name, Vec::new());
        let mut info = setup::look_up(jetstream, name).await;
        if info.is_err() && !self.is_used() {
            info = match setup::create(jetstream, name).await {
                Ok(notes) => {
                    warnings = notes;
                    setup::look_up(jetstream, name).await
                }
                Err(error) => Err(error),
            };
        }
        let info = info.map_err(|error| match error.err_code {
            setup::STREAM_NOT_FOUND if self.is_used() => Failure::Refused(self.loss("no longer exists")),
            setup::STREAM_NOT_FOUND => Failure::Absent,
            _ => Failure::Unknown(format!("cannot open the bucket {name}: {}", error.description)),
        })?;
        warnings.extend(setup::adopt(jetstream, name, &info["config"]).await.map_err(Failure::Refused)?);
        warnings.retain(|warning| !checks.warnings.contains(warning));
        warnings.iter().for_each(|warning| drop(self.warn.try_send(warning.clone())));
        checks.warnings.extend(warnings);
        Ok(info)
    }

    /// Records that the log has become shorter. New entries would soon hide that from the other nodes, so this
    /// also takes the bucket's ID away.
    pub(super) async fn lose(&self, bucket: &Bucket) -> Failure {
        let _ = self.position().set_id(LOST, self.file.as_ref());
        let failure = self.refuse(self.loss("has gone backwards"));
        if self.name == "lin-tso" {
            // Skip to the current time, so that no timestamp repeats once the loss is accepted.
            let next = setup::now_us().max(self.position().seen + 1);
            let _ = bucket.skip_to(next).await;
        } else {
            let _ = bucket.write(ID, "", None).await;
        }
        failure
    }

    fn loss(&self, what: &str) -> String {
        let delete =
            self.file.as_ref().map(|file| format!("delete {} and ", file.display())).unwrap_or_default();
        format!(
            "the bucket {} {what}, so acknowledged writes are lost; to accept the loss, {delete}restart this node",
            self.bucket_name
        )
    }

    pub(super) fn refuse(&self, text: String) -> Failure {
        if self.owner.health.lock().refused_buckets.insert(self.name.clone(), text.clone()).as_ref()
            != Some(&text)
        {
            let _ = self.warn.try_send(format!("refusing calls to {}: {text}", self.name));
        }
        Failure::Refused(text)
    }
}
