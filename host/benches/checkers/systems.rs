//! Made-up systems that keep every promise: what a process asks next, and what it is told.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};

use glomers_checker::history::{Kind, Value};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// A system under test, with all that its clients do.
pub trait System {
    /// What a process does next: the operation's name and its argument.
    fn next(&mut self, process: usize, rng: &mut ChaCha8Rng) -> (&'static str, Value);

    /// Carries an operation out at one instant. What it says is the completion.
    fn apply(&mut self, process: usize, f: &str, argument: &Value) -> (Kind, Value);

    /// What each process does after everything else.
    fn last(&self) -> Option<(&'static str, Value)> {
        None
    }
}

pub fn list(values: impl IntoIterator<Item = Value>) -> Value {
    values.into_iter().collect()
}

/// A set that is read once in so many operations.
pub struct Set {
    add: &'static str,
    read_every: usize,
    begun: usize,
    elements: Vec<Value>,
}

impl Set {
    pub fn read_a_thousand_times(add: &'static str, count: usize) -> Set {
        Set { add, read_every: count / 1_000, begun: 0, elements: Vec::new() }
    }
}

impl System for Set {
    fn next(&mut self, _process: usize, _rng: &mut ChaCha8Rng) -> (&'static str, Value) {
        self.begun += 1;
        match self.begun % self.read_every {
            0 => ("read", Value::Null),
            _ => (self.add, Value::from(self.begun as i64)),
        }
    }

    fn apply(&mut self, _process: usize, f: &str, argument: &Value) -> (Kind, Value) {
        if f == "read" {
            return (Kind::Ok, list(self.elements.iter().cloned()));
        }
        self.elements.push(argument.clone());
        (Kind::Ok, argument.clone())
    }

    fn last(&self) -> Option<(&'static str, Value)> {
        Some(("read", Value::Null))
    }
}

/// One register: reads, writes and compare-and-set of five values.
#[derive(Default)]
pub struct Register {
    pub value: Option<i64>,
    /// So many writes more have an unknown outcome.
    pub unknown: usize,
}

impl System for Register {
    fn next(&mut self, _process: usize, rng: &mut ChaCha8Rng) -> (&'static str, Value) {
        let mut value = || Value::from(rng.random_range(0..5i64));
        let (one, other) = (value(), value());
        let of_key = |value| list([Value::from(0), value]);
        match rng.random_range(0..3) {
            0 => ("read", of_key(Value::Null)),
            1 => ("write", of_key(one)),
            _ => ("cas", of_key(list([one, other]))),
        }
    }

    fn apply(&mut self, _process: usize, f: &str, argument: &Value) -> (Kind, Value) {
        let value = &argument.as_list().expect("key and value")[1];
        match f {
            "read" => {
                let Some(value) = self.value else { return (Kind::Fail, argument.clone()) };
                (Kind::Ok, list([Value::from(0), Value::from(value)]))
            }
            "write" => {
                self.value = value.as_i64();
                let is_known = self.unknown == 0;
                self.unknown = self.unknown.saturating_sub(1);
                (if is_known { Kind::Ok } else { Kind::Info }, argument.clone())
            }
            _ => {
                let [from, to] = value.as_list().expect("two values") else { panic!("two values") };
                if self.value.is_none() || self.value != from.as_i64() {
                    return (Kind::Fail, argument.clone());
                }
                self.value = to.as_i64();
                (Kind::Ok, argument.clone())
            }
        }
    }
}

/// The keys of transactions: ten at a time, each replaced after sixteen writes.
#[derive(Default)]
pub struct Keys {
    active: Vec<(i64, i64)>,
    next: i64,
}

impl Keys {
    fn transaction(&mut self, write: &str, rng: &mut ChaCha8Rng) -> Value {
        while self.active.len() < 10 {
            self.active.push((self.next, 0));
            self.next += 1;
        }
        list((0..rng.random_range(1..=4)).map(|_| {
            let slot = rng.random_range(0..10);
            let (key, writes) = self.active[slot];
            if rng.random() {
                return list([Value::from("r"), Value::from(key), Value::Null]);
            }
            self.active[slot].1 += 1;
            if writes + 1 == 16 {
                self.active[slot] = (self.next, 0);
                self.next += 1;
            }
            list([Value::from(write), Value::from(key), Value::from(writes + 1)])
        }))
    }
}

/// Carries out a transaction's micro-operations: `read` says what a key holds, `write` changes it.
pub fn transact(argument: &Value, mut each: impl FnMut(i64, Option<&Value>) -> Value) -> (Kind, Value) {
    let micro = |op: &Value| {
        let [f, key, value] = op.as_list().expect("a list") else { panic!("three parts") };
        let written = (f.as_str() != Some("r")).then_some(value);
        let value = each(key.as_i64().expect("a number"), written);
        list([f.clone(), key.clone(), value])
    };
    (Kind::Ok, list(argument.as_list().expect("micro-operations").iter().map(micro)))
}

#[derive(Default)]
pub struct Lists {
    keys: Keys,
    lists: HashMap<i64, Vec<Value>>,
}

impl System for Lists {
    fn next(&mut self, _process: usize, rng: &mut ChaCha8Rng) -> (&'static str, Value) {
        ("txn", self.keys.transaction("append", rng))
    }

    fn apply(&mut self, _process: usize, _f: &str, argument: &Value) -> (Kind, Value) {
        transact(argument, |key, written| match written {
            None => self.lists.get(&key).map_or(Value::Null, |values| list(values.iter().cloned())),
            Some(value) => {
                self.lists.entry(key).or_default().push(value.clone());
                value.clone()
            }
        })
    }
}

#[derive(Default)]
pub struct Registers {
    keys: Keys,
    values: HashMap<i64, Value>,
}

impl System for Registers {
    fn next(&mut self, _process: usize, rng: &mut ChaCha8Rng) -> (&'static str, Value) {
        ("txn", self.keys.transaction("w", rng))
    }

    fn apply(&mut self, _process: usize, _f: &str, argument: &Value) -> (Kind, Value) {
        transact(argument, |key, written| match written {
            None => self.values.get(&key).cloned().unwrap_or_default(),
            Some(value) => {
                self.values.insert(key, value.clone());
                value.clone()
            }
        })
    }
}

/// Ten logs: half the operations send a message, the others poll up to ten of each log.
#[derive(Default)]
pub struct Logs {
    keys: i64,
    logs: BTreeMap<i64, Vec<Value>>,
    /// For each process that has been assigned its keys, how far it has read each.
    positions: HashMap<usize, BTreeMap<i64, usize>>,
    sent: i64,
}

impl Logs {
    pub fn of(keys: i64) -> Logs {
        Logs { keys, ..Logs::default() }
    }
}

impl System for Logs {
    fn next(&mut self, process: usize, rng: &mut ChaCha8Rng) -> (&'static str, Value) {
        if let Entry::Vacant(positions) = self.positions.entry(process) {
            positions.insert(BTreeMap::new());
            return ("assign", list((0..self.keys).map(|key| Value::from(key.to_string().as_str()))));
        }
        if rng.random() {
            return ("poll", list([list([Value::from("poll")])]));
        }
        self.sent += 1;
        let key = Value::from(rng.random_range(0..self.keys).to_string().as_str());
        ("send", list([list([Value::from("send"), key, Value::from(self.sent)])]))
    }

    fn apply(&mut self, process: usize, f: &str, argument: &Value) -> (Kind, Value) {
        match f {
            "assign" => (Kind::Ok, argument.clone()),
            "send" => {
                let send = argument.as_list().expect("one send")[0].as_list().expect("three parts");
                let key: i64 = send[1].as_str().expect("a key").parse().expect("a number");
                let log = self.logs.entry(key).or_default();
                log.push(send[2].clone());
                let placed = list([Value::from(log.len() as i64 - 1), send[2].clone()]);
                (Kind::Ok, list([list([send[0].clone(), send[1].clone(), placed])]))
            }
            _ => {
                let positions = self.positions.entry(process).or_default();
                let polled = self.logs.iter().filter_map(|(key, log)| {
                    let position = positions.entry(*key).or_default();
                    // With many keys a poll lists those that have something new.
                    if self.keys > 10 && *position == log.len() {
                        return None;
                    }
                    let messages = log.iter().enumerate().skip(*position).take(10);
                    let messages: Vec<Value> = messages
                        .map(|(offset, message)| list([Value::from(offset as i64), message.clone()]))
                        .collect();
                    *position += messages.len();
                    Some((Value::from(key.to_string().as_str()), Value::List(messages)))
                });
                (Kind::Ok, list([list([Value::from("poll"), Value::Map(polled.collect())])]))
            }
        }
    }

    fn last(&self) -> Option<(&'static str, Value)> {
        Some(("poll", list([list([Value::from("poll")])])))
    }
}

/// A counter that is read at the end.
pub struct Counter {
    pub lowest: i64,
    pub total: i64,
}

impl System for Counter {
    fn next(&mut self, _process: usize, rng: &mut ChaCha8Rng) -> (&'static str, Value) {
        ("add", Value::from(rng.random_range(self.lowest..=5)))
    }

    fn apply(&mut self, _process: usize, f: &str, argument: &Value) -> (Kind, Value) {
        if f == "read" {
            return (Kind::Ok, Value::from(self.total));
        }
        self.total += argument.as_i64().expect("a number");
        (Kind::Ok, argument.clone())
    }

    fn last(&self) -> Option<(&'static str, Value)> {
        Some(("read", Value::Null))
    }
}

#[derive(Default)]
pub struct Ids(u64);

impl System for Ids {
    fn next(&mut self, _process: usize, _rng: &mut ChaCha8Rng) -> (&'static str, Value) {
        ("generate", Value::Null)
    }

    fn apply(&mut self, process: usize, _f: &str, _argument: &Value) -> (Kind, Value) {
        self.0 += 1;
        (Kind::Ok, Value::from(format!("n{process}-{}", self.0).as_str()))
    }
}

pub struct Echo;

impl System for Echo {
    fn next(&mut self, _process: usize, rng: &mut ChaCha8Rng) -> (&'static str, Value) {
        ("echo", Value::from(format!("Please echo {}", rng.random_range(0..128)).as_str()))
    }

    fn apply(&mut self, _process: usize, _f: &str, argument: &Value) -> (Kind, Value) {
        (Kind::Ok, Value::Map([(Value::from("echo"), argument.clone())].into()))
    }
}
