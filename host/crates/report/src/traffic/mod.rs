//! Where the messages of a run went: counts by type and by link, and how broadcast values spread over the nodes.
//!
//! The explanation of a missed target and the report both show this analysis. It reads the journal once, and knows no node's
//! protocol: `fields` finds the integers in a body, `sightings` records where each was first sent and received, `carriers`
//! decides which fields really hold values, and `spread` assembles the paths.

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

/// Whether the values of a workload must reach every node, so that it has stable latencies.
pub fn spreads_values(workload: &str) -> bool {
    Descriptor::named(workload).is_some_and(|workload| workload.spread_request.is_some())
}

/// The messages between servers, which are nodes and services.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Traffic {
    /// How many were sent.
    pub sent: usize,
    /// The most frequent types, in descending order.
    pub types: Vec<TypeCount>,
    /// The busiest links, in descending order.
    pub links: Vec<LinkCount>,
    /// How many links carried a message.
    pub link_count: usize,
    /// What the messages carried, if the workload spreads values and they could be traced.
    pub trace: Option<Trace>,
    /// Why the values could not be traced.
    pub untraced: Option<&'static str>,
}

/// How the values travelled.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Trace {
    /// Messages that servers delivered to nodes.
    pub delivered: usize,
    /// Those that held no value that was new to the node.
    pub redundant: usize,
    /// The new values that the other deliveries held.
    pub new_values: usize,
    /// The paths of a few values: lost ones, the slowest ones, and the median.
    pub spreads: Vec<Spread>,
}

/// Why values cannot be traced.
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
    /// Analyses a journal. `checked` is the JSON result of the workload's checker, which names the slowest and the lost values.
    pub fn of(journal: &Journal, workload: &str, nodes: &[String], checked: &str) -> Traffic {
        let adding = Descriptor::named(workload).and_then(|workload| workload.spread_request);
        let mut routes = Routes::new(journal, nodes);
        // The ports and offsets of segments would pass for values.
        let is_opaque = adding.is_some() && journal.has_segments();
        let mut sightings =
            adding.filter(|_| !is_opaque).map(|(kind, key)| Sightings::new(journal, nodes, kind, key));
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

/// Traces the values, and credits each delivery that brought a node a new one to its route.
fn trace(sightings: Sightings<'_>, routes: &mut Routes<'_>, checked: &str) -> Result<Trace, Untraced> {
    let log = sightings.finish()?;
    let arrivals = carriers::first_arrivals(&log).ok_or(Untraced::Opaque)?;
    let mut new_values = 0;
    // The values of one delivery are adjacent.
    for news in arrivals.chunk_by(|a, b| a.delivery == b.delivery) {
        if routes.credit(log.delivery(news[0]).message) {
            new_values += news.len();
        }
    }
    let (delivered, redundant) = routes.deliveries();
    Ok(Trace { delivered, redundant, new_values, spreads: spread::notable(&log, &arrivals, routes, checked) })
}
