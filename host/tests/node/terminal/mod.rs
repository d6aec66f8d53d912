//! What a person sees on a terminal of 80 columns and 24 rows.

mod commands;
mod keyboard;
mod output;
mod shell;
mod slips;

use glomers_test_support::plugins::plugins;
use glomers_test_support::terminal::Terminal;
use tempfile::TempDir;

/// A test that passes.
const GOOD: &str = "-w echo --plugin echo --node-count 2 --time-limit 3";

/// A test of a node that loses many of its values.
const BAD: &str = "-w broadcast --plugin saboteur --set fault=lose --node-count 1 --rate 20 --time-limit 5";

/// A terminal in a new directory, in which the plugins of the tests have names.
fn open() -> (TempDir, Terminal) {
    let dir = tempfile::Builder::new().prefix("a [new] project").tempdir().unwrap();
    let mut terminal = Terminal::open(dir.path());
    terminal.export("GLOMERS_PLUGINS", plugins());
    (dir, terminal)
}
