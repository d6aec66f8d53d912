//! Warns of a state that a swap could not save. A cluster knows only that its type is a [`Handler`], so
//! `export!` registers the types that also implement [`Migrate`].

use std::any::{Any, TypeId};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;

use crate::executor::lock;
use crate::handler::Handler;
use crate::migrate::{self, Migrate};
use crate::node::Node;

/// Saves the state of a [`Node`], and returns the reason if that fails.
type TrySave = fn(&dyn Any) -> Option<String>;

static SWAPPABLE: Mutex<BTreeMap<TypeId, TrySave>> = Mutex::new(BTreeMap::new());
static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Makes test clusters check the state of this handler.
#[doc(hidden)]
pub fn register_swappable<S: Migrate>() {
    lock(&SWAPPABLE).insert(TypeId::of::<S>(), |node| {
        let node = node.downcast_ref::<Node<S>>()?;
        migrate::save(node.runtime(), &*node.state()).err().map(|error| error.text)
    });
}

/// Whether to check after this many events. The intervals double, so the cost for a growing state is linear.
pub(super) fn is_due(events: u64) -> bool {
    events < 8 || events.is_power_of_two()
}

/// Prints why the state cannot be saved, unless this process has printed that before.
pub(super) fn warn<S: Handler>(node: &Node<S>) {
    let Some(try_save) = lock(&SWAPPABLE).get(&TypeId::of::<S>()).copied() else { return };
    let problem = catch_unwind(AssertUnwindSafe(|| try_save(node)));
    if let Some(problem) = problem.unwrap_or_else(|_| Some("saving the state panics".to_owned()))
        && lock(&PRINTED).insert(problem.clone())
    {
        // The test runner hides what a passing test prints with `eprintln!`.
        let _ = writeln!(io::stderr(), "warning: a swap would fail: {problem}");
    }
}
