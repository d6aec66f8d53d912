//! Files that claim to be plugins: a real one with bytes changed, and those of `corpus/modules`, which are valid and which no
//! compiler would make. `smith/` makes more of them.

use std::time::Duration;

use bolero::{ValueGenerator, check, produce};
use glomers_toolchains::componentize;

use super::damage::{Damage, Input, corpus, damaged};
use super::world::{CLIENT, Subject, load};

/// A small plugin.
const PLUGIN: &str = include_str!("../../core/runtime/src/node/tests/guest-0.1.0.wat");

/// What a plugin that loops costs.
const EVENT_TIMEOUT: Duration = Duration::from_millis(200);

/// Has a component live as a node for a while, if it is a plugin. Says whether it is.
fn live(wasm: &[u8]) -> bool {
    let plugin = match load(wasm) {
        Ok(plugin) => plugin,
        Err(reason) => {
            assert_eq!(reason.to_string().lines().count(), 1, "{reason}");
            return false;
        }
    };
    let Some(mut node) = Subject::new(&plugin, EVENT_TIMEOUT) else { return true };
    node.tell(CLIENT, true, r#""type":"x""#);
    node.tell("n2", false, r#""type":"y","in_reply_to":1"#);
    node.act(|node, _| node.inspect().map(drop));
    node.pass(Duration::from_secs(10));
    true
}

#[test]
fn a_damaged_plugin_is_refused_in_one_line_or_runs_in_its_bounds() {
    let plugin = wat::parse_str(PLUGIN).expect("a component");
    assert!(live(&plugin));
    let damaged = produce::<Vec<Damage>>().with().len(1usize..4).map_gen(move |damages| {
        let mut plugin = plugin.clone();
        damages.iter().for_each(|damage| damage.apply(&mut plugin));
        Input(plugin)
    });
    check!().with_generator(damaged).with_iterations(300).for_each(|Input(wasm)| {
        live(wasm);
    });
}

#[test]
fn whatever_is_valid_is_a_plugin() {
    for file in std::fs::read_dir(corpus("modules")).expect("there are some") {
        let file = file.expect("it can be read").path();
        let module = std::fs::read(&file).expect("it can be read");
        let component = componentize(&module, "plugin");
        let component = component.unwrap_or_else(|error| panic!("{}: {error:#}", file.display()));
        assert!(live(&component), "{}", file.display());
    }
}

#[test]
fn a_damaged_module_is_refused_or_runs_in_its_bounds() {
    check!().with_generator(damaged("modules")).with_iterations(100).for_each(|Input(module)| {
        if let Ok(component) = componentize(module, "plugin") {
            live(&component);
        }
    });
}
