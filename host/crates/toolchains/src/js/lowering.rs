//! Patches the helper functions with which esbuild turns async code into generators. No patch adds a line, so
//! the source map stays valid.

/// A text replacement in one of the helper functions that esbuild adds to a bundle. A bundle contains only
/// the helpers that it uses.
pub(crate) struct Patch {
    helper: &'static str,
    old: &'static str,
    new: &'static str,
    loss: &'static str,
}

/// Fixes a bug in esbuild's helper for async generators. After a call of the generator's `return` method, the
/// helper resumes every `await` with `return` instead of `next`, which skips the rest of a `finally` block.
/// The patch keeps that behaviour only for `yield*`.
pub(crate) const GENERATOR_RETURN: Patch = Patch {
    helper: "__asyncGenerator",
    old: r#"k === "return" ? k : "next""#,
    new: r#"k === "return" && v[1] ? k : "next""#,
    loss: "an async generator that is left early may skip the code after an `await` in its `finally`",
};

/// Makes esbuild's `__async` helper call the SDK's faster implementation, `Promise._callAsync`, unless the
/// plugin has replaced `Promise`.
pub(super) const FAST_ASYNC: Patch = Patch {
    helper: "__async",
    old: "var __async = (__this, __arguments, generator) => {\n  return ",
    new: "var __async = (__this, __arguments, generator) => {\n  return \
          Promise._callAsync?.(__this, __arguments, generator) ?? ",
    loss: "async functions are slower",
};

impl Patch {
    /// Applies this text replacement to one of esbuild's helper functions in `bundle`. If the helper is
    /// present but the replacement fails, adds a warning for the user to `losses`.
    pub fn apply(&self, bundle: &str, losses: &mut Vec<&'static str>) -> String {
        let patched = bundle.replace(self.old, self.new);
        if has_helper(bundle, self.helper) && !patched.contains(self.new) {
            losses.push(self.loss);
        }
        patched
    }
}

/// Whether esbuild has added the helper function `name` at the top of `bundle`. The bundled modules are not
/// searched, because a prebuilt package may contain its own copy of the helper.
pub(crate) fn has_helper(bundle: &str, name: &str) -> bool {
    let mut preamble = bundle.lines().take_while(|line| !line.starts_with("// "));
    preamble.any(|line| line.split([' ', '(']).nth(1) == Some(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_helper_is_a_loss_and_an_absent_one_is_not() {
        for patch in [GENERATOR_RETURN, FAST_ASYNC] {
            let apply = |bundle: &str| {
                let mut losses = Vec::new();
                (patch.apply(bundle, &mut losses) != bundle, losses)
            };
            let known = format!("var {} = () => {{\n{}\n}};\n", patch.helper, patch.old);
            let changed = known.replace("return", "throw");
            assert_eq!(apply(&known), (true, vec![]));
            assert_eq!(apply(&changed), (false, vec![patch.loss]));
            assert_eq!(apply(&format!("// node_modules/a.js\n{changed}")), (false, vec![]));
        }
    }
}
