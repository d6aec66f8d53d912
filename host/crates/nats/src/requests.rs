//! The open requests of clients outside the cluster. NATS matches a reply to its request by subject, so these
//! clients expect a reply whether or not they send a `msg_id`, and whether or not the plugin replies.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use glomers_protocol::json;

/// A client's name, and the JSON text of its `msg_id`.
type Request = (String, String);

/// The requests that have no reply yet.
pub(super) struct Requests {
    /// The request timeout, or zero if requests do not expire.
    timeout_ns: u64,
    /// Each request's deadline. The key is a serial number, because a client may reuse a `msg_id`.
    deadlines: BTreeMap<u64, (u64, Request)>,
    serials: BTreeSet<(Request, u64)>,
    last_serial: u64,
    last_msg_id: u64,
}

impl Requests {
    pub fn new(timeout: Duration) -> Requests {
        // A plugin may deduplicate by sender and `msg_id`, so a restart should not repeat the numbers.
        let random = getrandom::u32().expect("the operating system has random numbers");
        Requests {
            timeout_ns: timeout.as_nanos().try_into().unwrap_or(u64::MAX),
            deadlines: BTreeMap::new(),
            serials: BTreeSet::new(),
            last_serial: 0,
            last_msg_id: u64::from(random >> 2),
        }
    }

    /// Gives a JSON object a new `msg_id`, in place of a missing or null one.
    pub fn with_msg_id(&mut self, body: &str) -> String {
        self.last_msg_id += 1;
        let mut members = String::new();
        let scanned = json::scan_object(body, |member| {
            if !member.key.is("msg_id") {
                members.extend([&body[member.span], ","]);
            }
        });
        debug_assert!(scanned.is_ok(), "the caller has parsed the body");
        format!(r#"{{{members}"msg_id":{}}}"#, self.last_msg_id)
    }

    /// Records a request that the node receives at `now_ns`.
    pub fn open(&mut self, now_ns: u64, client: &str, body: &str) {
        let Some(msg_id) = json::field(body, "msg_id").filter(|_| self.timeout_ns > 0) else { return };
        let request = (client.to_owned(), msg_id.to_owned());
        self.last_serial += 1;
        self.serials.insert((request.clone(), self.last_serial));
        self.deadlines.insert(self.last_serial, (now_ns.saturating_add(self.timeout_ns), request));
    }

    /// Closes the client's oldest open request with this ID.
    pub fn close(&mut self, client: &str, in_reply_to: &str) {
        let mut key = ((client.to_owned(), in_reply_to.to_owned()), 0);
        if let Some((_, serial)) = self.serials.range(&key..).next().filter(|(request, _)| *request == key.0)
        {
            key.1 = *serial;
            self.deadlines.remove(serial);
            self.serials.remove(&key);
        }
    }

    pub fn next_deadline_ns(&self) -> Option<u64> {
        self.deadlines.values().next().map(|(deadline_ns, _)| *deadline_ns)
    }

    /// Removes the oldest request if it has expired.
    pub fn pop_expired(&mut self, now_ns: u64) -> Option<Request> {
        let oldest = self.deadlines.first_entry().filter(|oldest| oldest.get().0 <= now_ns)?;
        let (serial, (_, request)) = oldest.remove_entry();
        self.serials.take(&(request, serial)).map(|(request, _)| request)
    }
}
