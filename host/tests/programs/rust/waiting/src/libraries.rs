//! Waits with crossbeam, flume, and the parts of smol that compile for WASI.

use std::{io, process};

use futures_lite::io::BufReader;
use futures_lite::prelude::*;

use crate::{Node, read_on_thread, std_channel};

pub fn run(node: Node, mode: &str) {
    match mode {
        "crossbeam-select" => {
            let (sender, lines) = crossbeam_channel::bounded(0);
            read_on_thread(move |line| sender.send(line).unwrap());
            node.serve(|timeout| {
                crossbeam_channel::select! {
                    recv(lines) -> line => line.ok(),
                    recv(crossbeam_channel::after(timeout)) -> _ => None,
                }
            });
        }
        "flume-timeout" => {
            let (sender, lines) = flume::unbounded();
            read_on_thread(move |line| sender.send(line).unwrap());
            node.serve(|timeout| lines.recv_timeout(timeout).ok());
        }
        "smol-executor" => {
            let executor = async_executor::Executor::new();
            let mut lines = BufReader::new(blocking::Unblock::new(io::stdin())).lines();
            node.serve(|timeout| {
                let input = async { lines.next().await.unwrap_or_else(|| process::exit(0)).ok() };
                let timer = executor.spawn(async move {
                    futures_timer::Delay::new(timeout).await;
                    None
                });
                futures_lite::future::block_on(executor.run(input.or(timer)))
            });
        }
        "fastrand-ids" => std_channel(Node { last_id: fastrand::u64(..1 << 63), ..node }),
        _ => panic!("unknown mode {mode}"),
    }
}
