//! Shortens the exceptions in the nodes' logs to their reason and place, and shows each once for all nodes. The
//! stored logs keep the raw text.

use std::collections::BTreeSet;

use glomers_protocol::without_numbers;
use glomers_simulator::log::{Level, Line, Log, Origin, exceptions};

/// How many of the innermost frames are shown.
const MAX_FRAMES: usize = 3;

/// How the host's log begins a line with a frame.
const FRAME: &str = "    at ";

/// The exceptions and the stacks that have been shown since the last swap.
#[derive(Default)]
pub(super) struct Stacks(BTreeSet<String>);

impl Stacks {
    fn is_new(&mut self, text: &str) -> bool {
        self.0.insert(text.to_owned())
    }

    /// The lines to show of those that one node has logged at one time.
    pub fn shorten(&mut self, lines: &[Line]) -> Vec<Line> {
        let (mut host, own): (Vec<_>, Vec<_>) =
            lines.iter().cloned().partition(|it| it.origin == Origin::Host);
        let frames = Vec::from_iter(host.extract_if(.., |line| line.text.starts_with(FRAME)));
        let found = Vec::from_iter(exceptions::find(&Log::Lines(own.clone()), ""));
        if found.is_empty() && frames.is_empty() {
            return lines.to_vec();
        }
        // An SDK introduces an exception with an error line.
        let start = found.first().map_or(own.len(), |first| first.line);
        let has_preface = !found.is_empty() && own[..start].last().is_some_and(|it| it.level == Level::Error);
        let start = start - usize::from(has_preface);
        let is_kept = |(at, line): &(usize, &Line)| *at < start || line.level < Level::Warn;
        let mut shown = Vec::from_iter(own.iter().enumerate().filter(is_kept).map(|(_, line)| line.clone()));
        for exception in &found {
            let places = exception.frames.iter().take(MAX_FRAMES).map(|frame| format!("{FRAME}{frame}"));
            let texts = Vec::from_iter([exception.reason.clone()].into_iter().chain(places));
            // The host's own report of a crash says the same.
            if self.is_new(&(without_numbers(&exception.reason) + &texts[1..].concat())) && frames.is_empty()
            {
                shown.extend(texts.into_iter().map(|text| Line { text, ..own[exception.line].clone() }));
            }
        }
        for line in host.iter_mut().filter(|line| line.level == Level::Error && !frames.is_empty()) {
            if !self.is_new(&without_numbers(&line.text)) {
                line.text = "the same crash".to_owned();
            }
        }
        let is_new = frames.first().is_some_and(|frame| self.is_new(&frame.text));
        shown.into_iter().chain(host).chain(frames.into_iter().take(MAX_FRAMES).filter(|_| is_new)).collect()
    }
}
