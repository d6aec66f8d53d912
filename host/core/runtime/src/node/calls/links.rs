//! Tracks which destinations answer, so that a swap waits only for the replies that are likely to come.

use rustc_hash::FxHashSet;

use super::{CallKind, Calls, OpenCall, UNSENT_NS, is_service};

/// A reply counts as lost after this time, or after two round trips if that is longer.
const LOST_AFTER_NS: u64 = 1_000_000_000;

/// How long a destination counts as lossy after a timeout, or as unreachable after the last call to it.
const RETENTION_NS: u64 = 5_000_000_000;

/// A call with a longer timeout than this effectively has none. Go's `RPC`, for example, sets such a timeout
/// only to bound memory.
const NO_DEADLINE_NS: u64 = 120_000_000_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Link {
    /// The time of the first call since the last reply.
    silent_since_ns: Option<u64>,
    called_ns: u64,
    lossy_until_ns: u64,
    round_trip_ns: u64,
}

impl Link {
    pub fn note_call(&mut self, now_ns: u64) {
        if self.silent_since_ns.is_none() || now_ns.saturating_sub(self.called_ns) > RETENTION_NS {
            self.silent_since_ns = Some(now_ns);
        }
        self.called_ns = now_ns;
    }

    pub fn note_reply(&mut self, opened_ns: u64, now_ns: u64) {
        (self.silent_since_ns, self.round_trip_ns) = (None, now_ns.saturating_sub(opened_ns));
    }

    pub fn note_timeout(&mut self, now_ns: u64) {
        self.lossy_until_ns = now_ns.saturating_add(RETENTION_NS);
    }

    fn is_overdue(&self, opened_ns: u64, now_ns: u64) -> bool {
        now_ns.saturating_sub(opened_ns) >= LOST_AFTER_NS.max(2 * self.round_trip_ns)
    }

    fn is_unreachable(&self, now_ns: u64) -> bool {
        self.silent_since_ns.is_some_and(|since_ns| self.is_overdue(since_ns, now_ns))
            && now_ns.saturating_sub(self.called_ns) <= RETENTION_NS
    }
}

impl Calls {
    pub fn is_unreachable(&self, dest: &str, now_ns: u64) -> bool {
        self.names.known(dest).is_some_and(|dest| self.links[dest as usize].is_unreachable(now_ns))
    }

    pub fn has_unreachable(&self, now_ns: u64) -> bool {
        self.links.iter().any(|link| link.is_unreachable(now_ns))
    }

    /// The longest of the destinations' last round trips.
    pub fn round_trip_ns(&self) -> u64 {
        self.links.iter().map(|link| link.round_trip_ns).max().unwrap_or(0)
    }

    /// Returns the ID and the opening time of the oldest call that a swap must wait for. A write or a sync is
    /// always awaited, because the next version might repeat it. With `skips_lossy`, other calls are ignored
    /// if their destination has lost a call recently, because the plugin must tolerate such losses anyway.
    pub fn oldest_awaited(&self, now_ns: u64, skips_lossy: bool) -> Option<(u64, u64)> {
        let is_lossy = |open: &&OpenCall| {
            self.is_lost(open, now_ns)
                || self.links.get(open.dest as usize).is_some_and(|link| now_ns < link.lossy_until_ns)
        };
        let lossy: FxHashSet<u16> =
            self.calls.values().take_while(|_| skips_lossy).filter(is_lossy).map(|open| open.dest).collect();
        let is_awaited = |open: &OpenCall| {
            open.opened_ns() != UNSENT_NS
                && (self.is_write(open) || !self.is_lost(open, now_ns) && !lossy.contains(&open.dest))
        };
        self.calls
            .iter()
            .filter(|(_, open)| is_awaited(open))
            .map(|(call, open)| (*call, open.opened_ns()))
            .min()
    }

    /// Returns the opening time and the hash of each call that a swap must wait for, unless one is a write or
    /// a sync.
    pub fn awaited_without_writes(&self, now_ns: u64) -> Option<Vec<(u64, u64)>> {
        let sent = self.calls.values().filter(|open| open.opened_ns() != UNSENT_NS);
        let awaited = sent.filter(|open| self.is_write(open) || !self.is_lost(open, now_ns));
        awaited.map(|open| (!self.is_write(open)).then(|| (open.opened_ns(), open.digest))).collect()
    }

    /// The destination of each open call that has left the node.
    pub fn awaited_destinations(&self) -> impl Iterator<Item = &str> {
        let sent = self.calls.values().filter(|open| open.opened_ns() != UNSENT_NS);
        sent.map(|open| self.destination(open.identity()))
    }

    /// Suspends the timeout of a call that has been taken back out of the outbox. Returns that timeout.
    pub fn mark_unsent(&mut self, call: u64) -> u32 {
        let open = self.calls[&call].clone();
        if let Some(link) = self.links.get_mut(open.dest as usize) {
            link.silent_since_ns.take_if(|since_ns| *since_ns == open.opened_ns());
        }
        self.reschedule(call, UNSENT_NS, 0);
        open.timeout_ms
    }

    /// Times out the calls whose replies are presumed lost, if they would otherwise stay open for minutes.
    pub fn expire_lost(&mut self, now_ns: u64) {
        for (call, _) in self.open_calls() {
            let open = &self.calls[&call];
            if !self.is_write(open)
                && self.is_lost(open, now_ns)
                && open.deadline_ns.saturating_sub(open.opened_ns()) > NO_DEADLINE_NS
            {
                self.reschedule(call, open.opened_ns().min(now_ns), 0);
            }
        }
    }

    fn is_lost(&self, open: &OpenCall, now_ns: u64) -> bool {
        self.links
            .get(open.dest as usize)
            .is_some_and(|link| link.is_overdue(open.opened_ns(), now_ns) || link.is_unreachable(now_ns))
    }

    fn is_write(&self, open: &OpenCall) -> bool {
        match open.kind {
            CallKind::KvWrite | CallKind::KvCas | CallKind::Outside | CallKind::Sync => true,
            CallKind::Message => is_service(self.destination(open.identity())),
            CallKind::KvRead | CallKind::Timestamp => false,
        }
    }
}
