//! Parses and executes the debugger's commands, which `help` lists.

use std::path::Path;

use anyhow::{Result, anyhow, bail};
use glomers_protocol::{HOST, with_command_name};
use glomers_simulator::inspection::turns::Cause;
use glomers_simulator::journal::MessageId;
use glomers_simulator::random::Seed;

use super::faults::{self, DEFAULT_DURATION_MS, FaultCommand, fault_of_command, milliseconds};
use super::help::help;
use super::stop::{Field, Stop, next, previous};
use super::what_if::{WhatIf, fault_to_skip};
use super::{Session, comparison, telling, why};
use crate::trial::spec::shell::quoted_path;

/// The result of a debugger command.
#[derive(Debug, Default)]
pub struct Reply {
    /// The lines of output to show to the user.
    pub lines: Vec<String>,
    /// Whether the command has ended the session.
    pub is_over: bool,
}

impl From<Vec<String>> for Reply {
    fn from(lines: Vec<String>) -> Reply {
        Reply { lines, is_over: false }
    }
}

const NO_STATES: &str = "this run has no node states, because inspecting them changes it";

impl Session {
    /// Returns the lines to show when the session starts: a summary of the run, its verdict and any warnings.
    pub fn greeting(&self) -> Vec<String> {
        let track = self.track();
        let about = &track.recording.about;
        let mut lines = vec![format!("{} on {}: {}", about.workload, about.nodes.join(", "), track.verdict)];
        lines.extend(track.violations.iter().take(3).map(|violation| format!("  {violation}")));
        lines.push(format!("{} events; type `help` for the commands", track.turns().len()));
        lines.extend(self.warnings());
        if !self.trial.subject.can_inspect() {
            lines.push(format!("{} has no node state to show: it does not export `inspect`", about.subject));
        }
        lines
    }

    /// Executes one command. Returns a one-line error if the command is invalid or cannot be carried out.
    pub fn obey(&mut self, line: &str) -> Result<Reply> {
        let (verb, rest) = split_word(line);
        let words: Vec<&str> = rest.split_whitespace().collect();
        Ok(match (verb, &words[..]) {
            ("", _) => Reply::default(),
            ("step" | "s", _) => self.search(rest, true)?.into(),
            ("back" | "b", _) => self.search(rest, false)?.into(),
            ("run" | "r", _) => self.run_on(rest, true)?.into(),
            ("rewind", _) => self.run_on(rest, false)?.into(),
            ("go", [to]) => self.go(to)?.into(),
            ("state" | "why", _) if self.branch().omits_states => bail!(NO_STATES),
            ("state", [] | [_]) => self.state(words.first().copied())?.into(),
            ("why", [field] | [field, _]) => self.why(field, words.get(1).copied())?.into(),
            ("break", []) => self.breakpoints().into(),
            ("break", _) => {
                let stop = self.read(rest)?;
                self.breakpoints.push((rest.to_owned(), stop));
                self.breakpoints().into()
            }
            ("clear", _) => self.clear(&words)?.into(),
            ("lose" | "delay" | "duplicate", _) => self.with_message(verb, &words)?.into(),
            _ if faults::is_fault(verb, &words) => self.with_fault(verb, &words)?.into(),
            ("heal", []) => self.what_if(&WhatIf::Heal, "heal".to_owned())?.into(),
            ("without", [] | [_]) => self.without(words.first().copied())?.into(),
            ("reseed", [] | [_]) => {
                let seed = match words.first() {
                    Some(seed) => seed.parse().map_err(|error: String| anyhow!(error))?,
                    None => Seed(getrandom::u64()? >> 32),
                };
                self.what_if(&WhatIf::Reseed(seed), format!("reseed {seed}"))?.into()
            }
            ("branches", []) => self.list_branches().into(),
            ("branch", [number]) => {
                let (branch, time_ns) = (self.number(number)?, self.track().time_ns(self.place));
                self.current = branch;
                self.place = self.track().place_at(time_ns);
                telling::place(self.track(), self.place).into()
            }
            ("compare", [] | [_]) => {
                let other = match words.first() {
                    Some(number) => self.number(number)?,
                    None => self.branch().parent,
                };
                self.compare(other).into()
            }
            ("save", [_, ..]) => {
                self.save(self.current, Path::new(rest))?;
                vec![format!("replay: {HOST} test --schedule {}", quoted_path(rest))].into()
            }
            ("help" | "h" | "?", _) => {
                with_command_name(&help()).lines().map(str::to_owned).collect::<Vec<_>>().into()
            }
            ("quit" | "q" | "exit", _) => Reply { is_over: true, ..Reply::default() },
            _ => return Err(misuse(verb, &help())),
        })
    }

    fn read(&self, text: &str) -> Result<Stop> {
        let stop = Stop::read(text, self.track().nodes()).map_err(|error| anyhow!(error))?;
        if self.branch().omits_states && matches!(stop, Stop::Change(..) | Stop::Condition(_)) {
            bail!(NO_STATES);
        }
        if !self.has_states() && matches!(stop, Stop::Change(..)) {
            bail!("the plugin has no node state to show: it does not export `inspect`");
        }
        Ok(stop)
    }

    fn node(&self, name: &str) -> Result<usize> {
        faults::node(name, self.track().nodes())
    }

    fn number(&self, text: &str) -> Result<usize> {
        let number = text.parse().ok().filter(|number| *number < self.branches.len());
        number.ok_or_else(|| anyhow!("there is no branch {text}; `branches` lists them"))
    }

    // Commands that move through the run

    fn search(&mut self, text: &str, is_forth: bool) -> Result<Vec<String>> {
        let stop = self.read(text)?;
        let search = if is_forth { next } else { previous };
        match search(self.track(), self.place, &[&stop], &self.is_cancelled)
            .map_err(|error| anyhow!(error))?
        {
            Some((place, _)) => self.place = place,
            None if matches!(stop, Stop::Event) && !is_forth => self.place = 0,
            None => {
                bail!("no matching event {}", if is_forth { "after this one" } else { "before this one" })
            }
        }
        Ok(telling::place(self.track(), self.place))
    }

    fn run_on(&mut self, text: &str, is_forth: bool) -> Result<Vec<String>> {
        if !text.is_empty() {
            return self.search(text, is_forth);
        }
        let stops: Vec<&Stop> = self.breakpoints.iter().map(|(_, stop)| stop).collect();
        let search = if is_forth { next } else { previous };
        let found = match stops.is_empty() {
            true => None,
            false => search(self.track(), self.place, &stops, &self.is_cancelled)
                .map_err(|error| anyhow!(error))?,
        };
        let Some((place, breakpoint)) = found else {
            self.place = if is_forth { self.track().turns().len() } else { 0 };
            return Ok(telling::place(self.track(), self.place));
        };
        self.place = place;
        let mut lines = telling::place(self.track(), place);
        lines.push(format!("    breakpoint {}: {}", breakpoint + 1, self.breakpoints[breakpoint].0));
        Ok(lines)
    }

    fn go(&mut self, to: &str) -> Result<Vec<String>> {
        let track = self.track();
        self.place = if to.starts_with('#') {
            let message = number_of_message(to)?;
            let moments = track.moments();
            let last = moments.iter().rfind(|moment| moment.message == message);
            let last = last.ok_or_else(|| anyhow!("there is no message {to}"))?;
            // If no node received the message, go to the time at which it was last seen.
            let elsewhere = || track.place_at(track.since_load_ns(last.time_ns));
            track.receiver(message).map_or_else(elsewhere, |turn| turn + 1)
        } else if let Some(event) = to.strip_prefix('@') {
            let place = event.parse().ok().filter(|place: &usize| *place <= track.turns().len());
            place
                .ok_or_else(|| anyhow!("there is no event {to}; the last one is @{}", track.turns().len()))?
        } else {
            let seconds: f64 = to
                .parse()
                .map_err(|_| anyhow!("expected a time in seconds, @EVENT or #MESSAGE, found `{to}`"))?;
            let time_ns = (seconds * 1e9).round() as i64;
            // Times are displayed in whole milliseconds. If the user gives a whole number of milliseconds,
            // move past every event within that millisecond.
            track.place_at(if time_ns % 1_000_000 == 0 { time_ns + 999_999 } else { time_ns })
        };
        Ok(telling::place(self.track(), self.place))
    }

    fn breakpoints(&self) -> Vec<String> {
        match &self.breakpoints[..] {
            [] => vec!["no breakpoints".to_owned()],
            all => (1..).zip(all).map(|(number, (text, _))| format!("breakpoint {number}: {text}")).collect(),
        }
    }

    fn clear(&mut self, words: &[&str]) -> Result<Vec<String>> {
        match words {
            [] => self.breakpoints.clear(),
            [number, ..] => {
                let place = number.parse::<usize>().ok().and_then(|number| number.checked_sub(1));
                let place = place.filter(|place| *place < self.breakpoints.len());
                self.breakpoints.remove(place.ok_or_else(|| anyhow!("there is no breakpoint {number}"))?);
            }
        }
        Ok(self.breakpoints())
    }

    // Commands that inspect node state

    fn state(&self, node: Option<&str>) -> Result<Vec<String>> {
        let track = self.track();
        let (states, only) = (track.states(self.place), node.map(|node| self.node(node)).transpose()?);
        let told = |(node, state): (usize, &Option<std::sync::Arc<serde_json::Value>>)| {
            let state = state.as_ref().map_or_else(|| "no state".to_owned(), |state| state.to_string());
            format!("{}  {state}", track.nodes()[node])
        };
        Ok(states
            .iter()
            .enumerate()
            .filter(|(node, _)| only.is_none_or(|only| only == *node))
            .map(told)
            .collect())
    }

    fn why(&self, field: &str, node: Option<&str>) -> Result<Vec<String>> {
        let track = self.track();
        let node = match (node, track.turn_before(self.place)) {
            (Some(name), _) => self.node(name)?,
            (None, Some(turn)) => turn.node,
            (None, None) => bail!("nothing has happened yet"),
        };
        let name = &track.nodes()[node];
        match why::why(track, self.place, node, &Field::named(field)) {
            Some(reason) => Ok(telling::reason(track, field, name, &reason)),
            None => {
                let state = track.state(self.place, node);
                let fields = state.as_deref().and_then(serde_json::Value::as_object);
                let fields: Vec<_> = fields.into_iter().flat_map(|fields| fields.keys().cloned()).collect();
                let known = if fields.is_empty() { "nothing".to_owned() } else { fields.join(", ") };
                bail!("the state of {name} has had no field `{field}` so far; its fields: {known}")
            }
        }
    }

    // Commands that replay the run with a change

    fn with_message(&mut self, verb: &str, words: &[&str]) -> Result<Vec<String>> {
        let (message, rest) = match words {
            [message, rest @ ..] if message.starts_with('#') => (number_of_message(message)?, rest),
            rest => match self.track().turn_before(self.place).map(|turn| turn.cause) {
                Some(Cause::Message(message)) => (message, rest),
                _ => bail!("this event receives no message; name one: `{verb} #NUMBER`"),
            },
        };
        let (what_if, how) = match (verb, rest) {
            ("lose", []) => (WhatIf::Lose(message), String::new()),
            ("delay", [by]) => (WhatIf::Delay(message, milliseconds(by)?), format!(" by {by} ms")),
            ("duplicate", []) => (WhatIf::Duplicate(message, 0), String::new()),
            ("duplicate", [by]) => (WhatIf::Duplicate(message, milliseconds(by)?), format!(" after {by} ms")),
            ("delay", []) => bail!("the delay is missing; usage: `delay [#MESSAGE] MS`"),
            _ => bail!("unexpected argument `{}`", rest.join(" ")),
        };
        let track = self.track();
        let (src, dest, kind) =
            telling::envelope(track, message).ok_or_else(|| anyhow!("there is no message #{message}"))?;
        let change = format!("{verb} {kind} #{message} from {src} to {dest}{how}");
        self.what_if(&what_if, change)
    }

    fn with_fault(&mut self, verb: &str, words: &[&str]) -> Result<Vec<String>> {
        let FaultCommand { label, action, duration_ms } =
            FaultCommand::parse(verb, words, self.track().nodes(), self.trial.subject.capabilities())?;
        let lasts_ms = duration_ms.unwrap_or(DEFAULT_DURATION_MS);
        let has_duration = fault_of_command(verb).is_none_or(|row| row.has_duration);
        let length = if has_duration { format!(" for {lasts_ms} ms") } else { String::new() };
        let change = label + &length;
        self.what_if(&WhatIf::Fault(action, Some(lasts_ms * 1_000_000)), change)
    }

    fn without(&mut self, family: Option<&str>) -> Result<Vec<String>> {
        let now_ns = self.track().time_ns(self.place);
        let fault = fault_to_skip(&self.branch().run, now_ns, family).map_err(|error| anyhow!(error))?;
        let what_if = WhatIf::Without(fault.index);
        if fault.from_ns > now_ns {
            return self.what_if(&what_if, format!("without the next {}", family.unwrap_or("fault")));
        }
        self.what_if_at(&what_if, format!("without the {}", fault.family), fault.from_ns)
    }

    fn what_if(&mut self, what_if: &WhatIf, change: String) -> Result<Vec<String>> {
        let now_ns = self.track().time_ns(self.place);
        self.what_if_at(what_if, change, now_ns)
    }

    /// Creates a branch with the given change, labels it with `change` and the time `at_ns`, and compares it
    /// with its parent.
    fn what_if_at(&mut self, what_if: &WhatIf, change: String, at_ns: i64) -> Result<Vec<String>> {
        let (before, at) = (self.current, telling::moment(at_ns));
        self.try_out(what_if, format!("{change} at {at}"))?;
        let mut lines = vec![format!("branch {}: {}", self.current, self.branch().change)];
        lines.extend(self.compare(before));
        lines.extend(self.warnings());
        Ok(lines)
    }

    // Commands that list and compare branches

    fn list_branches(&self) -> Vec<String> {
        let told = |(number, branch): (usize, &super::Branch)| {
            let here = if number == self.current { "*" } else { " " };
            let from = match number {
                0 => "original run".to_owned(),
                _ => format!("{}, from branch {}", branch.change, branch.parent),
            };
            format!("{here} {number}  {}  {from}", branch.track.verdict)
        };
        self.branches.iter().enumerate().map(told).collect()
    }

    /// Describes how the current branch differs from branch `other`. In each pair of values, the value from
    /// `other` comes first.
    fn compare(&self, other: usize) -> Vec<String> {
        let runs = [&self.branches[other].track, self.track()];
        let names = [other, self.current].map(|number| match number {
            0 => "original".to_owned(),
            number => format!("branch {number}"),
        });
        let mut lines = Vec::new();
        for (name, run) in names.iter().zip(runs) {
            let violation =
                run.violations.first().map(|violation| format!(", {}", telling::short(violation)));
            lines.push(format!("{name}: {}{}", run.verdict, violation.unwrap_or_default()));
        }
        let comparison = comparison::compare(runs);
        lines.extend(telling::comparison(runs, names.each_ref().map(String::as_str), &comparison));
        if self.has_states() && !self.branches[other].omits_states {
            lines.extend(telling::states(runs, self.track().time_ns(self.place)));
        }
        lines
    }
}

/// Splits `text` into its first word and the rest.
pub(crate) fn split_word(text: &str) -> (&str, &str) {
    let text = text.trim();
    text.split_once(char::is_whitespace).map_or((text, ""), |(word, rest)| (word, rest.trim()))
}

/// Returns the error for an invalid command: the command's usage line if `help` lists `verb`, and "unknown
/// command" otherwise.
pub(crate) fn misuse(verb: &str, help: &str) -> anyhow::Error {
    match help.lines().find(|known| known.trim_start().split(' ').next() == Some(verb)) {
        Some(known) => anyhow!("usage: {}", known.trim()),
        None => anyhow!("unknown command `{verb}`; type `help` for the commands"),
    }
}

fn number_of_message(text: &str) -> Result<MessageId> {
    let number = text.trim_start_matches('#').parse();
    number.map_err(|_| anyhow!("expected a message number such as #31, found `{text}`"))
}
