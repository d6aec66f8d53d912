//! Prints the events of a live run: logs, traced messages, failures and crashes. The swaps of all nodes are
//! summarized in one line.

use std::collections::{BTreeMap, BTreeSet};

use glomers_protocol::excerpt;
use glomers_simulator::Swap;
use glomers_simulator::journal::{Happening, Journal, Moment};
use glomers_simulator::live::{Live, News};
use glomers_simulator::log::{Level, Line, Origin};

use super::Console;
use super::failures::Failures;
use super::stacks::Stacks;
use super::status::Window;
use crate::debug::telling::{moment, short};

#[derive(Default)]
pub(super) struct Reporter {
    /// The nodes whose messages the `trace` command prints.
    pub traced: Vec<String>,
    pub window: Window,
    failures: Failures,
    pub stacks: Stacks,
    /// The outcomes of the nodes' swaps. They are held until all nodes have finished, and then summarized.
    swaps: Vec<Swap>,
    /// The first warning that a node logged about a successful swap in `swaps`.
    warning: Option<Line>,
    /// The nodes that reset state fields during a swap, keyed by the list of fields that they reset.
    resets: BTreeMap<String, Vec<String>>,
    /// The plugin warnings that were printed since the pre-swap checks began, as node and text. The swap
    /// itself logs the same warnings again, and this set suppresses the duplicates.
    pub checked_warnings: Option<BTreeSet<(String, String)>>,
}

impl Reporter {
    pub fn report(&mut self, news: News, live: &mut Live<'_>, nodes: &[String], console: &mut dyn Console) {
        let News { mut logs, moments, swaps, resets, failures, offences, deaths, breaches, activity, .. } =
            news;
        for (node, fields) in resets {
            self.resets.entry(fields).or_default().push(node);
        }
        // The host's line about a death has no frames, unlike that about a rollback.
        for crash in &deaths {
            let last = logs.iter().rfind(|line| line.node == crash.node).cloned();
            let frame =
                |frame| Some(Line { text: format!("    {frame}"), origin: Origin::Host, ..last.clone()? });
            logs.extend(crash.death.details.iter().filter_map(frame));
        }
        logs.sort_by_key(|line| line.time_ns);
        let events = logs.chunk_by(|line, next| (&line.node, line.time_ns) == (&next.node, next.time_ns));
        logs = events.flat_map(|lines| self.stacks.shorten(lines)).collect();
        if let Some(seen) = &mut self.checked_warnings {
            let is_warning = |line: &Line| line.origin != Origin::Host && line.level == Level::Warn;
            logs.retain(|line| !is_warning(line) || seen.insert((line.node.to_string(), line.text.clone())));
        }
        self.window.add(live.now_ns(), activity);
        let failures =
            [self.failures.of_operations(failures, live, nodes), self.failures.of_protocol(offences)];
        swaps.into_iter().for_each(|swap| self.hold(swap, &mut logs));
        let mut lines: Vec<_> = moments.iter().filter_map(|it| self.trace(live.journal(), it)).collect();
        lines.extend(logs.iter().map(|line| (line.time_ns, line.to_string())));
        lines.sort_by_key(|(time_ns, _)| *time_ns);
        let lines = lines.iter().map(|(_, line)| excerpt(&line.replace('\t', "    "), usize::MAX));
        console.print(&Vec::from_iter(lines));
        failures.iter().flatten().for_each(|line| console.inform(line));
        for crash in deaths {
            console.inform(&format!("{} has crashed; a save, `swap` or `fresh` starts it again", crash.node));
        }
        for breach in breaches.iter().filter(|breach| breach.undecided.is_none()) {
            console.inform(&format!("{} violated the invariant {}", breach.node, breach.name));
        }
    }

    /// Saves a node's swap outcome for the summary, and removes from `logs` the lines in which the host
    /// reports the same outcome.
    fn hold(&mut self, swap: Swap, logs: &mut Vec<Line>) {
        let (Ok(text) | Err(text)) = &swap.outcome;
        let is_own = |line: &Line| line.origin == Origin::Host && line.node == swap.node;
        let repeats = |line: &mut Line| is_own(line) && text.lines().any(|it| line.text.contains(it));
        for line in logs.extract_if(.., repeats).filter(|it| swap.outcome.is_ok() && it.level > Level::Info) {
            self.warning.get_or_insert(line);
        }
        if swap.outcome.is_ok() {
            self.failures.begin_version();
        }
        self.swaps.push(swap);
    }

    /// Prints a summary of the successful swaps, and returns the others.
    pub fn report_swaps(&mut self, console: &mut dyn Console) -> Vec<Swap> {
        self.swaps.sort_by_key(|swap| (swap.node.len(), swap.node.clone()));
        let (done, refused): (Vec<_>, Vec<_>) = self.swaps.drain(..).partition(|swap| swap.outcome.is_ok());
        let names = |swaps: &[Swap]| Vec::from_iter(swaps.iter().map(|swap| &*swap.node)).join(", ");
        if !refused.is_empty() {
            self.checked_warnings = None;
        }
        if !done.is_empty() {
            let warning = self.warning.take().map(|line| format!("; warning: {} {}", line.node, line.text));
            let describe = |(fields, nodes): (String, Vec<String>)| match nodes.len() == done.len() {
                true => format!("; reset {fields}"),
                false => format!("; reset {fields} on {}", nodes.join(", ")),
            };
            let resets: String = std::mem::take(&mut self.resets).into_iter().map(describe).collect();
            self.checked_warnings = None;
            console.inform(&format!("swapped {}{resets}{}", names(&done), warning.unwrap_or_default()));
        }
        refused
    }

    fn trace(&self, journal: &Journal, event: &Moment) -> Option<(i64, String)> {
        let (src, dest) = (journal.src(event.message), journal.dest(event.message));
        self.traced.iter().find(|node| *node == src || *node == dest)?;
        let fate = match event.happening {
            Happening::Sent => return None,
            Happening::Received => String::new(),
            Happening::Lost(reason) => format!(" lost ({})", journal.reasons()[reason as usize]),
        };
        let (time_ns, body) = (event.time_ns as i64, journal.body(event.message));
        Some((time_ns, format!("{} {src} -> {dest}{fate} {}", moment(time_ns), short(&body))))
    }
}
