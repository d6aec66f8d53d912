//! Sequences of transitions, without a node. A version is named by a letter, and the first one is `A`.

use std::sync::LazyLock;

use super::*;
use crate::guest::{Cache, Sandbox};

fn version(letter: u8) -> Plugin {
    static PLUGIN: LazyLock<Plugin> = LazyLock::new(|| {
        let wasm = glomers_test_support::plugins::component("puppet");
        Plugin::load(&Sandbox::new().unwrap(), &Cache::for_user(), &wasm).unwrap()
    });
    let mut plugin = PLUGIN.clone();
    plugin.digest = [letter; 32].into();
    plugin
}

fn letter(digest: blake3::Hash) -> char {
    digest.as_bytes()[0].into()
}

fn request(swapper: &mut Swapper, plugin: Plugin) {
    let (otherwise, options) = (Otherwise::Refuse, SwapOptions::default());
    swapper.set_request(
        0,
        0,
        SwapRequest {
            plugin,
            otherwise,
            options,
            on_loss: OnLoss::Refuse,
            editor: None,
            was_replayed: false,
            awaits_jobs: false,
        },
    );
}

/// Applies the transitions that these words name. A letter is a complete swap to that version.
fn after(script: &str) -> Swapper {
    let (mut swapper, mut running) = (Swapper::new(), version(b'A'));
    for word in script.split_whitespace() {
        match word.as_bytes() {
            b"request" => request(&mut swapper, version(b'Z')),
            b"block" => swapper.block_request(),
            b"refuse" => drop(swapper.end_request()),
            b"restart" => swapper.restart_wait(0),
            b"pass" => swapper.end_probation(),
            b"crash" => swapper.crash(0, 0, Trap::new("a panic")),
            b"degrade" => swapper.degrade(String::new(), Retry::Never),
            b"degrade-for-now" => swapper.degrade(String::new(), Retry::WhenIdle),
            b"roll-back" => {
                let failed = std::mem::replace(&mut running, swapper.previous_version().unwrap());
                swapper.roll_back(0, failed.digest);
            }
            &[letter] => {
                request(&mut swapper, version(letter));
                swapper.swap_in(0, std::mem::replace(&mut running, version(letter)));
                swapper.end_request();
            }
            _ => panic!("{word} is not a transition"),
        }
        if swapper.has_wait() {
            swapper.release_held();
        }
    }
    swapper
}

#[test]
fn the_states_follow_the_diagram_and_determine_the_goal() {
    for (script, expected) in [
        ("", ("stable", "none", None)),
        ("request", ("stable", "waiting", Some(Goal::Swap))),
        ("request block", ("stable", "blocked", Some(Goal::Swap))),
        ("request block request", ("stable", "waiting", Some(Goal::Swap))),
        ("request block refuse", ("stable", "none", None)),
        ("A", ("stable", "none", None)),
        ("B", ("probation", "none", None)),
        ("B pass", ("stable", "none", None)),
        ("B crash crash", ("rolling back", "none", Some(Goal::Rollback))),
        ("B request block crash restart", ("rolling back", "waiting", Some(Goal::Rollback))),
        ("B crash roll-back", ("stable", "none", None)),
        ("B crash request roll-back", ("stable", "waiting", Some(Goal::Swap))),
        ("B C crash roll-back", ("probation", "none", None)),
        ("B crash degrade-for-now", ("degraded", "none", Some(Goal::Rollback))),
        ("B crash degrade-for-now request", ("degraded", "waiting", Some(Goal::Swap))),
        ("B crash degrade-for-now roll-back", ("stable", "none", None)),
        ("B crash degrade-for-now degrade", ("degraded", "none", Some(Goal::Refresh))),
        ("B crash degrade crash pass", ("degraded", "none", Some(Goal::Refresh))),
        ("B crash degrade C", ("probation", "none", None)),
        ("B crash degrade A", ("stable", "none", None)),
    ] {
        let swapper = after(script);
        let health = match swapper.health {
            Health::Stable => "stable",
            Health::Probation(_) => "probation",
            Health::RollingBack(_) => "rolling back",
            Health::Degraded(..) => "degraded",
        };
        let request = match swapper.request {
            RequestState::None => "none",
            RequestState::Waiting(_) => "waiting",
            RequestState::Blocked(_) => "blocked",
        };
        assert_eq!((health, request, swapper.goal()), expected, "{script}");
        assert_eq!(swapper.has_wait(), swapper.goal().is_some(), "{script}");
    }
}

#[test]
fn the_fallbacks_keep_the_last_stable_version_and_none_that_has_crashed() {
    for (script, expected) in [
        ("B B", ("A", None)),
        ("B A", ("B", None)),
        ("B pass C", ("B", None)),
        ("B C D E F G", ("ADEF", None)),
        ("B C crash roll-back", ("A", Some('C'))),
        ("B crash roll-back A", ("", Some('B'))),
        ("B crash roll-back C", ("A", None)),
        ("B crash degrade C", ("A", Some('B'))),
        ("B crash degrade pass C", ("", Some('B'))),
    ] {
        let swapper = after(script);
        let fallbacks: String = swapper.fallbacks().iter().map(|plugin| letter(plugin.digest)).collect();
        assert_eq!((&*fallbacks, swapper.rejected.map(letter)), expected, "{script}");
    }
}

#[test]
fn a_node_that_ends_gets_its_held_requests_back_and_holds_no_more() {
    let mut swapper = after("B crash request");
    assert!(swapper.hold("c1", "{}", 0));
    assert_eq!((swapper.abort().len(), swapper.goal()), (1, None));
    assert!(!swapper.hold("c1", "{}", 0));
}
