//! The requests that this node has received and not yet replied to.

use std::collections::{BTreeMap, VecDeque};

use glomers_protocol::{MsgId, is_client};
use smol_str::SmolStr;

/// The sender of a request, and the `msg_id` that the reply must refer to.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub src: SmolStr,
    pub msg_id: MsgId,
    /// The arrival time, on the driver's clock.
    pub arrived_ns: u64,
}

impl Request {
    /// Whether the request is from a client and arrived no later than `until_ns`. Only such requests expire.
    pub fn is_from_client_until(&self, until_ns: u64) -> bool {
        self.arrived_ns <= until_ns && is_client(&self.src)
    }
}

/// The capacity of [`Requests::recent`]. It is large enough for a whole batch of messages.
const RECENT: usize = 32;

/// Pending requests by ID. IDs and arrival times only increase, so the newest request is the last. Most
/// requests get their reply while they are in `recent`, and never reach a tree. Only client requests expire,
/// so they have their own tree, where the oldest is quick to find.
#[derive(Clone, Debug, Default)]
pub(super) struct Requests {
    recent: VecDeque<(u64, Request)>,
    of_clients: BTreeMap<u64, Request>,
    of_nodes: BTreeMap<u64, Request>,
}

impl Requests {
    pub fn len(&self) -> usize {
        self.of_clients.len() + self.of_nodes.len() + self.recent.len()
    }

    /// Adds a request, whose ID must be higher than all earlier ones.
    pub fn push(&mut self, number: u64, request: Request) {
        if self.recent.len() >= RECENT
            && let Some((number, request)) = self.recent.pop_front()
        {
            self.put_back(number, request);
        }
        self.recent.push_back((number, request));
    }

    /// Reinserts a removed request at the position of its ID.
    pub fn put_back(&mut self, number: u64, request: Request) {
        if self.recent.front().is_some_and(|(first, _)| *first < number) {
            let place = self.recent.partition_point(|(other, _)| *other < number);
            return self.recent.insert(place, (number, request));
        }
        let older = if is_client(&request.src) { &mut self.of_clients } else { &mut self.of_nodes };
        older.insert(number, request);
    }

    pub fn numbers(&self) -> impl Iterator<Item = u64> {
        self.of_clients
            .keys()
            .chain(self.of_nodes.keys())
            .chain(self.recent.iter().map(|(number, _)| number))
            .copied()
    }

    pub fn get(&self, number: u64) -> Option<&Request> {
        let recent = self.recent.iter().find(|(other, _)| *other == number).map(|(_, request)| request);
        recent.or_else(|| self.of_clients.get(&number)).or_else(|| self.of_nodes.get(&number))
    }

    pub fn remove(&mut self, number: u64) -> Option<Request> {
        match self.recent.iter().position(|(other, _)| *other == number) {
            Some(0) => self.recent.pop_front().map(|(_, request)| request),
            Some(place) => self.recent.remove(place).map(|(_, request)| request),
            None => self.of_clients.remove(&number).or_else(|| self.of_nodes.remove(&number)),
        }
    }

    /// Drops the request that has waited for longest.
    pub fn pop_oldest(&mut self) {
        let first = |older: &BTreeMap<u64, Request>| older.first_key_value().map(|(&number, _)| number);
        match first(&self.of_clients).into_iter().chain(first(&self.of_nodes)).min() {
            Some(oldest) => drop(self.remove(oldest)),
            None => drop(self.recent.pop_front()),
        }
    }

    /// The arrival time of the oldest client request.
    pub fn oldest_client_arrival_ns(&self) -> Option<u64> {
        match self.of_clients.first_key_value() {
            Some((_, request)) => Some(request.arrived_ns),
            None => {
                let oldest = self.recent.iter().find(|(_, request)| is_client(&request.src));
                oldest.map(|(_, request)| request.arrived_ns)
            }
        }
    }

    /// Removes and returns the oldest client request, if it arrived no later than `until_ns`.
    pub fn pop_client_request_until(&mut self, until_ns: u64) -> Option<(u64, Request)> {
        if let Some(oldest) = self.of_clients.first_entry() {
            let is_due = oldest.get().arrived_ns <= until_ns;
            return is_due.then(|| oldest.remove_entry());
        }
        let place = self.recent.iter().position(|(_, request)| is_client(&request.src));
        self.recent.remove(place.filter(|place| self.recent[*place].1.arrived_ns <= until_ns)?)
    }

    /// All requests, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Request> {
        let mut all: Vec<_> = self.of_clients.iter().chain(&self.of_nodes).collect();
        all.sort_unstable_by_key(|(number, _)| **number);
        all.into_iter().map(|(_, request)| request).chain(self.recent.iter().map(|(_, request)| request))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requests(srcs: &[&str]) -> Requests {
        let mut requests = Requests::default();
        for (number, src) in (1..).zip(srcs) {
            let request = Request { src: (*src).into(), msg_id: MsgId::Int(1), arrived_ns: 10 * number };
            requests.push(number, request);
        }
        requests
    }

    #[test]
    fn only_client_requests_expire() {
        let mut requests = requests(&["n2", "c1", "n3", "c2", "c3"]);
        assert_eq!(requests.oldest_client_arrival_ns(), Some(20));
        let mut taken = Vec::new();
        while let Some((number, _)) = requests.pop_client_request_until(40) {
            taken.push(number);
        }
        assert_eq!(taken, [2, 4]);
        assert_eq!(requests.oldest_client_arrival_ns(), Some(50));
        assert_eq!(requests.pop_client_request_until(50).map(|(number, _)| number), Some(5));
        assert_eq!((requests.oldest_client_arrival_ns(), requests.len()), (None, 2));
        assert!(requests.iter().map(|request| &*request.src).eq(["n2", "n3"]));
    }

    #[test]
    fn the_oldest_request_is_dropped_first_regardless_of_its_sender() {
        let mut requests = requests(&["c1", "n2", "c2", "n3"]);
        assert!(requests.iter().map(|request| &*request.src).eq(["c1", "n2", "c2", "n3"]));
        for left in [3, 2, 1, 0] {
            requests.pop_oldest();
            assert_eq!(requests.len(), left);
            assert!(requests.remove(4 - left as u64).is_none());
        }
    }
}
