//! Parses a line of the shell. Faults and node names go through the debugger's parser.

use std::path::PathBuf;

use anyhow::{Context, Error, Result, ensure};
use glomers_protocol::quote;
use glomers_simulator::live::MAX_TIME_NS;
use glomers_simulator::workload::typed;
use serde_json::value::RawValue;
use serde_json::{Deserializer, json};

use crate::debug::commands::{misuse, split_word};
use crate::debug::faults::{self, FaultCommand};
use crate::subject::Capabilities;
use crate::trial::spec::units;

pub(super) const HELP: &str = "\
Requests
  call NODE BODY         send JSON, or the short form: `call n1 add delta=3`
  load RATE              generate RATE operations per second; 0 stops
  wait TIME              let time pass, such as 2s or 500ms
Faults (without `for`, a cut lasts until `heal`, and the others one second)
  cut NODE… [for MS]     partition nodes; `cut n1 -> n2` cuts one direction
  kill NODE… [for MS]    crash nodes, and restart them
  pause NODE… [for MS]   pause nodes
  service FAILURE NODE… [for MS]  fail service calls, as in `unavailable`
  restore AGE NODE… [for MS]      restart nodes on disks that are AGE ms old
  heal                   end all faults
Inspection
  state [NODE…]          print node state
  status                 print the status line
  trace [on|off|NODE…]   show or hide messages as they arrive
The run (saving a source file swaps all nodes)
  swap PLUGIN [NODE…] [--force]   swap nodes to a name, directory or file
  save FILE              save the run so far as a scenario
  fresh                  check this run, and start again with empty nodes
  help                   print this list
  quit                   heal, make the final reads, and print the verdict";

const MAX_RATE: f64 = 100_000.0;

/// The names of all commands.
pub fn verbs() -> impl Iterator<Item = &'static str> {
    HELP.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next())
}

pub(super) enum Command {
    Nothing,
    Call { node: usize, body: String },
    Load(f64),
    Wait { time_ns: u64 },
    Fault(FaultCommand),
    Heal,
    State(Vec<usize>),
    Status,
    ToggleTrace,
    Trace(Vec<usize>),
    Swap { plugin: String, nodes: Vec<usize>, is_forced: bool },
    Save(PathBuf),
    Fresh,
    Help,
    Quit,
}

impl Command {
    pub fn parse(line: &str, names: &[String]) -> Result<Command> {
        let (verb, rest) = split_word(line);
        let words: Vec<&str> = rest.split_whitespace().collect();
        Ok(match (verb, &words[..]) {
            _ if verb.is_empty() || verb.starts_with('#') => Command::Nothing,
            ("call", [node, _, ..]) => {
                Command::Call { node: faults::node(node, names)?, body: body(split_word(rest).1)? }
            }
            ("load", ["off"]) => Command::Load(0.0),
            ("load", [rate]) => {
                let rate = rate.parse().ok().filter(|rate| (0.0..=MAX_RATE).contains(rate));
                Command::Load(
                    rate.with_context(|| format!("the rate must be a number from 0 to {MAX_RATE}"))?,
                )
            }
            ("wait", [_, ..]) => {
                let time_ns = units::duration_or_zero(rest).ok().and_then(|it| it.as_nanos().try_into().ok());
                let time_ns = time_ns.filter(|time_ns| *time_ns <= MAX_TIME_NS);
                Command::Wait {
                    time_ns: time_ns.context("`wait` takes a time up to 24h, such as 2s or 500ms")?,
                }
            }
            _ if faults::is_fault(verb, &words) => {
                let fault = FaultCommand::parse(verb, &words, names, Capabilities::NONE)?;
                ensure!(
                    !fault.action.targets(names.len()).is_empty(),
                    "this affects no node; try `{verb} {}`",
                    names[0]
                );
                Command::Fault(fault)
            }
            ("heal", []) => Command::Heal,
            ("state", _) => Command::State(nodes_or_all(&words, names)?),
            ("status", []) => Command::Status,
            ("trace", []) => Command::ToggleTrace,
            ("trace", ["on"]) => Command::Trace(nodes_or_all(&[], names)?),
            ("trace", ["off"]) => Command::Trace(Vec::new()),
            ("trace", _) => Command::Trace(faults::nodes(&words, names)?),
            ("swap", _) => swap(rest, names)?,
            ("save", [_, ..]) => Command::Save(rest.trim_matches(['"', '\'']).into()),
            ("fresh", []) => Command::Fresh,
            ("help" | "h" | "?", _) => Command::Help,
            ("quit" | "q" | "exit", _) => Command::Quit,
            _ if verb.starts_with('{') => return Err(misuse("call", HELP)),
            _ => return Err(misuse(&quote(verb), HELP)),
        })
    }
}

fn nodes_or_all(words: &[&str], names: &[String]) -> Result<Vec<usize>> {
    if words.is_empty() { Ok((0..names.len()).collect()) } else { faults::nodes(words, names) }
}

fn swap(text: &str, names: &[String]) -> Result<Command> {
    let words = shlex::split(text).context("a quote is not closed")?;
    let (force, words): (Vec<_>, Vec<_>) =
        words.iter().map(String::as_str).partition(|word| *word == "--force");
    let (plugin, nodes) = words.split_first().ok_or_else(|| misuse("swap", HELP))?;
    Ok(Command::Swap {
        plugin: (*plugin).to_owned(),
        nodes: nodes_or_all(nodes, names)?,
        is_forced: !force.is_empty(),
    })
}

/// Parses a JSON object, which may have the quotes of `host call`, or `TYPE KEY=VALUE…`.
fn body(text: &str) -> Result<String> {
    let text = text.strip_prefix('\'').and_then(|text| text.strip_suffix('\'')).unwrap_or(text);
    if !text.starts_with(char::is_alphabetic) {
        return typed::body(text).map_err(Error::msg);
    }
    let (kind, mut rest) = split_word(text);
    ensure!(!kind.contains('='), "the type comes first, as in `call n1 add delta=3`");
    let mut fields = vec![format!(r#""type":{}"#, json!(kind))];
    while !rest.is_empty() {
        let word = split_word(rest).0;
        let pair = word.split_once('=').filter(|(key, value)| !key.is_empty() && !value.is_empty());
        let (key, _) = pair.with_context(|| format!("expected KEY=VALUE, found `{}`", quote(word)))?;
        let (value, after) = split_value(&rest[key.len() + 1..])?;
        fields.push(format!("{}:{value}", json!(key)));
        rest = after.trim_start();
    }
    typed::body(&format!("{{{}}}", fields.join(","))).map_err(Error::msg)
}

/// Returns the first value as JSON, and the text after it. A word that is not JSON is a string.
fn split_value(text: &str) -> Result<(String, &str)> {
    let value = Deserializer::from_str(text).into_iter::<&RawValue>().next().and_then(Result::ok);
    let parts = value.map(|value| text.split_at(value.get().len()));
    if let Some((value, rest)) = parts.filter(|(_, rest)| rest.chars().next().is_none_or(char::is_whitespace))
    {
        return Ok((value.to_owned(), rest));
    }
    ensure!(!text.starts_with(['"', '\'', '[', '{']), "`{}` is not valid JSON", quote(text));
    let (word, rest) = split_word(text);
    Ok((json!(word).to_string(), rest))
}
