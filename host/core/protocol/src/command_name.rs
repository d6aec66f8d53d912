//! The name that the executable was called by, such as `host` or `glomers`, for help and suggested commands.

use std::ffi::OsStr;
use std::fmt;
use std::path::Path;
use std::sync::OnceLock;

/// The command name that static text contains. It also applies when the host is used as a library.
const DEFAULT: &str = "host";

/// The strings that can precede a command within a line of static text.
const COMMAND_STARTS: [&str; 8] = ["`", ": ", ": \"", "; ", "| ", "&& ", "$ ", "$("];

static NAME: OnceLock<String> = OnceLock::new();

/// The executable's name, for messages: ``format!("run `{HOST} runs`")``. It needs no quoting in a shell or
/// in HTML.
pub const HOST: CommandName = CommandName;

/// The type of [`HOST`].
#[derive(Clone, Copy, Debug)]
pub struct CommandName;

impl CommandName {
    /// Returns the executable's name, or `host` if none was set.
    pub fn as_str(self) -> &'static str {
        NAME.get().map_or(DEFAULT, String::as_str)
    }

    /// Takes the name from the first argument of the process. Only the first call has an effect.
    pub fn set(self, executable: &OsStr) {
        NAME.get_or_init(|| name_of(executable).to_owned());
    }
}

impl fmt::Display for CommandName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The file name of an executable, or the default if it would need quoting.
fn name_of(executable: &OsStr) -> &str {
    let name = Path::new(executable).file_name().and_then(OsStr::to_str).unwrap_or_default();
    let name = name.strip_suffix(".exe").or_else(|| name.strip_suffix(".EXE")).unwrap_or(name);
    let is_plain = name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter));
    if is_plain { name } else { DEFAULT }
}

/// Replaces the command `host` with [`HOST`] in static text, such as help or a template. Never pass it a
/// user's text.
///
/// The word is a command if it starts a line, a code span or a shell command, and a space or backtick follows
/// it.
pub fn with_command_name(text: &str) -> String {
    renamed(text, HOST.as_str())
}

fn renamed(text: &str, name: &str) -> String {
    let (mut result, mut copied) = (String::new(), 0);
    for (start, _) in text.match_indices(DEFAULT) {
        let end = start + DEFAULT.len();
        let line = text[..start].rsplit('\n').next().unwrap_or_default();
        let starts_command = line.trim().is_empty() || COMMAND_STARTS.iter().any(|mark| line.ends_with(mark));
        if starts_command && text[end..].starts_with([' ', '`']) {
            result.extend([&text[copied..start], name]);
            copied = end;
        }
    }
    result + &text[copied..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_renamed_and_prose_is_not() {
        let commands =
            "host test\n  $ host why x | host check -; host dev && host runs\nSee `host`, or run: host man";
        assert_eq!(renamed(commands, "glomers"), commands.replace("host", "glomers"));
        let prose =
            "the host runs it; `host.toml`, --host a, `localhost b`, `host::cli`, ./host test\nhosts x";
        assert_eq!(renamed(prose, "glomers"), prose);
    }

    #[test]
    fn a_name_that_needs_quoting_is_not_used() {
        for (path, name) in
            [("/bin/glomers", "glomers"), ("glomers.exe", "glomers"), ("host-0.1", "host-0.1")]
        {
            assert_eq!(name_of(path.as_ref()), name);
        }
        for path in ["", "/", "my host", "<b>", "-x", "a;b"] {
            assert_eq!(name_of(path.as_ref()), "host");
        }
    }
}
