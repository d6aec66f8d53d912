//! Fails a test whose plugin has caught a panic. A component cannot unwind, so there the panic would end the
//! node, and the host would report a broken assertion.

use std::cell::RefCell;
use std::panic;
use std::sync::Once;

thread_local! {
    /// The first panic of the current event.
    static FIRST: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Records a panic. Assertions call this directly, because a plugin can replace the panic hook.
pub(crate) fn record(text: String) {
    // A thread can panic after its local variables have been dropped.
    let _ = FIRST.try_with(|first| {
        first.borrow_mut().get_or_insert(text);
    });
}

/// Runs an event, and panics if the event has caught a panic.
pub(super) fn expose<T>(node: &str, event: impl FnOnce() -> T) -> T {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            record(panic.to_string());
            previous(panic);
        }));
    });
    FIRST.set(None);
    let result = event();
    if let Some(text) = FIRST.take() {
        panic!("{node} has caught a panic, which a component cannot do: {text}");
    }
    result
}
