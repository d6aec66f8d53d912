//! Finds the warnings that a language runtime prints about a likely mistake, such as a missing `await`.

use super::{Entry, Log};

/// The classes of Python's and Node.js's warnings that concern behaviour. Deprecations do not.
const CLASSES: [&str; 6] = [
    "RuntimeWarning: ",
    "SyntaxWarning: ",
    "MaxListenersExceededWarning: ",
    "TimeoutNaNWarning: ",
    "TimeoutNegativeWarning: ",
    "TimeoutOverflowWarning: ",
];

/// The first runtime warning in the log of `node` whose class is one of `CLASSES`.
pub(crate) fn first(log: &Log, node: &str) -> Option<String> {
    log.entries(node).find_map(|entry| {
        let text = match &entry {
            Entry::Line(line) => &line.text,
            Entry::Text(text) => *text,
        };
        // Ignore logged JSON, which may contain any text.
        let head = text.split('{').next()?;
        CLASSES.iter().any(|class| head.contains(class)).then(|| text.trim().to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_warning_about_behaviour_is_found() {
        let noise =
            "a.py:1: DeprecationWarning: old\nwarning: retrying\ngot {\"echo\":\"RuntimeWarning: x\"}\n";
        let warning = "a.py:15: RuntimeWarning: coroutine 'Node.call' was never awaited";
        assert_eq!(first(&Log::Text(noise.to_owned()), "n0"), None);
        assert_eq!(first(&Log::Text(format!("{noise}{warning}\n")), "n0").as_deref(), Some(warning));
    }
}
