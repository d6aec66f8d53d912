//! The nodes of the guide (`guest-sdk/src/guide`), just as its readers copy them; `--set node=…` says which. In one component,
//! because each that is linked costs seconds, and there are many.
#![cfg(target_arch = "wasm32")]

use std::sync::OnceLock;

use sdk::bindings::inspection::exports::glomers::node::inspect as inspection;
use sdk::bindings::plugin::exports::glomers::node::{batch, events, expiry, node};
use sdk::bindings::plugin::glomers::node::types::{Context as Introduction, Failure};
use sdk::wasm::Component;

// The chapters say `guest_sdk`, and get the SDK with another `export!`.
extern crate self as guest_sdk;
pub use sdk::*;

include!(concat!(env!("OUT_DIR"), "/nodes.rs"));

/// In the place of the component's exports: the entrance to one node.
#[macro_export]
macro_rules! export {
    ($handler:ty $(, migrate)?) => {
        pub(super) fn init(context: super::Introduction) -> ::core::result::Result<(), String> {
            <sdk::wasm::Component<$handler> as super::node::Guest>::init(context)
        }
    };
    ($handler:ty, inspect) => {
        pub(super) fn init(context: super::Introduction) -> ::core::result::Result<(), String> {
            super::STATE.get_or_init(|| <sdk::wasm::Component<$handler> as super::inspection::Guest>::state);
            <sdk::wasm::Component<$handler> as super::node::Guest>::init(context)
        }
    };
}

/// How the chosen node shows its state, if it does.
static STATE: OnceLock<fn() -> String> = OnceLock::new();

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
        let chosen = context.settings.iter().position(|(key, _)| key == "node");
        let (_, name) = context.settings.remove(chosen.ok_or("say which: --set node=…")?);
        init(&name, context)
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
        STATE.get().map_or_else(|| "null".to_owned(), |state| state())
    }
}

sdk::bindings::plugin::export_plugin!(Chosen with_types_in sdk::bindings::plugin);
sdk::bindings::inspection::export_inspection!(Chosen with_types_in sdk::bindings::inspection);
