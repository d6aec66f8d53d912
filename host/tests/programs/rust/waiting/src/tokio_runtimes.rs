//! Waits with tokio. The options name the scheduler, the enabled drivers, and the reader of the input.

use std::process;

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::runtime::Builder;

use crate::{Node, read_on_thread};

pub fn run(mut node: Node, options: &str) {
    let [scheduler, drivers, reader] = Vec::from_iter(options.split('-')).try_into().unwrap();
    let mut builder = match scheduler {
        "current" => Builder::new_current_thread(),
        #[cfg(feature = "tokio-threads")]
        "multi" => Builder::new_multi_thread(),
        _ => panic!("unknown scheduler {scheduler}"),
    };
    let runtime =
        if drivers == "all" { builder.enable_all() } else { builder.enable_time() }.build().unwrap();
    let (sender, mut lines) = tokio::sync::mpsc::unbounded_channel();
    if reader == "thread" {
        read_on_thread(move |line| sender.send(line).unwrap());
    } else {
        runtime.spawn(async move {
            let mut input = BufReader::new(tokio::io::stdin()).lines();
            while let Some(line) = input.next_line().await.unwrap() {
                sender.send(line).unwrap();
            }
            process::exit(0)
        });
    }
    runtime.block_on(async {
        loop {
            node.handle(tokio::time::timeout(node.timeout(), lines.recv()).await.ok().flatten());
        }
    });
}
