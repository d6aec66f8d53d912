//! Checks two concurrent queues against a sequential model. The queue with a single shard is linearizable. The sharded
//! queue loses no elements, but reorders them.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::{iter, thread};

use glomers_checker::{Error, History, Model, Recorder, Valid, check_model};
use serde::Serialize;

/// The specification: first in, first out.
#[derive(Clone, Default, Serialize)]
struct Fifo(VecDeque<usize>);

impl Model for Fifo {
    type Input = Option<usize>;
    type Output = Option<usize>;

    fn step(&mut self, name: &str, element: Option<usize>) -> Option<usize> {
        if name == "pop" {
            return self.0.pop_front();
        }
        self.0.extend(element);
        None
    }
}

/// The system under test.
struct ShardedQueue(Vec<Mutex<VecDeque<usize>>>);

impl ShardedQueue {
    fn push(&self, element: usize) {
        self.0[element % self.0.len()].lock().unwrap().push_back(element);
    }

    fn pop(&self) -> Option<usize> {
        self.0.iter().find_map(|shard| shard.lock().unwrap().pop_front())
    }
}

/// Two clients push concurrently, then a third drains the queue.
fn run(shards: usize) -> Result<History, Error> {
    let queue = &ShardedQueue(iter::repeat_with(Mutex::default).take(shards).collect());
    let recorder = &Recorder::new();
    let produce = |client, elements: [usize; 2]| {
        for element in elements {
            let push = recorder.invoke(client, "push", element);
            queue.push(element);
            push.ok(());
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| produce(0, [1, 2]));
        scope.spawn(|| produce(1, [3, 4]));
    });
    for _ in 0..4 {
        let pop = recorder.invoke(2, "pop", ());
        pop.ok(queue.pop());
    }
    recorder.history()
}

fn main() -> Result<(), Error> {
    for (shards, expected) in [(1, Valid::True), (2, Valid::False)] {
        let result = check_model(Fifo::default(), &run(shards)?);
        println!("shards = {shards}: {result}");
        assert_eq!(result.valid, expected);
    }
    Ok(())
}
