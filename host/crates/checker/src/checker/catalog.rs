//! The catalog of named checkers, for histories that other test tools recorded. The names and verdicts match those of
//! the original checkers in Jepsen, Elle and Knossos.

use super::linear::{self, Budget, Object};
use super::{
    Checked, bank, comments, counter_reads, independent, phantoms, queue, sequential, set, set_full, txn,
};
use crate::history::{History, Value};

/// A named checker that needs only a history as its input.
pub struct Checker {
    /// The checker's name, such as `cas-register`.
    pub name: &'static str,
    /// The names of the operations that the checker supports.
    pub operations: &'static [&'static str],
    /// The operations whose results can reveal a violation. If no such operation succeeded, there is nothing to check.
    pub telling: &'static [&'static str],
    check: fn(&History, &Options) -> Checked,
}

/// The options of all checkers. Each checker ignores the options that do not apply to it.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// For the transaction checkers: the consistency requirements.
    pub txn: txn::Options,
    /// For `bank`: the expected total, and whether balances may be negative.
    pub bank: bank::Options,
    /// For the register checkers: the initial value. `multi-register` also accepts a map from keys to initial values.
    pub initial: Value,
    /// For `set-full`: whether the set must be linearizable.
    pub is_linearizable: bool,
    /// For all checkers: if true, each operation's value is `[key, value]`, and each key is checked separately.
    pub is_independent: bool,
}

macro_rules! checkers {
    ($($name:literal [$($silent:literal)* : $($telling:literal)+] $check:expr;)*) => {
        /// All checkers, sorted by name.
        pub const ALL: &[Checker] = &[$(Checker {
            name: $name,
            operations: &[$($silent,)* $($telling),+],
            telling: &[$($telling),+],
            check: |history, options| {
                let check: fn(&History, &Options) -> _ = $check;
                let result = check(history, options);
                Checked::new(result.valid, &result)
            },
        }),*];
    };
}

checkers! {
    "bank" ["transfer": "read"] |history, options| bank::check(history, &options.bank);
    "cas-register" [: "read" "write" "cas"] register;
    "closed-predicate" ["init": "txn"] |history, options| txn::predicates::check(history, &options.txn);
    "comments" ["write": "read"] |history, _| comments::check(history);
    "counter" ["add": "read"] |history, _| counter_reads::check(history);
    "g2" [: "insert"] |history, _| phantoms::check(history);
    "kv" ["put" "append": "get"] |history, _| linear::kv::check(history, &Budget::default());
    "list-append" [: "txn"] |history, options| txn::list_append::check(history, &options.txn);
    "long-fork" ["write": "txn" "read"] |history, _| txn::long_fork::check(history);
    "multi-register" [: "txn" "read" "write"] |history, options| {
        linear::multi_register::check(history, &options.initial, &Budget::default())
    };
    "mutex" [: "acquire" "release"] |history, _| linear::check_one(history, &Object::Mutex, &Budget::default());
    "register" [: "read" "write"] register;
    "rw-register" [: "txn"] |history, options| txn::rw_register::check_as_elle(history, &options.txn);
    "sequential" ["write": "read"] |history, _| sequential::check(history);
    "set" ["add": "read"] |history, _| set::check(history);
    "set-full" ["add": "read"] |history, options| match options.is_linearizable {
        true => set_full::check_linearizable(history, "add"),
        false => set_full::check(history, "add"),
    };
    "total-queue" ["enqueue": "dequeue" "drain"] |history, _| queue::check(history);
}

fn register(history: &History, options: &Options) -> linear::LinearResult {
    linear::check_one(history, &Object::Register(options.initial.clone()), &Budget::default())
}

impl Checker {
    /// Looks up a checker by name.
    pub fn named(name: &str) -> Option<&'static Checker> {
        ALL.iter().find(|checker| checker.name == name)
    }

    /// Whether the checker treats all operations as accesses to a single object. False for checkers that handle several
    /// keys or transactions.
    pub fn has_one_object(&self) -> bool {
        !self.operations.contains(&"txn") && !["g2", "kv", "sequential"].contains(&self.name)
    }

    /// Whether the checker expects each operation's value to be `[key, value]`.
    pub fn has_keys(&self, options: &Options) -> bool {
        options.is_independent || ["g2", "kv"].contains(&self.name)
    }

    /// Checks a history, separately for each key if `options.is_independent` is set.
    pub fn check(&self, history: &History, options: &Options) -> Checked {
        if !options.is_independent {
            return (self.check)(history, options);
        }
        let result = independent::check(history, |of_key| (self.check)(of_key, options));
        Checked::new(result.valid, &result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_checker_is_documented_and_has_a_name_of_its_own() {
        let documentation = include_str!("../../../../docs/checking.md");
        for checker in ALL {
            assert!(documentation.contains(&format!("`{}`", checker.name)), "{}", checker.name);
        }
        assert!(ALL.windows(2).all(|pair| pair[0].name < pair[1].name));
    }
}
