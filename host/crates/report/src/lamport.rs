//! Draws `messages.svg`, a Lamport diagram like Maelstrom's (spec §12.5). It has a vertical line for each
//! node, client and service, and an arrow for each message. Each of the first 10,000 events (a send, receipt
//! or loss) has its own row.

use std::io::{self, Write};

use glomers_simulator::journal::{Happening, Journal, Message};
use rustc_hash::FxHashMap;

use super::markup::escaped;
use super::participants::{is_client, order};
use super::payload;
use super::recording::Recording;
use super::sockets::Addressed;

/// The maximum number of events (sends, receipts and losses) in the diagram. If the run has more, a note in
/// the diagram says so.
const MAX_EVENTS: usize = 10_000;
const MAX_TITLE: usize = 400;
const MAX_LABEL: usize = 48;
const ROW: usize = 20;
const COLUMN: usize = 100;
const TOP: usize = 50;
/// The horizontal gap in pixels between a message's label and the nearest arrow. The layout also assumes that
/// a label extends this far above and below its row.
const LABEL_GAP: usize = 8;
/// The width of the right margin in pixels. It fits a label of `MAX_LABEL` characters at 7 pixels each.
const LABEL_MARGIN: usize = 7 * MAX_LABEL;

const STYLE: &str = "text{font:10px sans-serif;fill:#000}.name{font-weight:bold;font-size:13px;text-anchor:middle}\
line{stroke:#000}.life{stroke:#ccc}.client line{stroke:#81BFFC}.client text{fill:#2b7fd4}.error line{stroke:#FF1E90}\
.error text{fill:#d6006f}.lost line{stroke:#cf222e;stroke-dasharray:4 3}.lost text{fill:#cf222e}\
.leader{stroke:#aaa;stroke-dasharray:1 3}";

/// Writes the Lamport diagram of a recording as SVG.
pub fn write(recording: &Recording, out: &mut impl Write) -> io::Result<()> {
    let messages = &recording.messages;
    let arrows = Arrows::of(messages);
    let columns = Columns::of(messages, &arrows);
    let (width, height) = (columns.width() + LABEL_MARGIN, TOP + ROW * (arrows.rows + 2));
    writeln!(
        out,
        r##"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">"##
    )?;
    writeln!(out, "<style>{STYLE}</style><rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>")?;
    writeln!(
        out,
        r##"<marker id="head" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="8" markerHeight="8" orient="auto"><path d="M0 0L8 4L0 8z" fill="context-stroke"/></marker>"##
    )?;
    for (name, x) in columns.named(messages) {
        writeln!(
            out,
            r##"<text class="name" x="{x}" y="24">{}</text><line class="life" x1="{x}" y1="32" x2="{x}" y2="{height}"/>"##,
            escaped(name)
        )?;
    }
    let right_edges = arrows.right_edges(messages, &columns);
    for arrow in &arrows.all {
        arrow.write(messages, &columns, right_edges[arrow.to] + LABEL_GAP, out)?;
    }
    if arrows.is_truncated {
        let y = height - ROW / 2;
        writeln!(
            out,
            r##"<text x="10" y="{y}">This diagram shows the first {MAX_EVENTS} events. See report.html for the rest.</text>"##
        )?;
    }
    writeln!(out, "</svg>")
}

/// Maps each node, client and service to its column in the diagram, or to `None` if none of its messages is
/// drawn.
struct Columns {
    column_of: Vec<Option<usize>>,
}

impl Columns {
    fn of(messages: &Journal, arrows: &Arrows) -> Columns {
        let names = messages.names();
        let drawn = arrows.all.iter().map(|arrow| messages.message(arrow.message));
        let mut used: Vec<u32> = drawn.flat_map(|message| [message.src, message.dest]).collect();
        used.sort_unstable();
        used.dedup();
        used.sort_by_key(|&number| order(&names[number as usize]));
        let mut column_of = vec![None; names.len()];
        for (column, number) in used.into_iter().enumerate() {
            column_of[number as usize] = Some(column);
        }
        Columns { column_of }
    }

    fn x(&self, number: u32) -> usize {
        COLUMN / 2 + COLUMN * self.column_of[number as usize].expect("both ends of an arrow have a column")
    }

    fn width(&self) -> usize {
        (COLUMN * self.column_of.iter().flatten().count()).max(4 * COLUMN)
    }

    fn named<'m>(&self, messages: &'m Journal) -> impl Iterator<Item = (&'m str, usize)> {
        let drawn =
            messages.names().iter().zip(0..).filter(|(_, number)| self.column_of[*number as usize].is_some());
        drawn.map(|(name, number)| (name.as_str(), self.x(number)))
    }
}

/// The arrow of one message, from the row in which it was sent to the row in which it was received or lost.
struct Arrow {
    message: u32,
    from: usize,
    to: usize,
    is_lost: bool,
}

struct Arrows {
    all: Vec<Arrow>,
    rows: usize,
    is_truncated: bool,
}

impl Arrows {
    fn of(messages: &Journal) -> Arrows {
        let mut sent_in = FxHashMap::default();
        let mut arrows = Arrows { all: Vec::new(), rows: 0, is_truncated: false };
        for page in messages.pages() {
            let mut kinds = page.kinds();
            for moment in &page.moments {
                let from = sent_in.get(&moment.message).copied();
                let is_drawn = match moment.happening {
                    Happening::Sent => !matches!(kinds.next().as_deref(), Some("init" | "init_ok")),
                    _ => from.is_some(),
                };
                if !is_drawn {
                    continue;
                }
                if arrows.rows == MAX_EVENTS {
                    return Arrows { is_truncated: true, ..arrows };
                }
                let row = arrows.rows;
                arrows.rows += 1;
                match from {
                    None => _ = sent_in.insert(moment.message, row),
                    Some(from) => arrows.all.push(Arrow {
                        message: moment.message,
                        from,
                        to: row,
                        is_lost: moment.happening != Happening::Received,
                    }),
                }
            }
        }
        arrows
    }

    /// Returns the rightmost x coordinate that any arrow reaches in each row, so that labels can be placed
    /// clear of the arrows.
    fn right_edges(&self, messages: &Journal, columns: &Columns) -> Vec<usize> {
        let mut edges = vec![0_usize; self.rows];
        for arrow in &self.all {
            let (x1, x2) = arrow.ends(&messages.message(arrow.message), columns);
            let height = ROW * (arrow.to - arrow.from);
            let x_at = |y: usize| (x1 * (height - y) + x2 * y) / height;
            for (row, edge) in edges[arrow.from..=arrow.to].iter_mut().enumerate() {
                let (top, bottom) =
                    ((ROW * row).saturating_sub(LABEL_GAP), (ROW * row + LABEL_GAP).min(height));
                *edge = (*edge).max(x_at(top)).max(x_at(bottom));
            }
        }
        edges
    }
}

impl Arrow {
    /// Returns the x coordinates of the arrow's tail and head. The arrow of a lost message ends halfway.
    fn ends(&self, message: &Message, columns: &Columns) -> (usize, usize) {
        let (x1, x2) = (columns.x(message.src), columns.x(message.dest));
        (x1, if self.is_lost { (x1 + x2) / 2 } else { x2 })
    }

    /// Writes the arrow and its label, joined by a dotted line. The label goes in the row where the arrow
    /// ends. Only one arrow ends in each row, so labels cannot overlap.
    fn write(
        &self,
        messages: &Journal,
        columns: &Columns,
        label_x: usize,
        out: &mut impl Write,
    ) -> io::Result<()> {
        let message = messages.message(self.message);
        let (x1, x2) = self.ends(&message, columns);
        let (y1, y2) = (TOP + ROW * self.from, TOP + ROW * self.to);
        let (body, kind) = (messages.body(self.message), messages.kind(self.message));
        let (title, label) = match Addressed::of(messages, self.message) {
            Some(segment) => (segment.sentence().into(), segment.label()),
            None => {
                let decoded = payload::content(&body);
                let content = cut(decoded.as_deref().unwrap_or(&body), MAX_LABEL);
                (payload::readable(&body), format!("{kind} {content}"))
            }
        };
        let (title, label) = (escaped(cut(&title, MAX_TITLE)), escaped(cut(&label, MAX_LABEL)));
        let baseline = y2 + 3;
        let class = self.class(messages, &message, &kind);
        let (head, end) = if self.is_lost { ("", " ×") } else { (r##" marker-end="url(#head)""##, "") };
        writeln!(
            out,
            r##"<g class="{class}"><title>{title}</title><line x1="{x1}" y1="{y1}" x2="{x2}" y2="{y2}"{head}/><path class="leader" d="M{x2} {y2}H{label_x}"/><text class="label" x="{label_x}" y="{baseline}">{label}{end}</text></g>"##
        )
    }

    fn class(&self, messages: &Journal, message: &Message, kind: &str) -> &'static str {
        let involves_client =
            [message.src, message.dest].iter().any(|&end| is_client(&messages.names()[end as usize]));
        match (self.is_lost, kind, involves_client) {
            (true, ..) => "lost",
            (_, "error", _) => "error",
            (_, _, true) => "client",
            _ => "server",
        }
    }
}

fn cut(text: &str, max_bytes: usize) -> &str {
    &text[..text.floor_char_boundary(max_bytes)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arrows(count: usize) -> Arrows {
        let mut messages = Journal::default();
        messages.send(0, "c0", "n1", r#"{"type":"init"}"#);
        messages.recv(0, 0);
        for number in 1..=count {
            messages.send(number as u64, "n1", "n2", r#"{"type":"gossip"}"#);
            match number % 2 {
                0 => messages.drop(number as u64, number as u32, "loss"),
                _ => messages.recv(number as u64, number as u32),
            }
        }
        Arrows::of(&messages)
    }

    #[test]
    fn init_messages_are_omitted_and_lost_messages_are_marked() {
        let drawn = arrows(2);
        assert_eq!((drawn.all.len(), drawn.rows, drawn.is_truncated), (2, 4, false));
        assert_eq!(drawn.all.iter().map(|arrow| arrow.is_lost).collect::<Vec<_>>(), [false, true]);
    }

    #[test]
    fn ten_thousand_events_are_drawn_and_no_more() {
        let whole = arrows(MAX_EVENTS / 2);
        assert_eq!((whole.rows, whole.is_truncated), (MAX_EVENTS, false));
        let cut = arrows(MAX_EVENTS / 2 + 1);
        assert_eq!((cut.rows, cut.is_truncated), (MAX_EVENTS, true));
    }
}
