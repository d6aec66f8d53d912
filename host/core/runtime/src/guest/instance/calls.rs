//! Calls the exports that get messages or states. These functions are not generic, so they are compiled with this
//! crate's optimizations. In a driver that is built without any, wasmtime would copy a state one byte at a time.

use wasmtime::component::TypedFunc;
use wasmtime::{Result, Store};

use super::super::host::Host;
use super::super::types::{Answers, Context, Entry, Failure, Message, Saved};
use crate::sandbox::State;

macro_rules! calls {
    ($($name:ident: $parameters:ty => $results:ty;)*) => {$(
        pub(super) fn $name<'a>(
            function: TypedFunc<$parameters, $results>,
            store: &mut Store<State<dyn Host>>,
            parameters: $parameters,
        ) -> Result<$results> {
            function.call(store, parameters)
        }
    )*};
}

calls! {
    on_message: (Message<'a>,) => ();
    on_messages: (&'a str, &'a [Entry]) => (Answers,);
    on_reply: (u64, Result<&'a str, &'a Failure>) => ();
    load: (Context<'a>, &'a Saved) => (Result<(), String>,);
    restore: (&'a Saved,) => (Result<(), String>,);
}

pub(super) fn save(
    function: super::Save,
    store: &mut Store<State<dyn Host>>,
) -> Result<(Result<Option<Saved>, String>,)> {
    function.call(store, ())
}
