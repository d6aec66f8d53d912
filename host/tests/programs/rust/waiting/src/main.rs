//! A node that always waits for both a timer and input. Its argument selects the library that waits.
//!
//! An idle node waits for an hour, and input must end that wait. The node then holds its reply until a short
//! timer expires. It therefore replies only if both kinds of wake-up work.

#[cfg(feature = "libraries")]
mod libraries;
#[cfg(feature = "tokio")]
mod tokio_runtimes;

use std::sync::{Condvar, Mutex, mpsc};
use std::time::Duration;
use std::{env, io, process, thread};

#[derive(Default)]
struct Node {
    replies: Vec<String>,
    last_id: u64,
}

impl Node {
    fn timeout(&self) -> Duration {
        if self.replies.is_empty() { Duration::from_secs(3600) } else { Duration::from_millis(10) }
    }

    /// Handles a line, or the timer if there is none.
    fn handle(&mut self, line: Option<String>) {
        let Some(line) = line else { return self.replies.drain(..).for_each(|reply| println!("{reply}")) };
        let [src, dest, kind, request] = ["src", "dest", "type", "msg_id"].map(|name| {
            let (_, rest) = line.split_once(&format!("\"{name}\":")).unwrap();
            rest.split([',', '}']).next().unwrap().trim_matches('"')
        });
        self.last_id += 1;
        let id = if kind == "generate" { format!(r#","id":"{}""#, self.last_id) } else { String::new() };
        let body = format!(r#"{{"type":"{kind}_ok","in_reply_to":{request}{id}}}"#);
        self.replies.push(format!(r#"{{"src":"{dest}","dest":"{src}","body":{body}}}"#));
    }

    fn serve(mut self, mut wait: impl FnMut(Duration) -> Option<String>) {
        loop {
            self.handle(wait(self.timeout()));
        }
    }
}

fn read_on_thread(deliver: impl FnMut(String) + Send + 'static) {
    thread::spawn(move || {
        io::stdin().lines().map(Result::unwrap).for_each(deliver);
        process::exit(0)
    });
}

fn std_channel(node: Node) {
    let (sender, lines) = mpsc::channel();
    read_on_thread(move |line| sender.send(line).unwrap());
    node.serve(|timeout| lines.recv_timeout(timeout).ok());
}

fn std_condvar(node: Node) {
    static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());
    static ARRIVED: Condvar = Condvar::new();
    read_on_thread(|line| {
        LINES.lock().unwrap().push(line);
        ARRIVED.notify_one();
    });
    node.serve(|timeout| {
        ARRIVED.wait_timeout_while(LINES.lock().unwrap(), timeout, |lines| lines.is_empty()).unwrap().0.pop()
    });
}

#[cfg(feature = "smol")]
fn smol_timer(node: Node) {
    use smol::prelude::*;
    let mut lines = smol::io::BufReader::new(smol::Unblock::new(io::stdin())).lines();
    node.serve(|timeout| {
        let input = async { lines.next().await.unwrap_or_else(|| process::exit(0)).ok() };
        smol::block_on(input.or(async {
            smol::Timer::after(timeout).await;
            None
        }))
    });
}

fn main() {
    let (mode, node) = (env::args().nth(1).unwrap(), Node::default());
    match mode.split_once('-').unwrap() {
        ("std", "channel") => std_channel(node),
        ("std", "condvar") => std_condvar(node),
        #[cfg(feature = "smol")]
        ("smol", "timer") => smol_timer(node),
        #[cfg(feature = "tokio")]
        ("tokio", options) => tokio_runtimes::run(node, options),
        #[cfg(feature = "libraries")]
        _ => libraries::run(node, &mode),
        #[cfg(not(feature = "libraries"))]
        _ => panic!("unknown mode {mode}"),
    }
}
