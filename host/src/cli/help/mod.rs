//! Lays out the help: groups the commands by task, adds examples, and limits `-h` to the common flags.
//!
//! Descriptions are the doc comments of each command's arguments. The groups, examples and common flags are
//! in `pages`.

mod pages;
#[cfg(all(test, unix))]
mod tests;

use clap::{Arg, Command};
use glomers_protocol::with_command_name;

use self::pages::{Example, GROUPS, PAGES, Page};

/// The start of the top-level help. Clap cannot group subcommands, so their list follows as a part of the
/// template, which clap does not wrap.
const TEMPLATE_START: &str = "{about-with-newline}\n{usage-heading} {usage}\n\n";

const NODE_HEADING: &str = "Options (without a command, runs one node on standard input and output):";

/// The number of examples that fit in the overview.
const OVERVIEW_EXAMPLES: usize = 3;

const USAGE: &str =
    "host <COMMAND> [OPTIONS]\n       host (--plugin <FILE> | --program <PATH>) [OPTIONS] [-- <ARGS>...]";

/// Adds the layout to the top-level command and all of its subcommands. It does not change what they accept.
pub(super) fn apply(root: Command) -> Command {
    let header = *root.get_styles().get_header();
    let commands = command_list(&root);
    let template =
        format!("{TEMPLATE_START}{commands}\n{header}{NODE_HEADING}{header:#}\n{{options}}{{after-help}}");
    apply_pages(root.override_usage(USAGE).help_template(template), "")
}

/// The names of all commands.
pub(super) fn commands() -> impl Iterator<Item = &'static str> {
    GROUPS.iter().flat_map(|(_, names)| *names).copied()
}

/// What the executable prints without arguments. It fits on a screen of 24 rows.
pub(super) fn overview() -> String {
    let groups =
        GROUPS.map(|(heading, names)| format!("  {:21}{}\n", format!("{heading}:"), names.join(", ")));
    with_command_name(&format!(
        "Glomers runs one node of a distributed system\n\nUsage: {USAGE}\n\n\
         Commands:\n{}\nExamples:{}\n\n`host -h` describes the commands, and `host COMMAND -h` lists their flags.",
        groups.concat(),
        example_lines(&PAGES[0].examples[..OVERVIEW_EXAMPLES])
    ))
}

/// One line for each subcommand, under the heading of its group.
fn command_list(root: &Command) -> String {
    let (header, literal) = (root.get_styles().get_header(), root.get_styles().get_literal());
    let width = root.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or_default();
    let mut lines = Vec::new();
    for (heading, names) in GROUPS {
        lines.push(format!("{header}{heading}:{header:#}"));
        for command in names.iter().filter_map(|name| root.find_subcommand(name)) {
            let (name, about) = (command.get_name(), command.get_about().cloned().unwrap_or_default());
            lines.push(format!("  {literal}{name:width$}{literal:#}  {about}"));
        }
    }
    lines.join("\n")
}

/// Applies the layout of `PAGES` to a command and its subcommands. `path` is the words that select the
/// command, such as `cluster status`.
fn apply_pages(command: Command, path: &str) -> Command {
    let command = command.mut_subcommands(|subcommand| {
        let path = format!("{path} {}", subcommand.get_name());
        apply_pages(subcommand, path.trim_start())
    });
    let Some(page) = PAGES.iter().find(|page| page.command == path) else { return command };
    // The top-level `-h` also lists the commands, so only one example fits on the screen.
    let short_examples = if path.is_empty() { &page.examples[..1] } else { page.examples };
    let (short, long) = (examples(&command, short_examples), examples(&command, page.examples));
    command.after_help(short).after_long_help(long).mut_args(|flag| place(flag, page))
}

/// Places a flag in the help. `-h` lists the page's common flags first, and only `--help` lists the others.
fn place(flag: Arg, page: &Page) -> Arg {
    let (Some(name), Some(common)) = (flag.get_long(), page.common) else { return flag };
    if page.hidden.contains(&name) {
        return flag.hide(true);
    }
    if let Some(position) = common.iter().position(|other| *other == name) {
        return flag.help_heading(None).display_order(position);
    }
    // Give the flag a long help text. Without one, the man page would not describe a flag that `-h` hides.
    let description = flag.get_long_help().or(flag.get_help()).cloned().unwrap_or_default();
    let position = common.len() + flag.get_display_order();
    flag.hide_short_help(true).long_help(description).display_order(position)
}

fn examples(command: &Command, examples: &[Example]) -> String {
    let header = command.get_styles().get_header();
    let heading = if examples.len() == 1 { "Example" } else { "Examples" };
    format!("{header}{heading}:{header:#}{}", example_lines(examples))
}

fn example_lines(examples: &[Example]) -> String {
    examples.iter().map(|(purpose, line)| format!("\n  # {purpose}\n  {line}")).collect()
}
