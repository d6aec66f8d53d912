//! Checks the help of every command, including commands that are added later.

use clap::Command;

use super::pages::{GROUPS, PAGES, Page};
use crate::cli::{browse, command_name};

const SCREEN_LINES: usize = 40;
const SCREEN_COLUMNS: usize = 100;

fn root() -> Command {
    command_name::command().term_width(SCREEN_COLUMNS)
}

/// Every command with its page.
fn commands() -> Vec<(Command, &'static Page)> {
    let (mut found, mut pending) = (Vec::new(), vec![(String::new(), root())]);
    while let Some((path, command)) = pending.pop() {
        let page = PAGES.iter().find(|page| page.command == path.trim_start());
        let subcommands = command.get_subcommands();
        pending.extend(subcommands.map(|other| (format!("{path} {}", other.get_name()), other.clone())));
        found.push((command, page.unwrap_or_else(|| panic!("add `host{path}` to PAGES"))));
    }
    assert_eq!(found.len(), PAGES.len(), "PAGES has a command that does not exist");
    found
}

/// What the command prints for `-h` or `--help`.
fn help(page: &Page, flag: &str) -> String {
    let words = ["host"].into_iter().chain(page.command.split_whitespace()).chain([flag]);
    root().try_get_matches_from(words).unwrap_err().to_string()
}

#[test]
fn every_command_is_listed_in_one_group() {
    let (root, listed) = (root(), help(&PAGES[0], "-h"));
    for name in root.get_subcommands().map(Command::get_name) {
        let lines = listed.lines().filter(|line| line.starts_with(&format!("  {name}  ")));
        assert_eq!(lines.count(), 1, "add `{name}` to one of GROUPS:\n{listed}");
    }
    assert_eq!(GROUPS.iter().map(|(_, names)| names.len()).sum::<usize>(), root.get_subcommands().count());
}

#[test]
fn no_command_and_no_example_is_wrapped_at_80_columns() {
    for (_, page) in commands() {
        let words = ["host"].into_iter().chain(page.command.split_whitespace()).chain(["-h"]);
        let text = root().term_width(80).try_get_matches_from(words).unwrap_err().to_string();
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        for (purpose, line) in page.examples {
            assert!(purpose.len() <= 76 && line.len() <= 78, "shorten `{line}` or its purpose");
        }
    }
}

#[test]
fn short_help_fits_on_one_screen_and_has_an_example() {
    for (_, page) in commands() {
        let text = help(page, "-h");
        assert!(text.lines().count() <= SCREEN_LINES, "shorten the descriptions or `common`:\n{text}");
        assert!(text.lines().all(|line| line.chars().count() <= SCREEN_COLUMNS), "{text}");
        assert!(text.contains(page.examples[0].1), "{text}");
    }
}

#[test]
fn every_example_is_printed_whole_and_parses() {
    for (_, page) in commands() {
        let text = help(page, "--help");
        for (_, line) in page.examples {
            assert!(text.contains(line), "`{line}` is wrapped, so it cannot be copied");
            assert!(line.starts_with(&format!("host {}", page.command)), "{line}");
            let words: Vec<_> =
                shlex::split(line).unwrap().into_iter().take_while(|word| word != ">").collect();
            let error = match browse::parse(words[1..].iter().map(Into::into).collect()) {
                Some(browsing) => browsing.err(),
                None => root().try_get_matches_from(words).err(),
            };
            assert!(error.is_none(), "{line}: {}", error.unwrap());
        }
    }
}

#[test]
fn long_help_describes_every_flag_and_short_help_the_common_ones() {
    let lists = |text: &str, name: &str| {
        let mut names = text.lines().filter_map(|line| line.get(6..)?.strip_prefix("--"));
        names.any(|rest| rest.split([' ', '[', '.']).next() == Some(name))
    };
    for (command, page) in commands() {
        let (short, long) = (help(page, "-h"), help(page, "--help"));
        for flag in command.get_arguments().filter(|flag| !flag.is_hide_set()) {
            assert!(flag.get_help().is_some(), "host {}: describe {}", page.command, flag.get_id());
            assert!(flag.get_long().is_none_or(|name| lists(&long, name)), "{}:\n{long}", flag.get_id());
        }
        for name in page.common.unwrap_or_default() {
            assert!(lists(&short, name), "--{name}:\n{short}");
        }
        for name in page.hidden {
            assert!(command.get_arguments().any(|flag| flag.get_long() == Some(name)), "--{name}");
            assert!(!lists(&long, name), "--{name}:\n{long}");
        }
    }
}
