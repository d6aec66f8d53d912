//! Parses and quotes flags in shell syntax, as they appear in scenarios, `host.toml` and replay commands.

use std::fmt;
use std::path::Path;

use clap::{Args, Command};

use super::stored;

/// Why options could not be parsed or combined.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SpecError {
    /// The flags contain an unterminated quote.
    UnterminatedQuote,
    /// Serialized options contain this unknown key.
    UnknownOption(String),
    /// These two options are mutually exclusive.
    Conflict(String, String),
    /// The parser rejected a flag or a value with this message.
    Invalid(String),
}

impl fmt::Display for SpecError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SpecError::UnterminatedQuote => f.write_str("unterminated quote"),
            SpecError::UnknownOption(name) => write!(f, "unknown option `{name}`"),
            SpecError::Conflict(one, other) => write!(f, "--{one} cannot be used with --{other}"),
            SpecError::Invalid(message) => f.write_str(message),
        }
    }
}

impl std::error::Error for SpecError {}

/// Parses shell-quoted flags. If a single-valued flag is repeated, the last value wins.
pub fn parse<T: Args>(flags: &str) -> Result<T, SpecError> {
    if flags.contains('\0') {
        return Err(SpecError::Invalid("flags cannot contain a NUL character".to_owned()));
    }
    let words = shlex::split(flags).ok_or(SpecError::UnterminatedQuote)?;
    if let Some(step) = stored::upgrade_step(&words) {
        return Err(SpecError::Invalid(step));
    }
    let command = Command::new("host test").no_binary_name(true).args_override_self(true);
    let matches = T::augment_args(command).try_get_matches_from(words);
    matches.and_then(|matches| T::from_arg_matches(&matches)).map_err(|error| {
        let text = error.render().to_string();
        SpecError::Invalid(text.lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned())
    })
}

/// Quotes a word for a shell. Unlike `shlex`, it leaves commas and equals signs bare, for readability.
pub fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./=,:+@%".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    shlex::Quoter::new().allow_nul(true).quote(word).expect("every character is allowed").into_owned()
}

/// Quotes a path for a shell. A path that starts with `-` gets the prefix `./`, so that it is not mistaken
/// for a flag.
pub fn quoted_path(path: impl AsRef<Path>) -> String {
    let path = path.as_ref().to_string_lossy();
    if path.starts_with('-') { quoted(&format!("./{path}")) } else { quoted(&path) }
}
