//! A node's Prometheus metrics, which `/metrics` serves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use glomers_protocol::ErrorCode;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};

use super::replica::Standing;
use super::status::Errors;

/// A plugin can invent any number of error codes. Beyond this many, new ones are counted as `other`.
const MAX_CODES: usize = 64;

/// Clients choose the types of their requests. Beyond this many, new ones are counted as `other`.
const MAX_TYPES: usize = 64;

/// A set of one Prometheus label, as its name and value.
type Label = [(&'static str, &'static str); 1];

type Histograms = Family<Label, Histogram, fn() -> Histogram>;

/// The label value for the kind of a message's sender or receiver.
pub(super) type Party = &'static str;

/// Labels a message from or to a client.
pub(super) const CLIENT: Party = "client";
/// Labels a message from or to a node.
pub(super) const NODE: Party = "node";
/// Labels a message from or to a service.
pub(super) const SERVICE: Party = "service";

/// A node's metrics. Clones share the same counters.
#[derive(Clone)]
pub(super) struct Metrics {
    registry: Arc<Registry>,
    received: Family<Label, Counter>,
    sent: Family<Label, Counter>,
    lost: Family<Label, Counter>,
    connections: Counter,
    event: Histogram,
    service: Histograms,
    memory: Gauge,
    plugin: Family<Vec<(&'static str, String)>, Gauge>,
    swaps: Family<Vec<(&'static str, String)>, Counter>,
    error_replies: Family<Vec<(&'static str, String)>, Counter>,
    service_errors: Family<Vec<(&'static str, String)>, Counter>,
    crashes: Family<Label, Counter>,
    requests: Family<Label, Counter>,
    request_errors: Family<Vec<(&'static str, String)>, Counter>,
    latency: Histograms,
    /// The values of the label `type`. They are kept for as long as the process runs.
    types: Arc<Mutex<BTreeSet<&'static str>>>,
    role: Family<Label, Gauge>,
    lag: Family<Label, Gauge<f64, AtomicU64>>,
    /// A copy of the error counts for status replies, because a `Family` cannot be iterated.
    errors: Arc<Mutex<Errors>>,
}

impl Metrics {
    pub fn new() -> Metrics {
        let mut registry = Registry::with_prefix("glomers");
        let family = Family::<Label, Counter>::default;
        let (received, sent, lost) = (family(), family(), family());
        let (connections, memory) = (Counter::default(), Gauge::default());
        // The buckets range from 10 µs to about 5 s, the default time limit of an event.
        let histogram: fn() -> Histogram = || Histogram::new(exponential_buckets(1e-5, 3.0, 13));
        let (event, service) = (histogram(), Histograms::new_with_constructor(histogram));
        registry.register("messages_received", "Messages handled by the node", received.clone());
        registry.register("messages_sent", "Messages sent by the node", sent.clone());
        registry.register("messages_lost", "Messages that could not be delivered, by reason", lost.clone());
        registry.register(
            "connections",
            "Connections made to a NATS server since the node started",
            connections.clone(),
        );
        let event_help = "Time spent handling one event, including the work that it triggered";
        registry.register_with_unit("event", event_help, Unit::Seconds, event.clone());
        let service_help = "Latency of calls to a service";
        registry.register_with_unit("service_call", service_help, Unit::Seconds, service.clone());
        registry.register_with_unit(
            "guest_memory",
            "Size of the plugin's linear memory",
            Unit::Bytes,
            memory.clone(),
        );
        let (plugin, swaps) = (Family::default(), Family::default());
        let plugin_help = "The running version of the plugin, and the outcome of the last hot swap";
        registry.register("plugin", plugin_help, plugin.clone());
        registry.register("swaps", "Hot swaps, by outcome", swaps.clone());
        let (error_replies, service_errors) = (Family::default(), Family::default());
        registry.register("error_replies", "Error replies to clients, by code", error_replies.clone());
        registry.register(
            "service_errors",
            "Service calls that ended in an error, by code",
            service_errors.clone(),
        );
        let (crashes, requests, request_errors) = (family(), family(), Family::default());
        let latency = Histograms::new_with_constructor(|| Histogram::new(exponential_buckets(1e-4, 2.0, 17)));
        registry.register("crashes", "Crashes of the plugin, by recovery", crashes.clone());
        registry.register("requests", "Client requests that have ended, by type", requests.clone());
        registry.register("request_errors", "Those with an error, by type and code", request_errors.clone());
        registry.register_with_unit(
            "request",
            "Time from a request to its reply",
            Unit::Seconds,
            latency.clone(),
        );
        let (role, lag) = (Family::default(), Family::default());
        registry.register("replica", "The role of this process of a replicated node", role.clone());
        registry.register_with_unit(
            "replica_lag",
            "How far this process is behind its stream",
            Unit::Seconds,
            lag.clone(),
        );
        let (registry, errors) = (Arc::new(registry), Arc::default());
        Metrics {
            registry,
            received,
            sent,
            lost,
            connections,
            event,
            service,
            memory,
            plugin,
            swaps,
            error_replies,
            service_errors,
            crashes,
            requests,
            request_errors,
            latency,
            types: Arc::default(),
            role,
            lag,
            errors,
        }
    }

    /// Records the running version at startup, or after a swap with this outcome.
    pub fn set_version(&self, version: &str, outcome: Option<&str>) {
        let last_swap = outcome.unwrap_or("none").to_owned();
        self.plugin.clear();
        self.plugin.get_or_create(&vec![("version", version.to_owned()), ("last_swap", last_swap)]).set(1);
        if let Some(outcome) = outcome {
            self.swaps.get_or_create(&vec![("outcome", outcome.to_owned())]).inc();
        }
    }

    pub fn set_standing(&self, standing: &Standing) {
        let label = [("role", standing.role.name())];
        self.role.clear();
        self.lag.clear();
        self.role.get_or_create(&label).set(1);
        self.lag.get_or_create(&label).set(standing.lag_ms as f64 / 1e3);
    }

    pub fn received(&self, from: Party) {
        self.received.get_or_create(&[("from", from)]).inc();
    }

    pub fn sent(&self, to: Party) {
        self.sent.get_or_create(&[("to", to)]).inc();
    }

    /// Counts lost messages, and returns the previous total for this reason.
    pub fn lost(&self, reason: &'static str, count: u64) -> u64 {
        self.lost.get_or_create(&[("reason", reason)]).inc_by(count)
    }

    pub fn connected(&self) {
        self.connections.inc();
    }

    /// Records the duration of an event, and the size of the plugin's memory after it.
    pub fn handled(&self, took: Duration, memory_bytes: usize) {
        self.event.observe(took.as_secs_f64());
        self.memory.set(memory_bytes as i64);
    }

    pub fn served(&self, service: &'static str, took: Duration) {
        self.service.get_or_create(&[("service", service)]).observe(took.as_secs_f64());
    }

    /// Counts crashes that were `undone`, or after which the plugin was `restarted`.
    pub fn crashed(&self, recovery: &'static str, count: u64) {
        self.crashes.get_or_create(&[("recovery", recovery)]).inc_by(count);
    }

    /// Counts a client's request. Call it after [`Metrics::error_reply`].
    pub fn request_ended(&self, kind: &str, took: Duration, error: Option<ErrorCode>) {
        let mut types = self.types.lock().unwrap_or_else(PoisonError::into_inner);
        // A type that the plugin does not know must not take a label, and the encoder escapes nothing.
        let is_valid =
            || !kind.is_empty() && !kind.contains(|it: char| it.is_control() || "\"\\".contains(it));
        if types.len() < MAX_TYPES
            && !types.contains(kind)
            && error != Some(ErrorCode::NOT_SUPPORTED)
            && is_valid()
        {
            types.insert(kind.to_owned().leak());
        }
        let kind = types.get(kind).copied().unwrap_or("other");
        self.requests.get_or_create(&[("type", kind)]).inc();
        self.latency.get_or_create(&[("type", kind)]).observe(took.as_secs_f64());
        if let Some(code) = error.map(|code| code.0.to_string()) {
            let code = if self.errors().replies.contains_key(&code) { code } else { "other".to_owned() };
            self.request_errors.get_or_create(&vec![("type", kind.to_owned()), ("code", code)]).inc();
        }
    }

    pub fn error_reply(&self, code: ErrorCode) {
        let code = count(&mut self.errors().replies, code);
        self.error_replies.get_or_create(&vec![("code", code)]).inc();
    }

    pub fn service_error(&self, service: &str, code: ErrorCode) {
        let code = count(self.errors().services.entry(service.to_owned()).or_default(), code);
        self.service_errors.get_or_create(&vec![("service", service.to_owned()), ("code", code)]).inc();
    }

    pub fn errors(&self) -> MutexGuard<'_, Errors> {
        self.errors.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Messages handled, sent and lost so far.
    pub fn totals(&self) -> [u64; 3] {
        let sum = |family: &Family<Label, Counter>, name, values: &[&'static str]| -> u64 {
            values.iter().filter_map(|value| Some(family.get(&[(name, *value)])?.get())).sum()
        };
        let parties = [CLIENT, NODE, SERVICE];
        let lost = sum(&self.lost, "reason", &super::wire::LOSSES);
        [sum(&self.received, "from", &parties), sum(&self.sent, "to", &parties), lost]
    }

    /// All metrics in the OpenMetrics text format.
    pub fn encode(&self) -> String {
        let mut text = String::new();
        encode(&mut text, &self.registry).expect("writing to a string cannot fail");
        text
    }
}

/// Counts an error, and returns its label. Maelstrom's standard codes are never merged into `other`.
fn count(counts: &mut BTreeMap<String, u64>, code: ErrorCode) -> String {
    let mut label = code.0.to_string();
    if code > ErrorCode::TXN_CONFLICT && counts.len() >= MAX_CODES && !counts.contains_key(&label) {
        label = "other".to_owned();
    }
    *counts.entry(label.clone()).or_default() += 1;
    label
}
