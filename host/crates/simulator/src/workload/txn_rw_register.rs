//! The `txn-rw-register` workload: transactions that read and write registers (spec §9.10).

use glomers_checker::checker::txn::rw_register;

use super::awkward::Layout;
use super::reply::Type;
use super::{Descriptor, OperationKind, Schema, txn};

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    flags: txn::FLAGS,
    recorded_flags: &["consistency-models"],
    expects_replication: true,
    awkward_values: Some(Layout {
        depth: 3,
        visit_field: |name, field, visit| txn::visit_field(name, field, false, visit),
    }),
    ..Descriptor::new("txn-rw-register", &txn::TxnProbes, |options| DIALECT.begin(options))
};

static OPERATIONS: [OperationKind; 1] = [OperationKind::writing(
    "txn",
    Type::List(&Type::OneOf(&[
        Type::Tuple(&[Type::Word("r"), Type::Any, Type::Null]),
        Type::Tuple(&[Type::Word("w"), Type::Any, Type::Any]),
    ])),
)];

static TXN_OK: Schema = Schema::with(
    "txn_ok",
    "txn",
    Type::List(&Type::OneOf(&[
        Type::Tuple(&[Type::Word("r"), Type::Any, Type::Any]),
        Type::Tuple(&[Type::Word("w"), Type::Any, Type::Any]),
    ])),
);

static DIALECT: txn::Dialect =
    txn::Dialect { write: "w", operations: &OPERATIONS, reply: &TXN_OK, check: rw_register::check };

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use glomers_checker::checker::Valid;
    use glomers_checker::history::Value;

    use super::super::simulation::{Answer, Simulation};
    use super::super::txn::tests::replied;

    /// Simulates registers that execute each transaction atomically. `seen` can distort the result of a read.
    fn run(seen: impl Fn(i64, Option<i64>) -> Option<i64>) -> Simulation {
        let mut registers: BTreeMap<i64, i64> = BTreeMap::new();
        Simulation::of("txn-rw-register").run(200, |_, request| {
            replied(request, |f, key, argument| {
                if f == "r" {
                    return seen(key, registers.get(&key).copied()).map_or(Value::Null, Value::Int);
                }
                registers.insert(key, argument.as_i64().unwrap());
                argument.clone()
            })
        })
    }

    #[test]
    fn transactions_read_null_and_write() {
        let requests = run(|_, value| value).requests;
        assert!(requests.iter().all(|request| request.starts_with(r#"{"type":"txn","txn":[["#)));
        assert!(requests.iter().any(|request| request.contains(r#"["w",9,1]"#)));
        assert!(requests.iter().any(|request| request.contains(r#"["r",9,null]"#)));
    }

    #[test]
    fn transactions_one_after_another_are_strict_serializable() {
        let checked = run(|_, value| value).check();
        assert_eq!(checked.valid, Valid::True, "{:?}", checked.violations);
    }

    #[test]
    fn a_stale_read_is_invalid_and_reported() {
        let checked =
            run(|key, value| if key == 9 { value.map(|value| value.min(2)) } else { value }).check();
        assert_eq!(checked.valid, Valid::False);
        assert!(
            checked.violations.iter().any(|finding| finding.text.contains(r#"["r",9,2]"#)),
            "{:?}",
            checked.violations
        );
    }

    #[test]
    fn an_append_in_a_register_reply_is_malformed() {
        let simulation = Simulation::of("txn-rw-register")
            .run(1, |_, _| Answer::Reply(r#"{"type":"txn_ok","txn":[["append",1,5]]}"#.to_owned()));
        let completion = simulation.history().completions().next().unwrap();
        let fault =
            r#"`txn[0]` must be ["r", anything, anything] or ["w", anything, anything], got ["append",1,5]"#;
        assert_eq!(completion.exception.as_deref(), Some(fault));
    }
}
