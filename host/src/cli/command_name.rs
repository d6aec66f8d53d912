//! Replaces `host` in the help texts with the name by which the executable was invoked.

use clap::builder::StyledStr;
use clap::{Arg, Command, CommandFactory};
use glomers_protocol::{HOST, with_command_name};

/// The clap definition of all commands, for parsing, completions and man pages.
pub(super) fn command() -> Command {
    renamed(super::help::apply(super::Arguments::command()))
}

/// Gives the top-level command the executable's name, and uses that name in all of its help.
fn renamed(command: Command) -> Command {
    if command.get_name() == HOST.as_str() {
        return command;
    }
    rename_in_help(command.name(HOST.as_str()))
}

fn rename_in_help(mut command: Command) -> Command {
    type Text = (fn(&Command) -> Option<&StyledStr>, fn(Command, StyledStr) -> Command);
    let texts: [Text; 5] = [
        (Command::get_about, Command::about),
        (Command::get_long_about, Command::long_about),
        (Command::get_after_help, Command::after_help),
        (Command::get_after_long_help, Command::after_long_help),
        (Command::get_overridden_usage, Command::override_usage),
    ];
    for (get, set) in texts {
        if let Some(text) = get(&command).map(rename) {
            command = set(command, text);
        }
    }
    command.mut_args(rename_in_flag).mut_subcommands(rename_in_help)
}

fn rename_in_flag(mut flag: Arg) -> Arg {
    if let Some(help) = flag.get_help().map(rename) {
        flag = flag.help(help);
    }
    if let Some(help) = flag.get_long_help().map(rename) {
        flag = flag.long_help(help);
    }
    flag
}

fn rename(text: &StyledStr) -> StyledStr {
    with_command_name(&text.ansi().to_string()).into()
}
