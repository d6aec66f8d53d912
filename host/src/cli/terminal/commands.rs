//! Finds the commands in printed text, so that each still works when it is copied from a terminal.

use std::borrow::Cow;
use std::env;
use std::path::Path;
use std::sync::LazyLock;

use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_toolchains::from_here;

use crate::cli::help;

/// After one of these labels, the rest of a line is a command or a path.
const LABELS: [&str; 6] = [" run: ", "replay: ", "Next: ", "files: ", "report: ", "lcov file: "];

/// The offsets at which `text` has the name of this executable, followed by one of its commands.
fn invocations(text: &str) -> impl Iterator<Item = usize> {
    text.match_indices(HOST.as_str()).map(|(start, _)| start).filter(|start| {
        let (before, after) = (&text[..*start], &text[start + HOST.as_str().len()..]);
        let starts_word = before.is_empty() || before.ends_with([' ', '`', '\n', '/']);
        // The path of the executable may be in quotes.
        let after = after.strip_prefix('\'').unwrap_or(after);
        let next_word = after.strip_prefix(' ').and_then(|rest| rest.split([' ', '`', ';', '\n']).next());
        starts_word
            && !before.ends_with("the ")
            && help::commands().chain(["--plugin", "--program", "-h"]).any(|word| Some(word) == next_word)
    })
}

/// The offset of a command or a path that extends to the end of `line`.
pub(super) fn trailing(line: &str) -> Option<usize> {
    let is_in_code_span = |offset: usize| line[..offset].matches('`').count() % 2 == 1;
    // A build or a variable can precede the executable, so the command starts at the end of the sentence.
    let own = invocations(line).find(|start| !is_in_code_span(*start));
    let own = own.map(|start| line[..start].rfind(": ").map_or(0, |colon| colon + 2));
    let labelled = LABELS.iter().filter_map(|label| {
        let (before, _) = line.split_once(label)?;
        let starts_clause = before.trim().is_empty() || before.trim_end().ends_with([';', ',']);
        starts_clause.then_some(before.len() + label.len())
    });
    labelled.chain(own).min()
}

/// Replaces the name of this executable with its path in each command, if a shell would not find it by name.
/// That is so after `cargo demo`, and where the DNS tool of the same name is installed.
pub(in crate::cli) fn runnable(text: &str) -> Cow<'_, str> {
    static PATH: LazyLock<Option<String>> = LazyLock::new(path_unless_found_by_name);
    PATH.as_ref().map_or(text.into(), |path| with_executable(text, path).into())
}

fn path_unless_found_by_name() -> Option<String> {
    let typed = env::args_os().next().filter(|typed| Path::new(typed).components().count() > 1)?;
    let typed = Path::new(&typed);
    if which::which(typed.file_name()?)
        .is_ok_and(|found| dunce::canonicalize(found).ok() == dunce::canonicalize(typed).ok())
    {
        return None;
    }
    // A relative path is shorter, but the commands that follow a `cd` need an absolute one.
    let absolute = std::path::absolute(typed).ok()?;
    let relative = from_here(&absolute);
    let suggests_cd = env::args_os().nth(1).is_some_and(|command| command == "new");
    let is_bare = Path::new(&relative).components().count() == 1;
    Some(if suggests_cd || is_bare { quoted_path(absolute) } else { quoted_path(relative) })
}

fn with_executable(text: &str, path: &str) -> String {
    let (mut result, mut copied) = (String::new(), 0);
    for start in invocations(text).filter(|start| !text[..*start].ends_with('/')) {
        result.extend([&text[copied..start], path]);
        copied = start + HOST.as_str().len();
    }
    result + &text[copied..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_found_with_all_that_it_needs() {
        for (sentence, command) in [
            ("  next: ", "host shrink 'a: b'"),
            ("  next: ", "target/debug/host shrink store/latest"),
            ("confirm: in real time: ", "go build -o a . && X=1 host test --bin a"),
            ("too few files; run: ", "ulimit -Hn 4096"),
            ("  report: ", "my store/report.html"),
            ("", "  host dev 3c   # on every save"),
        ] {
            assert_eq!(trailing(&format!("{sentence}{command}")), Some(sentence.len()), "{command}");
        }
        for prose in
            ["run `host build` first", "error: host unreachable", "3a was not run: it is a ghost test"]
        {
            assert_eq!(trailing(prose), None, "{prose}");
        }
    }

    #[test]
    fn only_commands_get_the_path_of_the_executable() {
        assert_eq!(
            with_executable(
                "host: the host runs it; see `host runs`, host.toml or a/host man\nhost dev",
                "b/host"
            ),
            "host: the host runs it; see `b/host runs`, host.toml or a/host man\nb/host dev"
        );
    }
}
