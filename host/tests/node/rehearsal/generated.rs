//! Seeded swaps of a large state under load, with refusals, second saves, failed forks, and kills of the node and of its
//! copies in every phase.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use glomers_test_support::process::{PATIENCE, eventually};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::forks::{FAULTS, PER_SWAP, UNCHECKED};
use super::{LARGE, Ledger, REFUSED, SWAPPED};

/// A client that keeps a few writes open. The value of each is its request's ID.
struct Load {
    ledger: Ledger,
    open: BTreeSet<u64>,
    acknowledged: BTreeSet<u64>,
}

impl Load {
    fn collect(&mut self, lines: Vec<String>) {
        for line in lines {
            let reply = serde_json::from_str::<Value>(&line).unwrap()["body"].take();
            assert_eq!(reply["type"], "done", "{reply}\n{}", self.ledger.process.logged());
            self.acknowledged.extend(self.open.take(&reply["in_reply_to"].as_u64().unwrap()));
        }
    }

    #[track_caller]
    fn until(&mut self, mut is_reached: impl FnMut(&Ledger) -> bool) {
        let began = Instant::now();
        while !is_reached(&self.ledger) {
            assert!(began.elapsed() < PATIENCE, "{}", self.ledger.process.logged());
            if self.open.len() < 4 {
                self.open.insert(self.ledger.send(json!({"type": "add", "value": self.ledger.last_id + 1})));
            }
            std::thread::sleep(Duration::from_millis(10));
            let lines = self.ledger.process.available_lines();
            self.collect(lines);
        }
    }

    #[track_caller]
    fn assert_nothing_is_lost(&mut self) {
        while !self.open.is_empty() {
            let line = self.ledger.process.hear();
            self.collect(vec![line]);
        }
        let entries: BTreeSet<u64> = serde_json::from_value(self.ledger.read()["entries"].take()).unwrap();
        let lost = Vec::from_iter(self.acknowledged.difference(&entries));
        assert!(lost.is_empty(), "{lost:?}\n{}", self.ledger.process.logged());
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    None,
    Refusal,
    SecondSave,
    /// One fork fails, or its copy is killed.
    BadFork,
    KillInRehearsal,
    /// The node is killed after a random share of the time that the last swap took, which covers the pause.
    KillAtRandom,
    KillAfterSwap,
}

fn swaps_lose_nothing(seed: u64, swaps: usize) {
    use Event::{BadFork, KillAfterSwap, KillAtRandom, KillInRehearsal, Refusal, SecondSave};
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut load = Load { ledger: Ledger::large(), open: BTreeSet::new(), acknowledged: BTreeSet::new() };
    let (mut seen, mut swap_time) = (BTreeMap::<_, usize>::new(), Duration::ZERO);
    let events = [Event::None, Refusal, SecondSave, BadFork, KillInRehearsal, KillAtRandom, KillAfterSwap];
    for round in 0..swaps {
        let event = events[if round < events.len() { round } else { random.random_range(0..events.len()) }];
        let (letter, start, began) =
            (['B', 'A'][round % 2], load.ledger.process.logged().len(), Instant::now());
        let logs = |text| move |ledger: &Ledger| ledger.process.logged()[start..].contains(text);
        let is_rehearsing = |ledger: &Ledger| !ledger.process.children().is_empty() || logs(SWAPPED)(ledger);
        if event == SecondSave {
            load.ledger.swap('L');
            load.until(is_rehearsing);
        }
        if event == BadFork {
            load.ledger.disturb(FAULTS[random.random_range(0..2)], random.random_range(1..=PER_SWAP));
        }
        load.ledger.swap(if event == Refusal { 'D' } else { letter });
        match event {
            Event::None | SecondSave => {
                load.until(logs(SWAPPED));
                swap_time = began.elapsed();
                load.until(|ledger| ledger.process.children().is_empty());
            }
            Refusal => load.until(logs(REFUSED)),
            BadFork => {
                load.until(|ledger| logs(SWAPPED)(ledger) || logs(UNCHECKED)(ledger));
                if !logs(SWAPPED)(&load.ledger) {
                    load.ledger.swap(letter);
                    load.until(logs(SWAPPED));
                }
            }
            KillInRehearsal => load.until(is_rehearsing),
            KillAtRandom => {
                let delay = swap_time.mul_f64(random.random_range(0.5..1.1));
                load.until(|_| began.elapsed() >= delay);
            }
            KillAfterSwap => load.until(logs(SWAPPED)),
        }
        let log = load.ledger.process.logged()[start..].to_owned();
        let is_unchecked = event == BadFork && log.contains(UNCHECKED);
        assert!(log.contains(REFUSED) == (event == Refusal || is_unchecked), "{log}");
        if event >= KillInRehearsal {
            load.open.clear();
            load.ledger.restart(letter, LARGE);
        }
        load.assert_nothing_is_lost();
        eventually("all copies to end", || load.ledger.processes() == 1);
        *seen.entry(event).or_default() += 1;
    }
    println!("{seen:?}; {} writes", load.acknowledged.len());
    assert!(!load.acknowledged.is_empty(), "the swaps must have a load");
}

#[test]
fn each_kind_of_interrupted_swap_loses_nothing() {
    swaps_lose_nothing(1, 7);
}

#[test]
#[ignore = "suite: rehearsals"]
fn two_hundred_swaps_lose_nothing() {
    swaps_lose_nothing(2, 200);
}
