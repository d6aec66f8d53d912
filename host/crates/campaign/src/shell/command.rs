//! Parses and executes the commands of `host shell`. Fault commands and node names are parsed by the
//! debugger's parser.

use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result, bail, ensure};
use glomers_protocol::{HOST, quote};
use glomers_services::NAMES as SERVICES;
use glomers_simulator::live::MAX_TIME_NS;
use glomers_simulator::nemesis::SwapMode;
use glomers_simulator::workload::typed;
use serde_json::value::RawValue;
use serde_json::{Deserializer, json};

use super::Sequel;
use super::session::Session;
use crate::debug::commands::{misuse, split_word};
use crate::debug::faults::{self, FaultCommand};
use crate::subject::Capabilities;
use crate::trial::spec::{shell::quoted_path, units};

const HELP: &str = "\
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
  state [NODE|SERVICE…]  print their state; `state n1 FIELD` prints one field
  status                 print the status line
  trace [on|off|NODE…]   show or hide messages as they arrive
The run (saving a source file swaps all nodes, or none)
  swap PLUGIN [NODE…] [--force]   swap nodes to a name, directory or file
  reset [FIELD…]         swap, and reset these fields and those that do not fit
  save FILE              save the run so far as a scenario
  fresh                  check this run, and start again with empty nodes
  help                   print this list
  quit                   heal, make the final reads, and print the verdict";

const MAX_RATE: f64 = 100_000.0;

/// The names of all shell commands, taken from the help text.
pub fn verbs() -> impl Iterator<Item = &'static str> {
    HELP.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next())
}

impl Session<'_, '_> {
    pub fn execute(&mut self, line: &str) -> Result<()> {
        let ((verb, rest), names) = (split_word(line), &self.shell.nodes);
        let words: Vec<&str> = rest.split_whitespace().collect();
        match (verb, &words[..]) {
            _ if verb.is_empty() || verb.starts_with('#') => {}
            ("call", [service, ..]) if SERVICES.contains(service) => {
                bail!("only nodes can call a service; `state {service}` shows its data")
            }
            ("call", [node, _, ..]) => self.call(faults::node(node, names)?, body(split_word(rest).1)?),
            ("load", ["off"]) => self.load(0.0)?,
            ("load", [rate]) => {
                let rate = rate.parse().ok().filter(|rate| (0.0..=MAX_RATE).contains(rate));
                self.load(rate.with_context(|| format!("the rate must be a number from 0 to {MAX_RATE}"))?)?;
            }
            ("wait", [_, ..]) => {
                // Require a unit, except for 0. A bare number would mean seconds here, but milliseconds in a
                // fault's `for` clause.
                let time = units::duration_or_zero(rest).ok().filter(|_| rest.parse().unwrap_or(0.0) == 0.0);
                let time = time.filter(|time| time.as_nanos() <= MAX_TIME_NS.into());
                let time = time.context("`wait` takes a time with a unit, such as 2s or 500ms, up to 24h")?;
                self.wait(self.live.now_ns() + time.as_nanos() as u64);
            }
            // `reset` is also the name of a fault. That fault applies only to programs, so the shell can use
            // the name for this command.
            ("reset", _) => self.reset(shlex::split(rest).context("a quote is not closed")?),
            _ if faults::is_fault(verb, &words) => {
                let fault = FaultCommand::parse(verb, &words, names, Capabilities::NONE)?;
                let victims = fault.action.targets(names.len());
                ensure!(!victims.is_empty(), "this affects no node; try `{verb} {}`", names[0]);
                self.begin_fault(fault);
            }
            ("heal", []) if self.live.faults().is_empty() => self.console.inform("no fault is active"),
            ("heal", []) => self.live.heal(),
            ("state", []) => {
                (0..names.len()).for_each(|node| self.print_state(node, None));
                SERVICES.iter().for_each(|service| self.print_service(service, false));
            }
            ("state", [node, field])
                if names.iter().any(|it| it == node)
                    && !SERVICES.contains(field)
                    && faults::node(field, names).is_err() =>
            {
                self.print_state(faults::node(node, names)?, Some(field));
            }
            ("state", _) => {
                let (services, nodes): (Vec<_>, Vec<_>) =
                    words.iter().partition(|word| SERVICES.contains(word));
                faults::nodes(&nodes, names)?.into_iter().for_each(|node| self.print_state(node, None));
                services.into_iter().for_each(|service| self.print_service(service, true));
            }
            ("status", []) => self.console.print(&[self.status()]),
            ("trace", []) if !self.reporter.traced.is_empty() => self.trace(&[]),
            ("trace", ["off"]) => self.trace(&[]),
            ("trace", [] | ["on"]) => self.trace(&nodes_or_all(&[], names)?),
            ("trace", _) => self.trace(&faults::nodes(&words, names)?),
            ("swap", _) => {
                let (plugin, nodes, is_forced) = swap_arguments(rest, names)?;
                let build = self.console.build(&plugin);
                if let Some(build) = self.wait_for(&build) {
                    self.swap(build?, nodes, if is_forced { SwapMode::Force } else { SwapMode::Plain });
                }
            }
            ("save", [_, ..]) => {
                let file = expand_home(rest.trim_matches(['"', '\'']));
                self.save(&file)?;
                self.console.inform(&format!("replay: {HOST} test --schedule {}", quoted_path(&file)));
            }
            ("fresh", []) => {
                self.console.inform("the new nodes start with the latest build, even a refused one");
                self.sequel = Some(Sequel::Fresh);
            }
            ("help" | "h" | "?", _) => self.console.print(&[HELP.to_owned()]),
            ("quit" | "q" | "exit", _) => self.sequel = Some(Sequel::Quit),
            _ if verb.starts_with('{') => return Err(misuse("call", HELP)),
            _ => return Err(misuse(&quote(verb), HELP)),
        }
        Ok(())
    }
}

fn expand_home(path: &str) -> PathBuf {
    let below_home = Path::new(path).strip_prefix("~").ok().zip(std::env::home_dir());
    below_home.map_or_else(|| path.into(), |(rest, home)| home.join(rest))
}

fn nodes_or_all(words: &[&str], names: &[String]) -> Result<Vec<usize>> {
    if words.is_empty() { Ok((0..names.len()).collect()) } else { faults::nodes(words, names) }
}

/// Parses the arguments of `swap`. Returns the plugin, the node indices, and whether `--force` was given.
pub(super) fn swap_arguments(text: &str, names: &[String]) -> Result<(String, Vec<usize>, bool)> {
    let words = shlex::split(text).context("a quote is not closed")?;
    let (force, words): (Vec<_>, Vec<_>) =
        words.iter().map(String::as_str).partition(|word| *word == "--force");
    let (plugin, nodes) = words.split_first().ok_or_else(|| misuse("swap", HELP))?;
    Ok((expand_home(plugin).display().to_string(), nodes_or_all(nodes, names)?, !force.is_empty()))
}

/// Parses the request body of a `call`: either `TYPE KEY=VALUE…`, or a JSON object. The object may be in
/// single quotes, as it would be for `host call`.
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

/// Parses the value at the start of `text`, and returns it as JSON with the remaining text. A word that is
/// not valid JSON becomes a string.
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
