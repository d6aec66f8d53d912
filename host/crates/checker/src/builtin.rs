//! Runs a checker from the catalog, after verifying that the checker supports the history's operations.

use std::io::Read;

use crate::checker::catalog::{self, Options};
use crate::checker::skipped::Vocabulary;
use crate::checker::verdict::NO_RESULTS;
use crate::checker::{Checked, Valid};
use crate::error::Error;
use crate::history::{History, Kind, Op, Recorded, is_transaction, read_histories};

/// A built-in checker and its options.
#[derive(Clone)]
pub struct Checker {
    entry: &'static catalog::Checker,
    options: Options,
}

impl Checker {
    /// Selects a checker by its name in Jepsen, Elle or Knossos, such as `cas-register`, `list-append` or `set-full`.
    pub fn named(name: &str) -> Result<Checker, Error> {
        let entry = catalog::Checker::named(name).ok_or_else(|| Error::UnknownChecker(name.to_owned()))?;
        Ok(Checker { entry, options: Options::default() })
    }

    /// The names of all built-in checkers.
    pub fn names() -> impl Iterator<Item = &'static str> {
        catalog::ALL.iter().map(|entry| entry.name)
    }

    /// Replaces the default options. For example, a key-value store is a set of independent registers:
    ///
    /// ```
    /// use glomers_checker::{Checker, Options, Recorder};
    ///
    /// let recorder = Recorder::new();
    /// recorder.invoke(0, "write", ("x", 1)).ok(("x", 1));
    /// recorder.invoke(0, "write", ("y", 2)).ok(("y", 2));
    /// recorder.invoke(1, "read", ("x", ())).ok(("x", 1));
    ///
    /// let options = Options { is_independent: true, ..Options::default() };
    /// Checker::named("register")?.with_options(options).check(&recorder.history()?)?.assert_valid();
    /// # Ok::<(), glomers_checker::Error>(())
    /// ```
    #[must_use]
    pub fn with_options(self, options: Options) -> Checker {
        Checker { options, ..self }
    }

    /// Checks a history. If no operation that could reveal a violation succeeded, the verdict is unknown.
    ///
    /// Fails with [`Error::UnknownOperation`] instead of ignoring an operation that the checker does not support.
    pub fn check(&self, history: &History) -> Result<Checked, Error> {
        let expected = self.entry.operations;
        if let Some(op) = history.invocations().find(|op| !is_one_of(op, expected)) {
            return Err(Error::UnknownOperation { index: op.index, name: op.f.to_string(), expected });
        }
        if !history.completions().any(|op| op.kind == Kind::Ok && is_one_of(op, self.entry.telling)) {
            return Ok(Checked::inconclusive(&format!(
                "no `{}` succeeded",
                self.entry.telling.join("` or `")
            )));
        }
        if history.file_notes().lacks_results {
            return Ok(Checked::inconclusive(NO_RESULTS));
        }
        let mut result = self.entry.check(history, &self.options);
        result.allow_for_skipped(
            history,
            Vocabulary { operations: expected, has_keys: self.entry.has_keys(&self.options) },
        );
        result.hold_strictly();
        result
            .unjudged
            .extend(result.warnings.extract_if(.., |warning| warning.says_that_nothing_was_judged()));
        result.valid = result.valid.max(Valid::of(&[], &result.unjudged));
        Ok(result)
    }

    /// Reads one history in JSON or EDN, plain or compressed, and checks it. If the start of the history is missing,
    /// anomalies that an earlier write could explain are reported as unknown.
    ///
    /// ```
    /// let edn = "{:process 0 :type :invoke :f :add :value 1} {:process 0 :type :ok :f :add :value 1}
    ///            {:process 1 :type :invoke :f :read}         {:process 1 :type :ok :f :read :value [1]}";
    /// glomers_checker::Checker::named("set")?.check_reader(edn.as_bytes())?.assert_valid();
    /// # Ok::<(), glomers_checker::Error>(())
    /// ```
    pub fn check_reader(&self, input: impl Read) -> Result<Checked, Error> {
        let mut histories = read_histories(input).map(|history| history.map_err(Error::Read));
        let mut recorded = histories.next().ok_or(Error::NoHistory)??;
        if histories.next().transpose()?.is_some() {
            return Err(Error::MultipleHistories);
        }
        if self.entry.has_keys(&self.options) {
            recorded.history = recorded.history.keyed(&recorded.keys);
        } else if self.entry.has_one_object() && has_multiple_keys(&recorded) {
            return Err(Error::MultipleKeys);
        }
        let mut result = self.check(&recorded.history)?;
        result.heed(recorded.lacks);
        Ok(result)
    }
}

/// Whether the operation's name is in `names`. An operation whose value is a list of micro-operations also counts as
/// `txn`, because other tools do not always use that name.
fn is_one_of(op: &Op, names: &[&str]) -> bool {
    names.contains(&&*op.f) || names.contains(&"txn") && is_transaction(&op.value)
}

fn has_multiple_keys(Recorded { history, keys, .. }: &Recorded) -> bool {
    let mut keys = history.invocations().filter_map(|op| keys.of(history, op.index));
    keys.next().is_some_and(|first| keys.any(|key| key != first))
}
