//! Adds suggestions to clap's errors for common mistakes in a command line.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Args, Command, Error};
use glomers_campaign::trial::spec::shell::quoted;
use glomers_protocol::HOST;

use super::{challenges, help, host_test};

/// Replaces clap's tip to pass an unknown flag as a value, which is rarely what the user wants. `words` are
/// the arguments before `--`.
pub(super) fn advise(error: &mut Error, words: &[String]) {
    let advice = words.iter().find_map(|word| with_hyphens(word)).or_else(|| unknown_argument(error, words));
    if let Some(advice) = advice {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![advice.into()]));
    } else if let Some(ContextValue::StyledStrs(tips)) = error.remove(ContextKind::Suggested) {
        // `host dev` does take flags after `--`, so clap's tip is correct there.
        let takes_flags = words.first().is_some_and(|word| word == "dev");
        let tips: Vec<_> =
            tips.into_iter().filter(|tip| takes_flags || !tip.to_string().contains("as a value")).collect();
        if !tips.is_empty() {
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
        }
    }
}

/// Suggests the correct spelling of a flag whose hyphens a web page or word processor has turned into dashes.
pub(super) fn with_hyphens(word: &str) -> Option<String> {
    let name_of = |dash| match dash {
        '–' => Some("an en dash"),
        '—' => Some("an em dash"),
        '−' => Some("a minus sign"),
        '\u{2010}'..='\u{2015}' | '\u{fe58}' | '\u{fe63}' | '\u{ff0d}' => Some("a dash"),
        _ => None,
    };
    let is_dash = |c| c == '-' || name_of(c).is_some();
    let (flag, value) = word.split_at(word.find('=').unwrap_or(word.len()));
    let name = flag.trim_start_matches(is_dash);
    let (dash, dash_name) = flag.chars().find_map(|c| Some((c, name_of(c)?)))?;
    if name.len() == flag.len() || name.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    let hyphens = if name.chars().count() == 1 { "-" } else { "--" };
    let corrected = name.replace(is_dash, "-");
    Some(format!(
        "'{word}' contains {dash_name} ({dash}) instead of a hyphen; type {hyphens}{corrected}{value}"
    ))
}

fn unknown_argument(error: &Error, words: &[String]) -> Option<String> {
    let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidArg) else { return None };
    let is_unknown = error.kind() == ErrorKind::UnknownArgument;
    match words.first().filter(|_| is_unknown)?.as_str() {
        "test" if value_of(words, "--bin").is_some() => {
            Some(format!("pass the program's arguments at the end, after `--`: -- {unknown}"))
        }
        "test" | "hunt" | "challenges"
            if ["--features", "--no-default-features", "--tags"].contains(&&**unknown) =>
        {
            Some(
                "list Cargo features or Go build tags after the program's path: --program PATH@a,b"
                    .to_owned(),
            )
        }
        "challenges" => {
            let command = host_test::Arguments::augment_args(Command::new("test"));
            let mut known = command.get_arguments().filter_map(|flag| flag.get_long());
            let flag = unknown.strip_prefix("--")?;
            known.any(|known| known == flag).then(|| challenges::suggest_test_command(words))
        }
        first if first == unknown && first.ends_with(".wasm") => {
            Some(format!("to run a plugin as a node, type: {HOST} --plugin {}", quoted(first)))
        }
        first if first == unknown && !first.starts_with('-') => {
            Some(match similar(first, help::commands()) {
                Some(command) => format!("there is no such command; did you mean `{HOST} {command}`?"),
                None => format!("there is no such command; `{HOST} -h` lists them"),
            })
        }
        _ => None,
    }
}

/// The name that `typed` is most likely a misspelling or an abbreviation of.
pub(super) fn similar<'n>(typed: &str, names: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    let typed = typed.to_lowercase();
    let is_close = |(distance, name): &(usize, &str)| {
        *distance <= name.len().div_ceil(4) || typed.len() >= 3 && name.starts_with(&typed)
    };
    names.map(|name| (strsim::osa_distance(&typed, name), name)).filter(is_close).min().map(|(_, name)| name)
}

/// The value of a flag, given as `--flag VALUE` or `--flag=VALUE`.
pub(super) fn value_of<'w>(words: &'w [String], flag: &str) -> Option<&'w str> {
    values_of(words, flag).next()
}

pub(super) fn values_of<'w>(words: &'w [String], flag: &str) -> impl Iterator<Item = &'w str> {
    let value = move |(at, word): (usize, &'w String)| match word.strip_prefix(flag)? {
        "" => words.get(at + 1).map(String::as_str),
        value => value.strip_prefix('='),
    };
    words.iter().enumerate().filter_map(value)
}

#[cfg(test)]
mod tests {
    use super::with_hyphens;

    #[test]
    fn dashes_are_distinguished_from_hyphens_and_numbers() {
        for (word, corrected) in [
            ("–-nemesis", "--nemesis"),
            ("—nemesis=partition", "--nemesis=partition"),
            ("--node–count", "--node-count"),
            ("−w", "-w"),
            ("—", "--"),
        ] {
            let advice = with_hyphens(word).unwrap_or_default();
            assert!(advice.ends_with(&format!("type {corrected}")), "{word}: {advice}");
        }
        for word in ["--nemesis", "-w", "−5", "a–b", "--invariant=a–b", ""] {
            assert_eq!(with_hyphens(word), None, "{word}");
        }
    }
}
