//! The pause of a hot swap: the longest gap between a node's replies while its plugin is replaced.
//!
//!     cargo bench --bench swap -- [PLUGIN...] [SIZE...]
//!
//! The default is every plugin in this directory, with states of `10KB` and `1MB`. Each plugin holds records
//! and has a gossip loop. `js` and `python` use `node.state`, and `js-explicit` uses `save` and `load`.
//!
//! The output is a Markdown table of wall-clock milliseconds. A row has the medians of the times and ratios
//! of five rounds, or of three if they are slow. Each round measures all of the following:
//!
//! - **save + load:** one call of each of these exports, in this process and with an empty disk.
//! - **swap:** the longest gap in a swap that makes or undoes an edit. The edit replaces 1001 with 1002,
//!   which changes the gossip message and makes the request `crash` fail.
//! - **refusal:** the longest gap in a swap to a version that loses a part of the state.
//! - **disk swap:** the same as a swap, but with `--data`. The plugin reads its records from the disk in
//!   `init`. Rust reads them in `open`, which a swap skips.
//! - **restart:** the time from killing that node until its first reply to a client.
//!
//! A gap includes the client's 2 ms between requests, which inflate the ratios of a small state.
//!
//! **rollback** is measured once, after the last swap. The node first works for four times that swap's pause,
//! which is too short to start its standby, so the rollback must replay all of that work.

mod node;
mod plugins;
mod round_trip;
mod table;

use std::env;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use bytesize::ByteSize;
use host::guest::Sandbox;

use self::node::Node;
use self::plugins::{SOURCES, Versions};
use self::round_trip::RoundTrip;
use self::table::{Round, Row};

/// Both numbers are odd, so that the last swap installs the version that crashes.
const MIN_ROUNDS: usize = 3;
const MAX_ROUNDS: usize = 5;

/// A row ends after `MIN_ROUNDS` if those have taken longer than this.
const SLOW_ROW: Duration = Duration::from_secs(20);

const DEFAULT_SIZES: [ByteSize; 2] = [ByteSize::kb(10), ByteSize::mb(1)];

/// The approximate size of one record as JSON.
const RECORD_BYTES: u64 = 74;

fn main() -> ExitCode {
    let (mut sources, mut sizes) = (Vec::new(), Vec::new());
    for argument in env::args().skip(1).filter(|argument| !argument.starts_with('-')) {
        if let Some(source) = SOURCES.iter().find(|source| source.name == argument) {
            sources.push(source);
        } else if let Ok(size) = argument.parse::<ByteSize>() {
            sizes.push(size);
        } else {
            let names = SOURCES.map(|source| source.name).join(", ");
            eprintln!("`{argument}` is neither a plugin ({names}) nor a size, such as 10MB");
            return ExitCode::FAILURE;
        }
    }
    if sources.is_empty() {
        sources.extend(&SOURCES);
    }
    if sizes.is_empty() {
        sizes.extend(DEFAULT_SIZES);
    }
    let sandbox = Sandbox::new().expect("the engine starts");
    table::print_header();
    for source in sources {
        let versions = source.build();
        for size in &sizes {
            measure(&sandbox, &versions, size.as_u64().div_ceil(RECORD_BYTES).max(1)).print(source.name);
        }
    }
    ExitCode::SUCCESS
}

fn measure(sandbox: &Sandbox, versions: &Versions, records: u64) -> Row {
    let Versions { original, edited, lossy } = versions;
    let mut round_trip = RoundTrip::new(sandbox, &original.wasm, records);
    let mut in_memory = Node::in_memory(original, records);
    let mut on_disk = Node::on_disk(original, records);
    let (mut rounds, began) = (Vec::new(), Instant::now());
    for next in [edited, original].into_iter().cycle().take(MAX_ROUNDS) {
        let refusal = in_memory.refuse(lossy);
        let save_and_load = round_trip.time();
        let swap = in_memory.swap(next);
        let disk_swap = on_disk.swap(next);
        let restart;
        (on_disk, restart) = on_disk.restart();
        rounds.push(Round { save_and_load, swap, refusal, disk_swap, restart });
        if rounds.len() == MIN_ROUNDS && began.elapsed() > SLOW_ROW {
            break;
        }
    }
    let mut work = Duration::ZERO;
    while work < 4 * rounds[rounds.len() - 1].swap {
        work += in_memory.work();
    }
    Row { state_bytes: round_trip.state_bytes(), rounds, rollback: in_memory.roll_back(original) }
}
