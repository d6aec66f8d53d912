//! Reads from a program's path which challenge it is meant for: `challenge-3c`, `cmd/kafka_b.go`,
//! `src/bin/echo.rs`.

use std::path::Path;

use super::list::{CHALLENGES, Challenge};

/// Words that name a workload, by its number. A word of seven or more letters may be part of a longer one.
const WORKLOADS: [(u8, &[&str]); 6] = [
    (1, &["echo"]),
    (2, &["unique", "uniqueid", "uuid", "uuids", "ids", "generate"]),
    (3, &["broadcast"]),
    (4, &["counter", "gcount"]),
    (5, &["kafka"]),
    (6, &["txn", "txns", "txs", "transaction"]),
];

/// Words that describe a part of a challenge, each with the parts that it can mean.
const PARTS: [(&str, &[&str]); 7] = [
    ("single", &["3a", "5a", "6a"]),
    ("multi", &["3b", "5b"]),
    ("fault", &["3c"]),
    ("tolerant", &["3c"]),
    ("efficient", &["3d", "3e", "5c"]),
    ("uncommitted", &["6b"]),
    ("committed", &["6c"]),
];

/// Maelstrom's tutorials. Their requests look like those of a challenge, but mean something else.
const TUTORIALS: [&str; 3] = ["gset", "datomic", "listappend"];

/// Words that mark a Cargo feature or a build tag as an aid to development.
const AIDS: [&str; 8] = ["debug", "trace", "tracing", "verbose", "test", "bench", "metrics", "stats"];

/// Letters that may directly precede the number of a challenge.
const PREFIXES: [&str; 12] =
    ["", "c", "ch", "chal", "chall", "challenge", "p", "part", "problem", "task", "ex", "exercise"];

/// Words that introduce the letter or the position of a part, as in `part-b` and `part2`.
const PART_LABELS: [&str; 5] = ["part", "parts", "pt", "step", "stage"];

/// The challenge that a program's path suggests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Hint {
    /// The number of the workload.
    pub number: Option<u8>,
    /// Whether a word names the workload. A number alone may follow the author's own numbering.
    pub has_word: bool,
    /// The letters of the parts that the path names, if any.
    pub parts: Vec<char>,
    /// Whether the path names one of Maelstrom's tutorials, and no part of a challenge.
    pub is_tutorial: bool,
}

/// A run of letters or of digits.
struct Token {
    text: String,
    /// Whether the token follows the previous one without a separator.
    is_attached: bool,
    /// Whether the token begins the name of a file or directory.
    starts_name: bool,
}

impl Hint {
    /// Parses a relative path. If its components name different workloads, the innermost one wins.
    pub fn of(path: &Path) -> Hint {
        let tokens = tokens(path);
        let word = tokens.iter().rev().find_map(|token| workload_of(&token.text));
        let numbers = (0..tokens.len())
            .filter(|at| numbered_part(&tokens, *at).is_none())
            .filter_map(|at| Some((at, number_at(&tokens, at)?)));
        let numbers: Vec<_> = numbers.filter(|(_, number)| word.is_none_or(|word| word == *number)).collect();
        let is_tutorial = names_tutorial(&tokens);
        let Some(number) = word.or(numbers.last().map(|(_, number)| *number)) else {
            return Hint { is_tutorial, ..Hint::default() };
        };
        // A part's letter follows the workload's number or name: `3b`, `3-b`, `broadcast_b`.
        let is_anchor =
            |at: usize| numbers.contains(&(at, number)) || workload_of(&tokens[at].text) == Some(number);
        let letters =
            (1..tokens.len()).filter(|at| is_anchor(at - 1)).flat_map(|at| letters(&tokens[at], number));
        let mut parts: Vec<char> = letters.collect();
        if parts.is_empty() {
            let anchor = (0..tokens.len()).find(|at| is_anchor(*at)).unwrap_or_default();
            let numbered = (anchor..tokens.len()).filter_map(|at| numbered_part(&tokens, at)).collect();
            let readings = [
                labelled(&tokens, number),
                described(&tokens, number),
                leading(&tokens[anchor..], number),
                numbered,
            ];
            parts = readings.into_iter().find(|parts| !parts.is_empty()).unwrap_or_default();
        }
        parts.sort_unstable();
        parts.dedup();
        Hint {
            number: Some(number),
            has_word: word.is_some(),
            is_tutorial: is_tutorial && parts.is_empty(),
            parts,
        }
    }

    /// Reads the name of a Cargo feature or a Go build tag. One such as `debug-broadcast` selects no
    /// challenge.
    pub fn of_feature(name: &str) -> Hint {
        let hint = Hint::of(Path::new(name));
        if hint.is_tutorial || AIDS.iter().any(|word| name.contains(word)) { Hint::default() } else { hint }
    }

    /// Whether the path has a workload's name or a part's letter, and not just a number.
    pub fn is_definite(&self) -> bool {
        self.has_word || !self.parts.is_empty()
    }

    /// Whether both hints name the same workload and parts.
    pub fn is_same_challenge(&self, other: &Hint) -> bool {
        (self.number, &self.parts) == (other.number, &other.parts)
    }

    /// Whether the hint matches this challenge's workload and part.
    pub fn names(&self, challenge: &Challenge) -> bool {
        self.number == Some(challenge.number())
            && challenge.part().is_none_or(|part| self.parts.contains(&part))
    }
}

fn tokens(path: &Path) -> Vec<Token> {
    let mut tokens: Vec<Token> = Vec::new();
    // Keep one-letter and non-alphabetic extensions, because a directory may be called `3.b`.
    let is_extension = |text: &std::ffi::OsStr| {
        text.len() > 1 && text.as_encoded_bytes().iter().all(u8::is_ascii_alphabetic)
    };
    // Ignore the compiler's default output name `a.out`, which would be read as part `a`.
    let path = path.parent().filter(|_| path.ends_with("a.out")).unwrap_or(path);
    let path =
        if path.extension().is_some_and(is_extension) { path.with_extension("") } else { path.to_owned() };
    let mut previous = '/';
    for next in path.to_string_lossy().chars() {
        let is_attached = previous.is_alphanumeric();
        let is_new_word = previous.is_lowercase() && next.is_uppercase();
        let continues = is_attached && previous.is_numeric() == next.is_numeric() && !is_new_word;
        match tokens.last_mut() {
            _ if !next.is_alphanumeric() => {}
            Some(token) if continues => token.text.extend(next.to_lowercase()),
            _ => tokens.push(Token {
                text: next.to_lowercase().collect(),
                is_attached,
                starts_name: std::path::is_separator(previous),
            }),
        }
        previous = next;
    }
    tokens
}

fn names_tutorial(tokens: &[Token]) -> bool {
    let pairs = tokens.windows(2).map(|pair| format!("{}{}", pair[0].text, pair[1].text));
    pairs.chain(tokens.iter().map(|token| token.text.clone())).any(|word| TUTORIALS.contains(&&*word))
}

fn workload_of(text: &str) -> Option<u8> {
    let is_in = |word: &&str| text == *word || word.len() >= 7 && text.contains(word);
    WORKLOADS.iter().find(|(_, words)| words.iter().any(is_in)).map(|(number, _)| *number)
}

/// The number of a challenge, unless the digits belong to something else, such as `v2` or `2pc`.
fn number_at(tokens: &[Token], at: usize) -> Option<u8> {
    let number = tokens[at].text.parse().ok().filter(|number| (1..=6).contains(number))?;
    let before = if tokens[at].is_attached { &*tokens[at - 1].text } else { "" };
    let after = tokens.get(at + 1).filter(|token| token.is_attached);
    let is_suffix = |token: &Token| !letters(token, number).is_empty() || workload_of(&token.text).is_some();
    ((PREFIXES.contains(&before) || workload_of(before).is_some()) && after.is_none_or(is_suffix))
        .then_some(number)
}

/// The part letters in a token: a single letter such as `b`, or several directly after a number, as in `3de`.
fn letters(token: &Token, number: u8) -> Vec<char> {
    if token.is_attached || token.text.len() == 1 { as_parts(&token.text, number) } else { Vec::new() }
}

fn parts_of(number: u8) -> impl Iterator<Item = char> {
    CHALLENGES.iter().filter(move |known| known.number() == number).filter_map(Challenge::part)
}

/// The letters of `text`, if they are parts of the workload in alphabetical order.
fn as_parts(text: &str, number: u8) -> Vec<char> {
    let is_list = text.chars().is_sorted() && text.chars().all(|c| parts_of(number).any(|part| part == c));
    if is_list { text.chars().collect() } else { Vec::new() }
}

/// The part letters after the innermost label such as `part`: `part-b`, `partb` or `parts-d-and-e`.
fn labelled(tokens: &[Token], number: u8) -> Vec<char> {
    let parts_at = |at: usize| {
        if !PART_LABELS.contains(&&*tokens[at].text) {
            return as_parts(tokens[at].text.strip_prefix("part").unwrap_or_default(), number);
        }
        let rest = tokens[at + 1..].iter().take_while(|token| !token.starts_name);
        let lists = rest.filter(|token| token.text != "and").map(|token| as_parts(&token.text, number));
        lists.take_while(|parts| !parts.is_empty()).flatten().collect()
    };
    (0..tokens.len()).rev().map(parts_at).find(|parts| !parts.is_empty()).unwrap_or_default()
}

/// The parts whose letter begins the name of a file or directory: `kafka-log/b`.
fn leading(tokens: &[Token], number: u8) -> Vec<char> {
    tokens.iter().filter(|token| token.starts_name).flat_map(|token| letters(token, number)).collect()
}

/// Reads the token at index `at` as a part's ordinal, if a workload precedes it: `broadcast/part2` is 3b.
fn numbered_part(tokens: &[Token], at: usize) -> Option<char> {
    let label = at.checked_sub(1).filter(|label| PART_LABELS.contains(&&*tokens[*label].text))?;
    let word = tokens[..label].iter().rev().find_map(|token| workload_of(&token.text));
    let number = word.or_else(|| (0..label).rev().find_map(|before| number_at(tokens, before)))?;
    parts_of(number).nth(tokens[at].text.parse::<usize>().ok()?.checked_sub(1)?)
}

/// The parts that words such as `single` describe.
fn described(tokens: &[Token], number: u8) -> Vec<char> {
    let ids_of =
        |token: &Token| PARTS.iter().find(|(word, _)| token.text.starts_with(word)).map(|(_, ids)| *ids);
    let parts_in = |ids: &[&str]| -> Vec<char> {
        let of_workload =
            CHALLENGES.iter().filter(|known| known.number() == number && ids.contains(&known.id));
        of_workload.filter_map(Challenge::part).collect()
    };
    // The latest matching part wins: `efficient-multi-node` means `efficient`, not `multi`.
    let parts = tokens.iter().filter_map(ids_of).map(parts_in).max().unwrap_or_default();
    // A numeral distinguishes the two efficient broadcasts.
    let is_numeral = |numerals: [&str; 3]| tokens.iter().any(|token| numerals.contains(&&*token.text));
    match parts[..] {
        [_, second] if is_numeral(["2", "ii", "two"]) => vec![second],
        [first, _] if is_numeral(["1", "i", "one"]) => vec![first],
        _ => parts,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_name_their_challenges() {
        for (path, expected) in [
            ("challenge-3c-broadcast", "3c"),
            ("cmd/maelstrom-broadcast-3a", "3a"),
            ("3b.py", "3b"),
            ("src/bin/ch5b.rs", "5b"),
            ("03-broadcast/d/main.go", "3d"),
            ("3/e", "3e"),
            ("3.b", "3b"),
            ("Challenge3De", "3de"),
            ("broadcast-3a-3b", "3ab"),
            ("cmd/kafka_c.go", "5c"),
            ("Kafka", "5"),
            ("kafka-lin-kv", "5"),
            ("maelstrom-g-counter", "4"),
            ("challenge-4-grow-only-counter", "4"),
            ("challenge_1", "1"),
            ("uniqueIds.js", "2"),
            ("single-node-kafka", "5a"),
            ("MultiNodeBroadcast", "3b"),
            ("efficient_broadcast", "3de"),
            ("efficient-multi-node-broadcast-part-2", "3e"),
            ("txn-read-uncommitted", "6b"),
            ("txn-read-committed", "6c"),
            ("challenge-3/part-b/main.js", "3b"),
            ("Challenge5/PartC", "5c"),
            ("part-3/partd", "3d"),
            ("06-txn-store/src/part_a.rs", "6a"),
            ("broadcast/parts-d-and-e", "3de"),
            ("kafka-style-log/b/main.go", "5b"),
            ("challenge-3/part-2", "3b"),
            ("tasks/broadcast/part5", "3e"),
            ("3d-broadcast-part-1", "3d"),
            ("part-2", "2"),
            ("part-1/broadcast", "3"),
            ("kafka/part-e", "5"),
            ("broadcast/parted", "3"),
            ("broadcast/build/a.out", "3"),
            ("broadcast-with-a-tree", "3"),
            // These numbers and letters are the author's own, and name no challenge.
            ("02-broadcast", "3"),
            ("broadcast2", "3"),
            ("echo/v2", "1"),
            ("c/broadcast", "3"),
            ("broadcast/cmd", "3"),
        ] {
            let hint = Hint::of(Path::new(path));
            let parts: String = hint.parts.iter().collect();
            assert_eq!(format!("{}{parts}", hint.number.unwrap_or(0)), expected, "{path}");
        }
    }

    #[test]
    fn other_names_give_no_hint() {
        for path in [
            "main.go",
            "cmd/node",
            "gossip-glomers",
            "v2/server",
            "2pc",
            "md5",
            "distsys-2023",
            ".tmpx3cQ",
            "",
        ] {
            assert_eq!(Hint::of(Path::new(path)), Hint::default(), "{path}");
        }
        for path in ["txn-datomic", "txn-list-append", "challenge_4_g_set"] {
            assert!(Hint::of(Path::new(path)).is_tutorial, "{path}");
        }
        for path in ["kafka-append-log", "6a-datomic", "big-set-broadcast"] {
            assert!(!Hint::of(Path::new(path)).is_tutorial, "{path}");
        }
    }
}
