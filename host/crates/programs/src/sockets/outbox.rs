//! The segments that a machine has yet to send. The simulator reports each lost segment to its sender, so connections need no
//! acknowledgements: a loss stalls its connection until a timer sends the segment again.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use glomers_traffic::segment::{Kind, Segment};

use super::boundaries::Boundaries;
use super::connection::Flow;

/// The most bytes in one segment, as with segmentation offload.
const SEGMENT_BYTES: usize = 64 << 10;

/// The wait after a loss begins at Linux's minimum and doubles. Linux lets it reach two minutes, which would only make runs longer.
const FIRST_WAIT_NS: u64 = 200_000_000;
const LONGEST_WAIT_NS: u64 = 1_600_000_000;

/// After a wait, one segment goes first. The others follow this much later, unless it is lost at once.
const PROBE_NS: u64 = 1_000;

/// The payload of the reset after a timeout. It shows the reason in a trace, and marks the reset as one that is sent only once.
const TIMED_OUT: &[u8] = b"timed out";

/// A connection that has lost a segment.
#[derive(Debug)]
struct Stall {
    segments: VecDeque<Segment>,
    due_ns: u64,
    wait_ns: u64,
    has_probed: bool,
}

#[derive(Debug, Default)]
pub(super) struct Outbox {
    ready: Vec<(Flow, Segment)>,
    stalls: BTreeMap<Flow, Stall>,
    /// The connections whose segments must arrive. That includes a closed one, until its peer has closed too.
    live: BTreeSet<Flow>,
    pub boundaries: Boundaries,
}

impl Outbox {
    /// Starts a connection with a `Connect` or an `Accept`.
    pub fn open(&mut self, flow: Flow, kind: Kind) {
        self.live.insert(flow);
        self.send(flow, kind, 0, &[]);
    }

    pub fn send(&mut self, flow: Flow, kind: Kind, offset: u64, bytes: &[u8]) {
        let segment = flow.segment(kind, offset, bytes);
        match self.stalls.get_mut(&flow) {
            Some(stall) => stall.segments.push_back(segment),
            None => self.ready.push((flow, segment)),
        }
    }

    /// Writes that leave together share a segment, unless they are cut.
    pub fn send_data(&mut self, flow: Flow, mut offset: u64, bytes: &[u8]) {
        for part in bytes.chunks(SEGMENT_BYTES) {
            let (head, tail) = part.split_at(self.cut(flow, offset, part).unwrap_or(part.len()));
            match self.joinable(flow, offset, part.len()) {
                Some(last) => last.bytes.extend_from_slice(head),
                None => self.send(flow, Kind::Data, offset, head),
            }
            if !tail.is_empty() {
                self.send(flow, Kind::Data, offset + head.len() as u64, tail);
            }
            offset += part.len() as u64;
        }
    }

    /// The last segment of a connection, if this many bytes at this offset can be appended to it.
    fn joinable(&mut self, flow: Flow, offset: u64, length: usize) -> Option<&mut Segment> {
        let last = match self.stalls.get_mut(&flow) {
            Some(stall) => stall.segments.back_mut(),
            None => self.ready.iter_mut().rfind(|(other, _)| *other == flow).map(|(_, last)| last),
        };
        last.filter(|last| {
            last.kind == Kind::Data
                && last.offset + last.bytes.len() as u64 == offset
                && last.bytes.len() + length <= SEGMENT_BYTES
        })
    }

    /// Where a new segment begins within a write. Many small writes become at most two segments, unless they fill packets.
    fn cut(&mut self, flow: Flow, offset: u64, bytes: &[u8]) -> Option<usize> {
        let queued = self.joinable(flow, offset, bytes.len()).map_or(0, |last| last.bytes.len());
        let is_data = |(other, segment): &&(Flow, Segment)| *other == flow && segment.kind == Kind::Data;
        let may_leave =
            queued > 0 && !self.stalls.contains_key(&flow) && self.ready.iter().filter(is_data).count() == 1;
        self.boundaries.cut(&flow, queued, may_leave, bytes)
    }

    /// Sends a keepalive probe, which is data without bytes.
    pub fn probe(&mut self, flow: Flow) {
        self.ready.push((flow, flow.segment(Kind::Data, 0, &[])));
    }

    /// Gives a connection up after a timeout.
    pub fn time_out(&mut self, flow: Flow) {
        self.forget(flow);
        self.send(flow, Kind::Reset, 0, TIMED_OUT);
    }

    /// Whether the machine still answers for a connection, which it may have closed.
    pub fn is_live(&self, flow: Flow) -> bool {
        self.live.contains(&flow)
    }

    /// The offset of the first lost segment of a connection that TCP would want acknowledged.
    pub fn first_lost(&self, flow: Flow) -> Option<u64> {
        let lost = self.stalls.get(&flow)?.segments.iter().find(|segment| segment.kind != Kind::Window)?;
        Some(lost.offset)
    }

    /// Gives up the segments of a connection that were lost, or will be.
    pub fn forget(&mut self, flow: Flow) {
        if self.live.remove(&flow) {
            self.stalls.remove(&flow);
        }
    }

    /// Gives a connection up, and tells its peer.
    pub fn reset(&mut self, flow: Flow) {
        self.forget(flow);
        if !self.stalls.contains_key(&flow) {
            self.send(flow, Kind::Reset, 0, &[]);
        }
    }

    /// Loses everything, as a power failure does. Returns the connections that their peers may still hold.
    pub fn clear(&mut self) -> BTreeSet<Flow> {
        let Outbox { stalls, mut live, .. } = std::mem::take(self);
        live.extend(stalls.into_keys());
        live
    }

    pub fn resend(&mut self, flow: Flow, segment: Segment, now_ns: u64) {
        let is_answer = matches!(segment.kind, Kind::Reset | Kind::Refuse) && segment.bytes != TIMED_OUT;
        if !self.live.contains(&flow) && !is_answer {
            return;
        }
        let (due_ns, wait_ns) = (now_ns + FIRST_WAIT_NS, FIRST_WAIT_NS);
        let new = Stall { segments: VecDeque::new(), due_ns, wait_ns, has_probed: false };
        let stall = self.stalls.entry(flow).or_insert(new);
        if std::mem::take(&mut stall.has_probed) {
            stall.wait_ns = LONGEST_WAIT_NS.min(2 * stall.wait_ns);
            stall.due_ns = now_ns + stall.wait_ns;
            stall.segments.push_front(segment);
        } else {
            stall.segments.push_back(segment);
        }
    }

    pub fn next_due_ns(&self) -> Option<u64> {
        self.stalls.values().map(|stall| stall.due_ns).min()
    }

    /// Ends the waits that are over.
    pub fn advance(&mut self, now_ns: u64) {
        let ready = &mut self.ready;
        self.stalls.retain(|flow, stall| {
            if stall.due_ns > now_ns {
                return true;
            }
            let is_over = std::mem::replace(&mut stall.has_probed, true);
            let count = if is_over { stall.segments.len() } else { 1 };
            ready.extend(stall.segments.drain(..count).map(|segment| (*flow, segment)));
            stall.due_ns = now_ns + PROBE_NS;
            !is_over
        });
    }

    /// Takes the segments that can leave, of the flows that are selected.
    pub fn take(&mut self, is_selected: impl Fn(&Flow) -> bool) -> Vec<(Flow, Segment)> {
        self.ready.extract_if(.., |(flow, _)| is_selected(flow)).collect()
    }
}
