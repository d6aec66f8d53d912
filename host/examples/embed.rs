//! Runs a broadcast plugin inside this program, and swaps it for another one without losing its values.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use host::guest::{Cache, Level, Limits, Origin, Plugin, Sandbox};
use host::node::disk::{Disk, Memory};
use host::node::{Environment, Node, Otherwise, SwapEvent, Timeouts};
use host::protocol::Envelope;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() -> Result<()> {
    let paths: Vec<PathBuf> = std::env::args_os().skip(1).map(PathBuf::from).collect();
    let [old, new] = &paths[..] else { return Err("usage: embed OLD.wasm NEW.wasm".into()) };
    println!("{}", read_after_swap(old, new)?);
    Ok(())
}

/// Sends a value to the old plugin, swaps it, and returns the new plugin's reply to a read.
pub fn read_after_swap(old: &Path, new: &Path) -> Result<String> {
    // The sandbox enforces the time limit of each event, so it must outlive the node.
    let sandbox = Sandbox::new()?;
    let load = |path: &Path| -> Result<Plugin> {
        let wasm = std::fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        Ok(Plugin::load(&sandbox, &Cache::for_user(), &wasm)?)
    };
    let (old, new) = (load(old)?, load(new)?);
    let machine = Machine { start: Instant::now(), disk: Memory::default() };
    let mut node = Node::new(&old, machine, Limits::default(), Timeouts::default(), Vec::new())?;
    request(&mut node, r#"{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}"#)?;
    request(&mut node, r#"{"type":"broadcast","msg_id":2,"message":7}"#)?;

    let now_ns = node.environment().now_ns();
    node.swap(now_ns, &new, Otherwise::Refuse)?;
    match wait_for(&mut node, Node::take_swap_event)? {
        SwapEvent::Swapped { .. } => request(&mut node, r#"{"type":"read","msg_id":3}"#),
        SwapEvent::Refused(reason) => Err(reason.into()),
        other => Err(format!("{other:?}").into()),
    }
}

/// Sends a client's request, and returns the reply. A node in a cluster also has messages for its peers.
fn request(node: &mut Node<Machine>, body: &str) -> Result<String> {
    let now_ns = node.environment().now_ns();
    node.outbox().clear();
    node.receive(now_ns, &Envelope::new("c1", "n1", body)?)?;
    wait_for(node, |node| node.outbox().messages().next().map(|(_, body)| body.to_owned()))
}

/// Runs the node's timers, timeouts and disk syncs until `find` has a result.
fn wait_for<T>(node: &mut Node<Machine>, find: fn(&mut Node<Machine>) -> Option<T>) -> Result<T> {
    loop {
        if let Some(found) = find(node) {
            return Ok(found);
        }
        let due_ns = node.next_alarm_ns().ok_or("the plugin did not reply")?;
        std::thread::sleep(Duration::from_nanos(due_ns.saturating_sub(node.environment().now_ns())));
        let now_ns = node.environment().now_ns();
        node.fire(now_ns)?;
    }
}

/// The node's clocks, random numbers, log and disk. This disk does not survive a restart.
struct Machine {
    start: Instant,
    disk: Memory,
}

impl Environment for Machine {
    fn now_ns(&mut self) -> u64 {
        self.start.elapsed().as_nanos() as u64
    }

    fn wall_clock_ns(&mut self) -> u64 {
        SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as u64
    }

    fn random(&mut self) -> u64 {
        rand::random()
    }

    fn log(&mut self, node: &str, _: Level, _: Origin, text: &str) {
        eprintln!("{node}: {text}");
    }

    fn disk(&mut self, _node: &str) -> std::result::Result<&mut dyn Disk, String> {
        Ok(&mut self.disk)
    }
}
