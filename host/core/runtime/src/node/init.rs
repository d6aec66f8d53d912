//! Parses the `init` message, and passes its cluster membership to guests.

use std::borrow::Cow;
use std::cell::RefCell;
use std::sync::Arc;

use serde::Deserialize;

use crate::guest::Context;

/// The fields of `init` (spec §4.1).
#[derive(Deserialize)]
pub(super) struct Init<'m> {
    pub node_id: String,
    #[serde(borrow)]
    pub node_ids: Names<'m>,
}

/// Node IDs, borrowed from the message where possible.
#[derive(Deserialize)]
pub(super) struct Names<'m>(#[serde(borrow)] pub Vec<Name<'m>>);

#[derive(Deserialize)]
pub(super) struct Name<'m>(#[serde(borrow)] pub Cow<'m, str>);

/// Interns the list of node IDs. All nodes of a simulated cluster receive the same list, so they share one
/// copy.
pub(super) fn intern_node_ids(names: &str) -> Arc<str> {
    thread_local! {
        static LAST: RefCell<Arc<str>> = RefCell::new("".into());
    }
    LAST.with_borrow_mut(|last| {
        if **last != *names {
            *last = names.into();
        }
        last.clone()
    })
}

/// Calls `act` with the guest's context: its node ID, all node IDs, and its settings.
pub(super) fn with_context<R>(
    node_id: &str,
    Names(node_ids): &Names<'_>,
    settings: &[(String, String)],
    act: impl FnOnce(Context<'_>) -> R,
) -> R {
    let node_ids: Vec<_> = node_ids.iter().map(|name| &*name.0).collect();
    let settings: Vec<_> = settings.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
    act(Context { node_id, node_ids: &node_ids, settings: &settings })
}
