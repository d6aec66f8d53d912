//! Sends the output of the `log` and `tracing` crates to the log of the node that is running.

use std::cell::RefCell;
use std::fmt;
use std::sync::{Arc, Weak};

use crate::error::{Error, ErrorCode, Result};
use crate::host::Level;
use crate::node::Node;
use crate::runtime::Runtime;

thread_local! {
    /// Loggers are global, but a unit test runs several nodes on each thread.
    static CURRENT: RefCell<Weak<Runtime>> = const { RefCell::new(Weak::new()) };
}

/// Makes a node the receiver of this thread's log records.
pub(crate) fn enter(runtime: &Arc<Runtime>) {
    CURRENT.set(Arc::downgrade(runtime));
}

/// Writes the records of the `log` and `tracing` crates, each with its feature, to the node's log. Spans are
/// ignored.
///
/// The setting `log` is the lowest level to write: `trace`, `debug`, `info`, `warn` (the default), `error` or
/// `off`. Any other value is an error. A global logger that is already installed stays in place.
pub fn capture_logs<S>(node: &Node<S>) -> Result<()> {
    let level = match node.settings().get_or("log", "warn".to_owned())?.to_ascii_lowercase().as_str() {
        "trace" => Level::Trace,
        "debug" => Level::Debug,
        "info" => Level::Info,
        "warn" => Level::Warn,
        "error" => Level::Error,
        "off" => return Ok(()),
        other => {
            let text = format!("setting log={other}: expected trace, debug, info, warn, error or off");
            return Err(Error::new(ErrorCode::MalformedRequest, text));
        }
    };
    node.runtime().library_log_level.get_or_init(|| level);
    #[cfg(feature = "log")]
    log_bridge::install();
    #[cfg(feature = "tracing")]
    tracing_bridge::install();
    Ok(())
}

/// The running node, if it wants records of this level.
fn receiver(level: Level) -> Option<Arc<Runtime>> {
    let runtime = CURRENT.try_with(|current| current.borrow().upgrade()).ok()??;
    (level >= *runtime.library_log_level.get()?).then_some(runtime)
}

fn write(level: Level, target: &str, text: impl fmt::Display) {
    if let Some(runtime) = receiver(level) {
        runtime.host.log(level, &format!("{target}: {text}"));
    }
}

#[cfg(feature = "log")]
mod log_bridge {
    use super::{Level, receiver, write};

    struct Logger;

    pub(super) fn install() {
        if log::set_logger(&Logger).is_ok() {
            log::set_max_level(log::LevelFilter::Trace);
        }
    }

    fn convert(level: log::Level) -> Level {
        match level {
            log::Level::Trace => Level::Trace,
            log::Level::Debug => Level::Debug,
            log::Level::Info => Level::Info,
            log::Level::Warn => Level::Warn,
            log::Level::Error => Level::Error,
        }
    }

    impl log::Log for Logger {
        fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
            receiver(convert(metadata.level())).is_some()
        }

        fn log(&self, record: &log::Record<'_>) {
            write(convert(record.level()), record.target(), record.args());
        }

        fn flush(&self) {}
    }
}

#[cfg(feature = "tracing")]
mod tracing_bridge {
    use std::fmt::Debug;
    use std::sync::Once;

    use tracing_core::span::{Attributes, Id, Record};
    use tracing_core::{Dispatch, Event, Field, Interest, Metadata, dispatcher};

    use super::{Level, receiver, write};

    struct Subscriber;

    pub(super) fn install() {
        static INSTALL: Once = Once::new();
        INSTALL.call_once(|| dispatcher::set_global_default(Dispatch::new(Subscriber)).unwrap_or_default());
    }

    fn convert(metadata: &Metadata<'_>) -> Level {
        match *metadata.level() {
            tracing_core::Level::TRACE => Level::Trace,
            tracing_core::Level::DEBUG => Level::Debug,
            tracing_core::Level::INFO => Level::Info,
            tracing_core::Level::WARN => Level::Warn,
            tracing_core::Level::ERROR => Level::Error,
        }
    }

    impl tracing_core::Subscriber for Subscriber {
        /// The level depends on the node, so the decision must not be cached.
        fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
            if metadata.is_span() { Interest::never() } else { Interest::sometimes() }
        }

        fn enabled(&self, metadata: &Metadata<'_>) -> bool {
            !metadata.is_span() && receiver(convert(metadata)).is_some()
        }

        fn event(&self, event: &Event<'_>) {
            let mut parts = Vec::new();
            event.record(&mut |field: &Field, value: &dyn Debug| match field.name() {
                "message" => parts.insert(0, format!("{value:?}")),
                name => parts.push(format!("{name}={value:?}")),
            });
            write(convert(event.metadata()), event.metadata().target(), parts.join(" "));
        }

        fn new_span(&self, _: &Attributes<'_>) -> Id {
            Id::from_u64(1)
        }

        fn record(&self, _: &Id, _: &Record<'_>) {}

        fn record_follows_from(&self, _: &Id, _: &Id) {}

        fn enter(&self, _: &Id) {}

        fn exit(&self, _: &Id) {}
    }
}
