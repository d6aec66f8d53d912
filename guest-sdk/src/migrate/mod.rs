//! Swapping a plugin while its node runs: the state goes from one version, or one algorithm, to the next.
//!
//! ```
//! use guest_sdk::{Context, Handler, Migrate, Node, Origin, Result};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize, Deserialize)]
//! struct Counter {
//!     sum: u64,
//!     /// Added in version 2 to demonstrate `convert`. A new field does not normally need a new version.
//!     additions: u64,
//! }
//!
//! #[derive(Deserialize)]
//! #[serde(rename_all = "snake_case")]
//! enum Request {
//!     Add { delta: u64 },
//! }
//!
//! #[derive(Serialize)]
//! #[serde(rename_all = "snake_case")]
//! enum Response {
//!     AddOk,
//! }
//!
//! impl Handler for Counter {
//!     type Request = Request;
//!     type Response = Response;
//!
//!     fn init(_: &Context) -> Result<Self> {
//!         Ok(Counter { sum: 0, additions: 0 })
//!     }
//!
//!     async fn handle(node: Node<Self>, Request::Add { delta }: Request, _: Origin) -> Result<Response> {
//!         let mut state = node.state();
//!         state.sum += delta;
//!         state.additions += 1;
//!         Ok(Response::AddOk)
//!     }
//! }
//!
//! impl Migrate for Counter {
//!     const VERSION: u32 = 2;
//!
//!     fn convert(_: &Context, version: u32, saved: &str) -> Result<Self> {
//!         #[derive(Deserialize)]
//!         struct Version1 {
//!             sum: u64,
//!         }
//!         match version {
//!             1 => guest_sdk::from_saved(saved).map(|Version1 { sum }| Counter { sum, additions: 0 }),
//!             other => Err(guest_sdk::unknown_version::<Self>(other)),
//!         }
//!     }
//! }
//!
//! guest_sdk::export!(Counter, migrate);
//! ```
//!
//! # Tasks
//!
//! A swap keeps the state, and ends every handler and task. The new version runs [`Handler::init`], loads the
//! state, and runs [`Migrate::resume`], which calls [`Handler::start`] by default. It skips
//! [`Handler::open`], because the state is newer than the disk.
//!
//! The host waits for handlers that have not replied, and for tasks whose work the state and the start hook
//! would not bring back. So keep anything that must survive a swap in the state, not in a task. If both a
//! handler and the start hook spawn a task, write it as one `async fn`, by whose name the host recognizes it.
//! Requests whose replies were [deferred](crate::Origin::defer) stay open, because a
//! [`Deferred`](crate::Deferred) in the state is saved with it.
//!
//! # New fields
//!
//! If the [version](Migrate::VERSION) is unchanged, a field that the saved state lacks gets the value that
//! `init` gives it, with or without `#[serde(default)]`, and also in a nested struct. These fields get their
//! serde default instead, and the swap is refused if they have none:
//!
//! | field | reason |
//! |---|---|
//! | has a default that `derive(Default)` could not give, such as 5 from `default = "five"` | That default states what an older state means. The node warns if `init` disagrees. |
//! | has `skip_serializing_if`, which omits its default | The predecessor may have omitted it. |
//! | appears while an empty or zero field of the same JSON type disappears | It may have been renamed. The node warns. |
//! | is in a list, a renamed struct, or a map entry that `init` does not create | `init` has no value at that path. |
//! | has `#[serde(skip)]` | serde cannot reach it, so every swap resets it. Set it in [`Handler::start`]. |
//!
//! Change the version when you remove a `skip_serializing_if`, because an omitted value would then look like
//! a new field.
//!
//! A swap is refused if the state has a value that JSON would turn into `null`: NaN, an infinity, or a
//! `Some(None)`. It is also refused while a map has a key such as a tuple or a list. The refusal gives the
//! path of each such field.

mod new_fields;
mod outline;
mod unsavable;

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Error, ErrorCode, Result};
use crate::handler::Handler;
use crate::host::{Context, Level};
use crate::json::nesting;
use crate::node::Node;
use crate::origin::Loading;
use crate::runtime::Runtime;
use crate::size::json_bytes;

/// A handler whose state can be handed to a successor and taken over from a predecessor. A state is saved as
/// the JSON that serde writes for `Self`. See the [module](self) for when that happens.
pub trait Migrate: Handler + Serialize + DeserializeOwned {
    /// The version of the saved state's format. Increase it when the state that older versions saved can no
    /// longer be deserialized as it is.
    const VERSION: u32;

    /// Converts a state that has another format version, saved by an older version of this plugin or by
    /// another algorithm that it replaces. An error leaves the old plugin running. The default rejects every
    /// other version.
    fn convert(context: &Context, version: u32, saved: &str) -> Result<Self> {
        let _ = (context, saved);
        Err(unknown_version::<Self>(version))
    }

    /// Starts the node's background tasks after a swap. The default calls [`Handler::start`].
    fn resume(node: &Node<Self>) {
        Self::start(node);
    }
}

/// Deserializes the JSON state that a predecessor saved, for use in [`Migrate::convert`].
pub fn from_saved<T: DeserializeOwned>(saved: &str) -> Result<T> {
    nesting::from_stored(saved).map_err(|error| {
        Error::new(ErrorCode::MalformedRequest, format!("its state cannot be read: {error}"))
    })
}

/// The error that [`Migrate::convert`] returns for a version that it does not know.
pub fn unknown_version<S: Migrate>(version: u32) -> Error {
    let text = match version > S::VERSION {
        true => format!("its state has version {version}; this plugin knows versions up to {}", S::VERSION),
        false => format!("its state has version {version}, which this plugin does not know"),
    };
    Error::new(ErrorCode::NotSupported, text)
}

/// A serialized state that a swap passes from one plugin to the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Saved {
    /// The version of its format.
    pub version: u32,
    /// The serialized state.
    pub bytes: Vec<u8>,
}

pub(crate) fn save<S: Migrate>(runtime: &Arc<Runtime>, state: &S) -> Result<Saved> {
    // Allocate the exact size, because a buffer that grows by doubling can take three times the size of the
    // state.
    let mut bytes = Vec::with_capacity(json_bytes(state));
    serde_json::to_writer(&mut bytes, state).map_err(|error| {
        let problems = unsavable::describe(state).unwrap_or_else(|| error.to_string());
        Error::new(ErrorCode::Crash, format!("the state cannot be saved: {problems}"))
    })?;
    let saved = Saved { version: S::VERSION, bytes };
    // Values such as NaN are written as `null`. A custom `Deserialize` may restore them, so refuse only if
    // they are missing after a round trip.
    let nulls = unsavable::count_nulls(state);
    if nulls > 0 && !load::<S>(runtime, &saved, None).is_ok_and(|copy| unsavable::count_nulls(&copy) >= nulls)
    {
        return Err(Error::new(ErrorCode::Crash, unsavable::describe(state).unwrap_or_default()));
    }
    Ok(saved)
}

fn round_trip<S: Serialize + DeserializeOwned>(text: &str) -> serde_json::Result<String> {
    serde_json::to_string(&nesting::from_stored::<S>(text)?)
}

pub(crate) fn load<S: Migrate>(runtime: &Arc<Runtime>, saved: &Saved, initial: Option<&str>) -> Result<S> {
    let text = std::str::from_utf8(&saved.bytes)
        .map_err(|_| Error::new(ErrorCode::MalformedRequest, "its state cannot be read: it is not text"))?;
    let _loading = Loading::begin(runtime);
    if saved.version == S::VERSION {
        let mut warn = |warning: String| runtime.host.log(Level::Warn, &warning);
        let text = match initial {
            Some(initial) => new_fields::complete(text, initial, &round_trip::<S>, &mut warn)
                .map_err(|problem| Error::new(ErrorCode::MalformedRequest, problem))?,
            None => text.into(),
        };
        from_saved(&text).map_err(|error| {
            let advice = "give a new field a serde default; for another form or another plugin's state, \
                          change `Migrate::VERSION` and implement `convert`";
            Error::new(error.code, format!("{}; {advice}", error.text))
        })
    } else {
        S::convert(&runtime.context, saved.version, text)
    }
}
