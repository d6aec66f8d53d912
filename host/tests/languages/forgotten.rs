//! The host refuses a swap that would reset top-level variables, and names them. In these plugins, their names begin with `lost`.

mod patterns;
mod sharing;

use glomers_runtime::node::{Otherwise, SwapOptions};
use glomers_test_support::driver::Driver;
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;

use super::support::{build_source, host, load_text, read_source};

fn check(language: &Language) {
    let source = read_source("forgotten", language);
    let plugin = load_text(language, &source);
    let mut node: Driver = Driver::started(&plugin, &[]);
    assert_eq!(node.take_warnings().to_lowercase().contains("peers"), language.name == "go");
    node.try_swap(&plugin, false).expect("nothing has changed yet");
    for requests in [1, 500] {
        (0..requests).for_each(|_| assert_eq!(node.ask("generate")["type"], "generate_ok"));
        let (now_ns, options) = (node.world().now_ns, SwapOptions::default().check(true));
        node.node.swap_with(now_ns, &plugin, Otherwise::Refuse, options).unwrap();
        let check = std::iter::from_fn(|| node.node.take_swap_event()).last();
        assert!(format!("{check:?}").contains("the swap would reset `lost"), "{check:?}");
        let warning = node.try_swap(&plugin, false).unwrap_err();
        node.try_swap(&plugin, true).unwrap();
        let (_, list) = warning.split_once("the swap would reset ").unwrap();
        let named: Vec<_> =
            list.split("), ").filter_map(|it| it.strip_prefix('`')?.split_once("` (plugin.")).collect();
        assert_eq!(named.len(), 4, "{warning}");
        for (name, place) in named {
            let line = 1 + source.lines().position(|line| line.contains(name)).unwrap();
            assert!(name.starts_with("lost") && place.ends_with(&format!(":{line}")), "{warning}");
        }
    }
    let place = tempfile::tempdir().unwrap();
    build_source(place.path(), "mine", language, &source);
    let test = "test -w unique-ids --plugin mine --nemesis swap=mine --nemesis-interval 1 --rate 50 --time-limit 3 --seed 1";
    let verdict = String::from_utf8(host(place.path(), &test.split(' ').collect::<Vec<_>>()).stdout).unwrap();
    assert!(verdict.contains("the swap would reset `lost") && !verdict.contains("INVALID"), "{verdict}");
}

crate::each_language!(@suites check go "suite: go" js "suite: js" python "suite: python");

#[test]
#[ignore = "suite: js"]
fn a_refusal_names_the_variable_that_a_loop_sends() {
    with_language("js", |language| {
        let gossip = "node.onStart(() => setInterval(() => node.send('n2', { type: 'all', ids: [...lostSeen] }), 200));";
        let plugin = load_text(language, &(read_source("forgotten", language) + gossip));
        let mut node: Driver = Driver::started(&plugin, &[]);
        node.ask("generate");
        node.expect_refusal(&plugin, "`lostSeen` (plugin.js:4)");
    });
}

#[test]
#[ignore = "suite: js"]
fn a_swap_waits_only_for_a_variable_that_a_task_resets() {
    with_language("js", |language| {
        for (reset, is_swapped) in [("isBusy = false", true), ("", false)] {
            let source = format!(
                "import {{ node, sleep }} from 'glomers';
                node.state({{ total: 0 }});
                let isBusy = false;
                node.onStart(async () => {{ for (;;) {{ await sleep(500); {reset} }} }});
                node.on('work', () => {{ isBusy = true; return {{ type: 'work_ok' }}; }});"
            );
            let plugin = load_text(language, &source);
            let mut node: Driver = Driver::started(&plugin, &[]);
            node.ask("work");
            let asked_ns = node.world().now_ns;
            match node.try_swap(&plugin, false) {
                Ok(()) => assert!(is_swapped && node.world().now_ns > asked_ns),
                Err(reason) => assert!(!is_swapped && reason.contains("would reset `isBusy`"), "{reason}"),
            }
        }
    });
}
