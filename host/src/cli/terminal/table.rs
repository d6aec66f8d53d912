//! Tables. In redirected output, rows are never wrapped, for tools such as `grep` and `cut`. On a terminal,
//! the cells that do not fit continue below their row.

use anstyle::{AnsiColor, Style};
use comfy_table::{CellAlignment, presets};
use glomers_protocol::printable;
use unicode_width::UnicodeWidthStr;

use super::{commands, wrap};

/// The spaces between two columns on a terminal.
const GAP: usize = 2;

/// The last cell of a row is wrapped within its column if that is at least this wide.
const MIN_LAST_COLUMN: usize = 36;

/// The indentation of cells below their row.
const INDENT: usize = 4;

/// The meaning of a cell's colour.
#[derive(Clone, Copy)]
pub(in crate::cli) enum Tone {
    Plain,
    Good,
    Doubtful,
    Bad,
    Unimportant,
}

impl Tone {
    fn style(self) -> Style {
        match self {
            Tone::Plain => Style::new(),
            Tone::Good => AnsiColor::Green.on_default().bold(),
            Tone::Doubtful => AnsiColor::Yellow.on_default().bold(),
            Tone::Bad => AnsiColor::Red.on_default().bold(),
            Tone::Unimportant => Style::new().dimmed(),
        }
    }
}

/// Escaped text with a colour.
pub(in crate::cli) struct Cell {
    text: String,
    tone: Tone,
    alignment: CellAlignment,
}

impl Cell {
    pub fn new(text: &str, tone: Tone) -> Cell {
        Cell { text: printable(text).into_owned(), tone, alignment: CellAlignment::Left }
    }

    /// A cell that redirected output aligns to the right.
    pub fn number(text: &str) -> Cell {
        Cell { alignment: CellAlignment::Right, ..text.into() }
    }
}

impl<T: AsRef<str>> From<T> for Cell {
    fn from(text: T) -> Cell {
        Cell::new(text.as_ref(), Tone::Plain)
    }
}

/// How redirected output separates the cells.
#[derive(Clone, Copy, Default)]
enum Borders {
    #[default]
    None,
    Markdown,
}

/// Rows of cells. The default has no header.
#[derive(Default)]
pub(in crate::cli) struct Table {
    header: Vec<&'static str>,
    rows: Vec<Vec<Cell>>,
    borders: Borders,
}

impl Table {
    pub fn new(header: &[&'static str]) -> Table {
        Table { header: header.to_vec(), ..Table::default() }
    }

    /// A table that redirected output formats as Markdown.
    pub fn markdown(header: &[&'static str]) -> Table {
        Table { borders: Borders::Markdown, ..Table::new(header) }
    }

    pub fn add_row(&mut self, cells: impl IntoIterator<Item = impl Into<Cell>>) {
        self.rows.push(cells.into_iter().map(Into::into).collect());
    }

    /// The text for a pipe or a file.
    pub(super) fn whole(&self) -> String {
        let mut table = comfy_table::Table::new();
        table.load_style(match self.borders {
            Borders::None => presets::NOTHING,
            Borders::Markdown => presets::ASCII_MARKDOWN,
        });
        if !self.header.is_empty() {
            table.set_header(&self.header);
        }
        for row in &self.rows {
            table.add_row(
                row.iter().map(|cell| comfy_table::Cell::new(&cell.text).set_alignment(cell.alignment)),
            );
        }
        table.trim_fmt()
    }

    /// The text for a terminal.
    pub(super) fn fitted(&self, columns: usize, has_colours: bool) -> String {
        let mut header: Vec<_> = self.header.iter().map(Cell::from).collect();
        let all = || self.rows.iter().chain([&header]);
        let last = all().map(Vec::len).max().unwrap_or(0).saturating_sub(1);
        let mut widths = Vec::new();
        for column in 0..last {
            let width = all().filter_map(|row| Some(row.get(column)?.text.width())).max().unwrap_or(0);
            if column > 0 && widths.iter().sum::<usize>() + width > columns {
                break;
            }
            widths.push(width + GAP);
        }
        // If several columns do not fit, each of their cells gets the name of its column.
        let labels = if widths.len() < last { self.header.get(widths.len()..).unwrap_or(&[]) } else { &[] };
        header.truncate(header.len() - labels.len());
        let layout = Layout { widths, labels, columns, has_colours };
        let rows = [&header].into_iter().filter(|header| !header.is_empty()).chain(&self.rows);
        rows.map(|row| layout.row(row)).collect::<Vec<_>>().join("\n")
    }
}

struct Layout<'a> {
    /// The widths of the aligned columns, with their gaps.
    widths: Vec<usize>,
    /// The names of the other columns, unless the header has them.
    labels: &'a [&'static str],
    columns: usize,
    has_colours: bool,
}

impl Layout<'_> {
    fn row(&self, cells: &[Cell]) -> String {
        let (aligned, others) = cells.split_at(self.widths.len().min(cells.len()));
        let padded = |(cell, width): (&Cell, &usize)| {
            let style = if self.has_colours { cell.tone.style() } else { Style::new() };
            format!("{style}{}{style:#}{}", cell.text, " ".repeat(width - cell.text.width()))
        };
        let text: String = aligned.iter().zip(&self.widths).map(padded).collect();
        let labelled = |(index, cell): (usize, &Cell)| match self.labels.get(index) {
            Some(label) => format!("{label}: {}", cell.text),
            None => cell.text.clone(),
        };
        let rest: Vec<_> =
            others.iter().enumerate().filter(|(_, cell)| !cell.text.is_empty()).map(labelled).collect();
        let rest = rest.join(", ");
        let (rest, start) = (commands::runnable(&rest), self.widths.iter().sum::<usize>());
        if rest.is_empty() {
            text.trim_end().to_owned()
        } else if self.labels.is_empty() && start + rest.width().min(MIN_LAST_COLUMN) <= self.columns {
            text + &self.block(&rest, start)
        } else {
            format!("{}\n{:INDENT$}{}", text.trim_end(), "", self.block(&rest, INDENT))
        }
    }

    /// Wraps the lines of a cell that starts at column `start`.
    fn block(&self, text: &str, start: usize) -> String {
        let wrap = |line| wrap::line(line, start, start, self.columns);
        text.lines().map(wrap).collect::<Vec<_>>().join(&format!("\n{:start$}", ""))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes() -> Table {
        let mut table = Table::new(&["node", "plugin", "state"]);
        table.add_row(["n1", "broadcast-flood", "leader of term 7"]);
        table.add_row([Cell::new("n2", Tone::Bad), "\x1b[2J".into()]);
        table
    }

    #[test]
    fn cells_that_do_not_fit_continue_below_their_row() {
        for (columns, expected) in [
            (80, "node  plugin           state\nn1    broadcast-flood  leader of term 7\nn2    \\u001b[2J"),
            (
                30,
                "node  plugin           state\nn1    broadcast-flood\n    leader of term 7\nn2    \\u001b[2J",
            ),
        ] {
            assert_eq!(nodes().fitted(columns, false), expected);
        }
        let narrow = nodes().fitted(20, false);
        assert!(
            narrow.starts_with("node\nn1\n    plugin:\n    broadcast-flood,\n    state: leader"),
            "{narrow}"
        );
    }

    #[test]
    fn only_a_terminal_gets_colours_and_no_cell_can_add_any() {
        assert!(!nodes().whole().contains('\x1b'));
        let coloured = nodes().fitted(80, true);
        assert!(coloured.contains("\x1b[31mn2") && !coloured.contains("\x1b[2J"), "{coloured:?}");
    }
}
