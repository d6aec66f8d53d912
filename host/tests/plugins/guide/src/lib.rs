//! The nodes of the guide (`guest-sdk/src/guide`), just as its readers copy them; `--set node=…` says which. In one component,
//! because each that is linked costs seconds, and there are many.
#![cfg(target_arch = "wasm32")]

use std::sync::OnceLock;

use sdk::bindings::inspection::exports::glomers::node::inspect as inspection;
use sdk::bindings::migration::exports::glomers::node::migrate as migration;
use sdk::bindings::plugin::exports::glomers::node::{batch, events, expiry, node};
use sdk::bindings::plugin::glomers::node::types::{Context as Introduction, Failure};
use sdk::bindings::swapping::exports::glomers::node::handover;
use sdk::wasm::Component;

// The chapters say `guest_sdk`, and get the SDK with another `export!`.
extern crate self as guest_sdk;
pub use sdk::*;

include!(concat!(env!("OUT_DIR"), "/nodes.rs"));

/// Replaces the component's exports with the entry points of one node.
#[macro_export]
macro_rules! export {
    (@inspect $node:ident $component:ty) => { $node.state = <$component as super::inspection::Guest>::state };
    (@migrate $node:ident $component:ty) => {
        $node.save = <$component as super::migration::Guest>::save;
        $node.load = <$component as super::migration::Guest>::load;
        $node.snapshot = <$component as super::handover::Guest>::snapshot;
        $node.work = <$component as super::handover::Guest>::pending;
        $node.prepare = <$component as super::handover::Guest>::prepare;
        $node.restore = <$component as super::handover::Guest>::restore;
        $node.start = <$component as super::handover::Guest>::start;
        $node.set_probation = <$component as super::handover::Guest>::set_probation;
    };
    ($handler:ty $(, $part:ident)*) => {
        pub(super) const NODE: super::Exports = {
            let mut node = super::NO_EXPORTS;
            node.init = <sdk::wasm::Component<$handler> as super::node::Guest>::init;
            $(guest_sdk::export!(@$part node sdk::wasm::Component<$handler>);)*
            node
        };
    };
}

/// The exports that depend on a node's type.
struct Exports {
    init: fn(Introduction) -> Result<(), String>,
    state: fn() -> String,
    save: fn() -> Result<Option<migration::Saved>, String>,
    load: fn(Introduction, migration::Saved) -> Result<(), String>,
    snapshot: fn() -> Result<Option<handover::State>, String>,
    work: fn() -> Vec<handover::Work>,
    prepare: fn(Introduction, bool) -> Result<(), String>,
    restore: fn(handover::State) -> Result<(), String>,
    start: fn() -> Result<(), String>,
    set_probation: fn(bool),
}

fn not_swappable<T>() -> Result<T, String> {
    Err("this node does not export `migrate`".to_owned())
}

const NO_EXPORTS: Exports = Exports {
    init: |_| Ok(()),
    state: || "null".to_owned(),
    save: not_swappable,
    load: |_, _| not_swappable(),
    snapshot: not_swappable,
    work: Vec::new,
    prepare: |_, _| not_swappable(),
    restore: |_| not_swappable(),
    start: not_swappable,
    set_probation: |_| (),
};

static CHOSEN: OnceLock<Exports> = OnceLock::new();

fn choose(context: &mut Introduction) -> Result<&'static Exports, String> {
    let chosen = context.settings.iter().position(|(key, _)| key == "node");
    let (_, name) = context.settings.remove(chosen.ok_or("pass --set node=NAME")?);
    let exports = named(&name)?;
    Ok(CHOSEN.get_or_init(|| exports))
}

fn chosen() -> &'static Exports {
    CHOSEN.get().unwrap_or(&NO_EXPORTS)
}

/// Whichever node was chosen. Once it has begun, the SDK knows it, and the type says nothing.
struct Chosen;

type Begun = Component<Chosen>;

impl sdk::Handler for Chosen {
    type Request = ();
    type Response = ();

    fn init(_: &sdk::Context) -> sdk::Result<Self> {
        Ok(Chosen)
    }

    async fn handle(_: sdk::Node<Self>, (): (), _: sdk::Origin) -> sdk::Result<()> {
        Ok(())
    }
}

impl node::Guest for Chosen {
    fn init(mut context: Introduction) -> Result<(), String> {
        (choose(&mut context)?.init)(context)
    }

    fn on_message(message: node::Message) {
        Begun::on_message(message);
    }
}

impl batch::Guest for Chosen {
    fn on_messages(text: String, messages: Vec<batch::Entry>) -> batch::Answers {
        Begun::on_messages(text, messages)
    }
}

impl events::Guest for Chosen {
    fn on_reply(call: u64, outcome: Result<String, Failure>) {
        Begun::on_reply(call, outcome);
    }

    fn on_timer(timer: u64) {
        Begun::on_timer(timer);
    }
}

impl expiry::Guest for Chosen {
    fn on_expired(request: u64) {
        Begun::on_expired(request);
    }
}

impl inspection::Guest for Chosen {
    fn state() -> String {
        (chosen().state)()
    }
}

impl migration::Guest for Chosen {
    fn save() -> Result<Option<migration::Saved>, String> {
        (chosen().save)()
    }

    fn load(mut context: Introduction, saved: migration::Saved) -> Result<(), String> {
        (choose(&mut context)?.load)(context, saved)
    }
}

impl handover::Guest for Chosen {
    fn snapshot() -> Result<Option<handover::State>, String> {
        (chosen().snapshot)()
    }

    fn pending() -> Vec<handover::Work> {
        (chosen().work)()
    }

    fn prepare(mut context: Introduction, with_init: bool) -> Result<(), String> {
        (choose(&mut context)?.prepare)(context, with_init)
    }

    fn restore(state: handover::State) -> Result<(), String> {
        (chosen().restore)(state)
    }

    fn start() -> Result<(), String> {
        (chosen().start)()
    }

    fn set_probation(is_on: bool) {
        (chosen().set_probation)(is_on);
    }
}

sdk::bindings::plugin::export_plugin!(Chosen with_types_in sdk::bindings::plugin);
sdk::bindings::inspection::export_inspection!(Chosen with_types_in sdk::bindings::inspection);
sdk::bindings::migration::export_migration!(Chosen with_types_in sdk::bindings::migration);
sdk::bindings::swapping::export_swapping!(Chosen with_types_in sdk::bindings::swapping);
