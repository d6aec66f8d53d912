//! Analyses a run's messages: counts them by type and by link, and traces how broadcast values spread between
//! nodes.
//!
//! The results appear in the HTML report, and in the explanation that is printed when a run misses a
//! performance target. The analysis works for any protocol, and has four submodules for tracing. `fields`
//! finds the integers in a message body. `sightings` records when each node first sent and received each
//! integer. `carriers` infers which message fields hold broadcast values. `spread` builds the path of a value
//! from node to node.

mod carriers;
mod fields;
mod routes;
mod sightings;
mod spread;
#[cfg(test)]
mod tests;
mod value_set;

use glomers_simulator::workload::Descriptor;
use serde::Serialize;

pub use self::routes::{LinkCount, TypeCount};
pub use self::spread::{Arrival, LateRead, Role, Spread};

use glomers_simulator::journal::{Happening, Journal};

use self::routes::Routes;
use self::sightings::Sightings;

/// Whether the workload requires every value to reach every node, as `broadcast` does.
pub fn spreads_values(workload: &str) -> bool {
    Descriptor::named(workload).is_some_and(|workload| workload.spread_request.is_some())
}

/// Statistics about the messages between servers. Both nodes and built-in services, such as `lin-kv`, count
/// as servers.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Traffic {
    /// The number of messages sent between servers.
    pub sent: usize,
    /// The counts for the most frequent message types, most frequent first.
    pub types: Vec<TypeCount>,
    /// The counts for the busiest links (pairs of a sender and a receiver), busiest first.
    pub links: Vec<LinkCount>,
    /// How many links carried a message.
    pub link_count: usize,
    /// The propagation of broadcast values, if the workload has such values and they could be traced.
    pub trace: Option<Trace>,
    /// The reason why the paths of broadcast values could not be reconstructed, if that failed.
    pub untraced: Option<&'static str>,
}

/// Statistics and sample paths of the propagation of broadcast values.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Trace {
    /// The number of messages that nodes received from other nodes or from services such as `lin-kv`.
    pub delivered: usize,
    /// The number of delivered messages that contained no broadcast value that was new to the receiver.
    pub redundant: usize,
    /// The number of times that a node first learned a broadcast value from another node or a service.
    pub new_values: usize,
    /// The paths that a few broadcast values took through the cluster: values that were lost, the values that
    /// spread most slowly, and the value with the median propagation time.
    pub spreads: Vec<Spread>,
}

/// A reason why the paths of broadcast values through the cluster cannot be reconstructed.
#[derive(Clone, Copy, Debug)]
enum Untraced {
    Opaque,
    NotIntegers,
    TooLarge,
    NoReads,
    Sockets,
}

impl Untraced {
    fn reason(self) -> &'static str {
        match self {
            Untraced::Opaque => {
                "reads return values that no message to that node contains, as with ranges, bitmaps or binary data"
            }
            Untraced::NotIntegers => "some of them are not integers",
            Untraced::TooLarge => "the run has too many of them; try a lower --time-limit or --rate",
            Untraced::Sockets => "they travel through sockets, whose streams are not decoded",
            Untraced::NoReads => "no read shows which values the nodes had",
        }
    }
}

impl Traffic {
    /// Analyses the messages in `journal`. `checked` is the JSON result of the workload's checker, which
    /// lists the broadcast values that were lost or that spread most slowly.
    pub fn of(journal: &Journal, workload: &str, nodes: &[String], checked: &str) -> Traffic {
        let add_request = Descriptor::named(workload).and_then(|workload| workload.spread_request);
        let mut routes = Routes::new(journal, nodes);
        // Do not search socket traffic for broadcast values, because port numbers and stream offsets would be
        // mistaken for such values.
        let is_opaque = add_request.is_some() && journal.has_segments();
        let mut sightings =
            add_request.filter(|_| !is_opaque).map(|(kind, key)| Sightings::new(journal, nodes, kind, key));
        for page in journal.pages() {
            for moment in &page.moments {
                if moment.happening == Happening::Sent {
                    routes.add(page.message(moment.message), page.body(moment.message));
                }
                routes.count(moment);
                if let Some(sightings) = &mut sightings {
                    sightings.observe(moment, &page, routes.envelope(moment.message));
                }
            }
        }
        let traced = sightings.map(|sightings| trace(sightings, &mut routes, checked)).transpose();
        let traced = if is_opaque { Err(Untraced::Sockets) } else { traced };
        let (links, link_count) = routes.links();
        Traffic {
            sent: routes.sent(),
            types: routes.types(matches!(traced, Ok(Some(_)))),
            links,
            link_count,
            untraced: traced.as_ref().err().map(|why| why.reason()),
            trace: traced.ok().flatten(),
        }
    }
}

/// Reconstructs how the broadcast values spread between nodes. Also updates the counts in `routes` of the
/// messages that gave their receiver a new value.
fn trace(sightings: Sightings<'_>, routes: &mut Routes<'_>, checked: &str) -> Result<Trace, Untraced> {
    let log = sightings.finish()?;
    let arrivals = carriers::first_arrivals(&log).ok_or(Untraced::Opaque)?;
    let mut new_values = 0;
    // One message can deliver several broadcast values. Their entries in `arrivals` are adjacent, so each
    // chunk corresponds to one delivered message.
    for delivered_values in arrivals.chunk_by(|a, b| a.delivery == b.delivery) {
        if routes.credit(log.delivery(delivered_values[0]).message) {
            new_values += delivered_values.len();
        }
    }
    let (delivered, redundant) = routes.deliveries();
    Ok(Trace { delivered, redundant, new_values, spreads: spread::notable(&log, &arrivals, routes, checked) })
}
