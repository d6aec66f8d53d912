//! Parses the command line. Beyond the declared arguments, it accepts those of scripts written for Maelstrom:
//! repeated flags, Jepsen's flags for remote machines, and node arguments without `--`.

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, Command, Error, FromArgMatches};
use glomers_campaign::trial::spec::stored;
use glomers_grading::list::CHALLENGES;
use glomers_protocol::with_command_name;

use super::terminal::note;
use super::{Arguments, advice, command_name};

/// The id of the positional argument that holds a node program's arguments.
const NODE_ARGUMENTS: &str = "program_arguments";

/// The flags that name a node program.
const PROGRAM_FLAGS: [&str; 2] = ["--bin", "--program"];

/// The flag that names a challenge where a bare word would be an argument of the node.
const CHALLENGE_FLAG: &str = "--challenge";

/// Flags that Maelstrom inherits from Jepsen and that have no effect here, and whether each takes a value.
const JEPSEN_FLAGS: [(&str, bool); 7] = [
    ("leave-db-running", false),
    ("logging-json", false),
    ("no-ssh", false),
    ("password", true),
    ("ssh-private-key", true),
    ("strict-host-key-checking", false),
    ("username", true),
];

/// The arguments of this process before `--`, without the name of the executable.
pub(super) fn own_words() -> Vec<String> {
    let words = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
    words.take_while(|word| word != "--").collect()
}

/// Parses the arguments of this process, and prints a note for each flag that has no effect.
pub(super) fn parse() -> Result<Arguments, Error> {
    let words = own_words();
    let mut command = command_name::command().args_override_self(true);
    if let Some(step) = stored::upgrade_step(&words) {
        return Err(Error::raw(ErrorKind::UnknownArgument, step + "\n"));
    }
    let test = words.first().filter(|name| command.find_subcommand(name).is_some_and(takes_test_flags));
    if let Some(name) = test {
        command = command.mut_subcommand(name, |test| with_maelstrom_syntax(test, &words));
    }
    let matches = command.try_get_matches_from_mut(std::env::args_os())?;
    if let Some(given) = test.and_then(|name| matches.subcommand_matches(name)) {
        for (flag, _) in JEPSEN_FLAGS.into_iter().filter(|(flag, _)| given.contains_id(flag)) {
            note(format_args!("--{flag} is ignored: it is a Jepsen option that has no effect here"));
        }
    }
    Arguments::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
}

/// What to run instead of a subcommand that only Maelstrom has.
pub(super) fn equivalent(subcommand: &str) -> Option<String> {
    let instead = match subcommand {
        "demo" => "`host challenges` runs the bundled plugins on the Gossip Glomers challenges",
        "doc" => "`host man` writes the manual pages, and `host test --help` lists the workloads and flags",
        "analyze" => {
            "`host check store/latest` checks a stored run again, including one that Maelstrom stored"
        }
        "replay" => {
            return Some(with_command_name(
                "to replay a run on your current code, run `host test --schedule store/latest`",
            ));
        }
        _ => return None,
    };
    Some(format!("`{subcommand}` is a Maelstrom command; here, {}", with_command_name(instead)))
}

fn takes_test_flags(subcommand: &Command) -> bool {
    let has = |id: &str| subcommand.get_arguments().any(|argument| argument.get_id() == id);
    has(NODE_ARGUMENTS) && has("nodes")
}

/// Adds Maelstrom's syntax to a subcommand that takes the flags of `host test`. `words` is the command line.
fn with_maelstrom_syntax(test: Command, words: &[String]) -> Command {
    let jepsen = JEPSEN_FLAGS.map(|(name, takes_value)| {
        let flag = Arg::new(name).long(name).hide(true).action(ArgAction::Set);
        if takes_value { flag } else { flag.num_args(0).default_missing_value("true") }
    });
    // Jepsen replaces the list when the flag is repeated, and allows spaces after the commas.
    let trimmed = |name: &str| Ok::<_, Error>(name.trim_start().to_owned());
    let test = test.args(jepsen).mut_arg("nodes", |nodes| nodes.action(ArgAction::Set).value_parser(trimmed));
    // A flag pasted with a typographic dash must stay an error, and not become an argument of the node.
    let has_dash = words.iter().any(|word| advice::with_hyphens(word).is_some());
    // Every other word is then an argument of the node.
    let takes_words = has_program(words) && !has_dash && !begins_with_challenge(words);
    let is_flag = takes_words || advice::value_of(words, CHALLENGE_FLAG).is_some();
    let test = if is_flag { test.mut_arg("challenge", |it| it.long("challenge").hide(true)) } else { test };
    if takes_words { test.mut_arg(NODE_ARGUMENTS, |arguments| arguments.last(false)) } else { test }
}

fn has_program(words: &[String]) -> bool {
    PROGRAM_FLAGS.iter().any(|flag| advice::value_of(words, flag).is_some())
}

/// Whether the word after the subcommand names a challenge. With a workload, that word is an argument of the node, as
/// in Maelstrom.
fn begins_with_challenge(words: &[String]) -> bool {
    words.get(1).is_some_and(|word| CHALLENGES.iter().any(|challenge| challenge.id == *word))
        && !words
            .iter()
            .any(|word| ["-w", "--workload", CHALLENGE_FLAG].iter().any(|flag| word.starts_with(flag)))
}
