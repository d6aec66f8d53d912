//! The `txn-list-append` workload: transactions that read lists and append to them (spec §9.9).

use glomers_checker::checker::txn::list_append;

use super::awkward::Layout;
use super::reply::Type;
use super::{Descriptor, OperationKind, Schema, txn};

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    flags: txn::FLAGS,
    recorded_flags: &["consistency-models"],
    awkward_values: Some(Layout {
        depth: 4,
        visit_field: |name, field, visit| txn::visit_field(name, field, true, visit),
    }),
    ..Descriptor::new("txn-list-append", &txn::TxnProbes, |options| DIALECT.begin(options))
};

static OPERATIONS: [OperationKind; 1] = [OperationKind::writing(
    "txn",
    Type::List(&Type::OneOf(&[
        Type::Tuple(&[Type::Word("r"), Type::Any, Type::Null]),
        Type::Tuple(&[Type::Word("append"), Type::Any, Type::Any]),
    ])),
)];

static TXN_OK: Schema = Schema::with(
    "txn_ok",
    "txn",
    Type::List(&Type::OneOf(&[
        Type::Tuple(&[Type::Word("r"), Type::Any, Type::List(&Type::Any)]),
        Type::Tuple(&[Type::Word("append"), Type::Any, Type::Any]),
    ])),
);

static DIALECT: txn::Dialect =
    txn::Dialect { write: "append", operations: &OPERATIONS, reply: &TXN_OK, check: list_append::check };

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use glomers_checker::checker::Valid;
    use glomers_checker::history::Value;

    use super::super::named;
    use super::super::simulation::{Answer, Simulation, options};
    use super::super::txn::tests::replied;

    type Lists = BTreeMap<i64, Vec<i64>>;

    /// Executes a transaction on `lists`, and silently skips the appends that `drops` selects.
    fn execute(lists: &mut Lists, request: &Value, drops: impl Fn(i64, i64) -> bool) -> Answer {
        replied(request, |f, key, argument| {
            if f == "r" {
                return lists.get(&key).cloned().map_or(Value::Null, Value::from);
            }
            let element = argument.as_i64().unwrap();
            if !drops(key, element) {
                lists.entry(key).or_default().push(element);
            }
            argument.clone()
        })
    }

    fn run(drops: impl Fn(i64, i64) -> bool) -> Simulation {
        let mut lists = Lists::new();
        Simulation::of("txn-list-append").run(200, |_, request| execute(&mut lists, request, &drops))
    }

    #[test]
    fn transactions_read_null_and_append() {
        let request = &run(|_, _| false).requests[0];
        let request = Value::from_json(request).unwrap();
        for micro_op in request.get("txn").unwrap().as_list().unwrap() {
            match micro_op.as_list().unwrap() {
                [f, Value::Int(_), Value::Null] => assert_eq!(f.as_str(), Some("r")),
                [f, Value::Int(_), Value::Int(1..)] => assert_eq!(f.as_str(), Some("append")),
                other => panic!("{other:?}"),
            }
        }
    }

    #[test]
    fn transactions_one_after_another_are_strict_serializable() {
        let checked = run(|_, _| false).check();
        assert_eq!(checked.valid, Valid::True, "{:?}", checked.violations);
    }

    #[test]
    fn a_lost_append_is_invalid_and_reported() {
        let simulation = run(|key, element| key == 9 && element == 2);
        let checked = simulation.check();
        assert_eq!(checked.valid, Valid::False);
        assert!(checked.to_string().contains("key 9"), "{:?}", checked.violations);
    }

    #[test]
    fn a_stale_replica_is_not_strict_serializable_but_serializable() {
        let stale_reads = |models: &str| {
            let (mut lists, mut replica) = (Lists::new(), Lists::new());
            let mut count = 0;
            let mut options = options();
            options.flags.txn.consistency_models = models.to_owned();
            let simulation = Simulation::with("txn-list-append", options, 0).run(300, |_, request| {
                let micro_ops = request.get("txn").unwrap().as_list().unwrap();
                let reads_only = micro_ops.iter().all(|op| op.as_list().unwrap()[0].as_str() == Some("r"));
                let answer =
                    execute(if reads_only { &mut replica } else { &mut lists }, request, |_, _| false);
                count += 1;
                if count % 20 == 0 {
                    replica.clone_from(&lists);
                }
                answer
            });
            simulation.check().valid
        };
        assert_eq!(stale_reads("strict-serializable"), Valid::False);
        assert_eq!(stale_reads("serializable"), Valid::True);
    }

    #[test]
    fn a_read_must_be_a_list_or_null() {
        let simulation = Simulation::of("txn-list-append")
            .run(1, |_, _| Answer::Reply(r#"{"type":"txn_ok","txn":[["r",1,null],["r",1,5]]}"#.to_owned()));
        let completion = simulation.history().completions().next().unwrap();
        let fault =
            r#"`txn[1]` must be ["r", anything, array] or ["append", anything, anything], got ["r",1,5]"#;
        assert_eq!(completion.exception.as_deref(), Some(fault));
    }

    #[test]
    fn an_unknown_model_is_refused() {
        let mut options = options();
        options.flags.txn.consistency_models = "serializable,perfect".to_owned();
        let error = named("txn-list-append", &options).err().unwrap();
        assert!(error.starts_with("--consistency-models: ") && error.contains("perfect"), "{error}");
    }
}
