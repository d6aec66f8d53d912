//! A swap or a rollback stops at a loss that a conversion, a new default or an unread key would cause, and goes on
//! if the edit keeps the data.

use std::time::Duration;

use glomers_runtime::guest::Plugin;
use glomers_runtime::node::{Timeouts, require_restartable};
use glomers_test_support::driver::Driver;
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;
use serde_json::json;

use super::support::load_text;

/// A plugin with this state. `add` runs the statement, and `read` returns the state.
fn version(language: &Language, state: &str, add: &str) -> Plugin {
    let source = format!(
        "import {{ node }} from 'glomers';
        const state = node.state({state});
        node.on('add', () => {{ {add}; return {{ type: 'add_ok' }}; }});
        node.on('read', () => ({{ type: 'read_ok', state }}));
        node.on('stats', () => ({{ type: 'stats_ok', size: state.cents.toFixed() }}));"
    );
    load_text(language, &source)
}

#[test]
#[ignore = "suite: js"]
fn only_a_conversion_that_was_written_for_a_later_state_gets_it() {
    with_language("js", |language| {
        let third = "{ amount: 0 }, { version: 3, convert: ({ cents }) => ({ amount: cents }) }";
        let third = version(language, third, "state.amount += 1000");
        for (convert, rolls_back) in [
            ("({ euros, amount }) => ({ cents: 100 * (euros ?? amount) })", false),
            ("({ euros }, version) => (version === 1 ? { cents: 100 * euros } : undefined)", false),
            ("({ amount }, version) => (version === 3 ? { cents: amount } : undefined)", true),
        ] {
            let second = format!("{{ cents: 0 }}, {{ version: 2, convert: {convert} }}");
            let second = version(language, &second, "state.cents += 1000");
            let mut node: Driver = Driver::started(&second, &[]);
            node.try_swap(&third, false).unwrap();
            node.ask("add");
            node.ask("stats");
            assert_eq!(node.node.degradation().is_none(), rolls_back, "{convert}");
            assert_eq!(node.try_swap(&second, false).is_ok(), rolls_back, "{convert}");
            let expected = if rolls_back { json!({"cents": 1000}) } else { json!({"amount": 1000}) };
            assert_eq!(node.ask("read")["state"], expected, "{convert}");
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_default_does_not_hide_a_dropped_field() {
    with_language("js", |language| {
        let (old, add) = ("{ frozen: false, limit: 5 }", "state.frozen = true");
        let mut node: Driver = Driver::started(&version(language, old, add), &[]);
        node.ask("add");
        node.expect_refusal(
            &version(language, "{ locked: false, limit: 5, verbose: true }", ""),
            "`frozen` is dropped",
        );
        // This field still has its initial value, and so does its successor.
        node.try_swap(&version(language, "{ frozen: false, maximum: 5 }", ""), false).unwrap();
        assert_eq!(node.ask("read")["state"], json!({"frozen": true, "maximum": 5}));
    });
}

#[test]
#[ignore = "suite: js"]
fn a_key_whose_data_is_outside_the_state_must_be_read_or_converted() {
    with_language("js", |language| {
        let store = |key: &str, start: &str| {
            let source = format!(
                "import {{ disk, node }} from 'glomers';
                node.state({{}});
                let value; // glomers:cache
                node.onStart(() => {{ {start}; value = disk.read('{key}'); }});
                node.on('add', () => {{ disk.write('{key}', value = 7); return {{ type: 'add_ok' }}; }});
                node.on('read', () => ({{ type: 'read_ok', value }}));"
            );
            load_text(language, &source)
        };
        let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..Timeouts::default() };
        let mut node: Driver = Driver::new(&store("a", ""), timeouts, &[]);
        require_restartable(&mut node.node);
        node.init(&["n1"]);
        node.ask("add");
        node.expect_refusal(&store("b", ""), r#"would not read 1 of the stored keys ("a")"#);
        node.try_swap(
            &store("b", "if (!disk.read('b') && disk.read('a')) disk.write('b', disk.read('a'))"),
            false,
        )
        .unwrap();
        assert_eq!(node.ask("read")["value"], 7);
    });
}
