//! Summarizes the most common errors of each kind of operation. The summary uses only the history, so it also
//! works for imported histories. It never changes a verdict.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use glomers_checker::checker::stats::Counts;
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid};
use glomers_checker::history::{History, Kind, Op, Value};
use glomers_protocol::{ErrorCode, excerpt, without_numbers};
use serde::Serialize;

/// The maximum length of a stored error text, in characters.
const MAX_TEXT: usize = 200;

/// The maximum number of distinct errors stored for each kind of operation.
const MAX_ERRORS: usize = 100;

/// The maximum number of errors that a finding lists, and of nodes for each error.
const MAX_LISTED: usize = 3;

/// How many failures must share an argument before that is unlikely to be chance.
const MIN_ALIKE: usize = 4;

/// The error that Maelstrom's clients record for a timeout (spec §7.2).
const NO_ANSWER: &str = "net-timeout";

/// The prefix of an error whose operation has an unknown outcome (spec §7.2).
const INDETERMINATE: &str = "indeterminate: ";

/// The errors of a history.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Errors {
    /// The errors by operation name. Operations without errors are omitted.
    pub by_f: BTreeMap<String, Failures>,
    /// The errors worth reporting, with at most one finding for each kind of operation.
    pub findings: Vec<Finding>,
}

/// The errors of one kind of operation.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Failures {
    /// The number of completed operations, including successful ones.
    pub count: usize,
    /// The number of operations that timed out.
    pub no_answer_count: usize,
    /// The number of operations that got an error reply.
    pub error_count: usize,
    /// The number of error replies that a correct node also returns, such as for a missing key, a failed
    /// comparison or a transaction conflict.
    #[serde(skip)]
    pub expected_count: usize,
    /// The distinct errors, most common first. Texts that differ only in their numbers are merged.
    pub errors: Vec<Answer>,
    /// The history index of the first timeout.
    #[serde(skip)]
    unanswered_example: Option<usize>,
}

/// A distinct error reply, with its number of occurrences.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Answer {
    /// The error code in Maelstrom's table (spec §7.1), or `None` if the history does not identify one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<u32>,
    /// The error's name, such as `crash`.
    pub name: String,
    /// The node's error text, from the first occurrence.
    pub text: Option<String>,
    /// Whether other occurrences had different numbers in their text.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub varies: bool,
    /// The number of occurrences.
    pub count: usize,
    /// The history index of the first occurrence.
    pub example: usize,
    /// The nodes that returned this error. It is empty if every node that received this kind of operation
    /// did.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub nodes: BTreeSet<String>,
}

impl Errors {
    /// Counts the errors in a history. In a valid history, expected and rare errors produce no finding.
    /// `deaths` has the reasons of node crashes. Those have their own findings, so a matching error text is
    /// shortened to "its node died".
    pub fn of(history: &History, valid: Valid, deaths: &[&str]) -> Errors {
        let deaths: Vec<String> = deaths.iter().map(|reason| excerpt(reason, MAX_TEXT)).collect();
        let mut tallies: BTreeMap<&str, Tally> = BTreeMap::new();
        for (_, end) in history.completed() {
            let (tally, node) = (tallies.entry(end.f).or_default(), history.node_of(end.process));
            note(&mut tally.nodes, node);
            tally.failures.count += 1;
            match (end.kind != Kind::Ok).then(|| history.op(end.index)).flatten() {
                None => tally.ok_count += 1,
                Some(op) => tally.add(&op, node),
            }
        }
        let tallies =
            tallies.into_iter().map(|(f, tally)| (f, tally.is_worth_reporting(valid), tally.failures()));
        let mut errors = Errors::default();
        for (f, is_reported, failures) in tallies.filter(|(.., failures)| failures.all() > 0) {
            if is_reported {
                errors.findings.push(failures.finding(f, &deaths, history));
            }
            errors.by_f.insert(f.to_owned(), failures);
        }
        errors
    }

    /// Whether any node replied with one of these error codes.
    pub fn have_any(&self, codes: &[ErrorCode]) -> bool {
        let mut answers = self.by_f.values().flat_map(|failures| &failures.errors);
        answers.any(|answer| answer.code.is_some_and(|code| codes.contains(&ErrorCode(code))))
    }

    /// The number of `f` operations that did not succeed, excluding errors that a correct node also returns.
    pub fn unexpected(&self, f: &str, counts: &Counts) -> usize {
        let expected = self.by_f.get(f).map_or(0, |failures| failures.expected_count);
        counts.count - counts.ok_count - expected
    }
}

#[derive(Default)]
struct Tally {
    failures: Failures,
    ok_count: usize,
    /// The nodes that received this kind of operation.
    nodes: BTreeSet<String>,
    /// Maps an error's name and its text without numbers to its index in `failures.errors`.
    places: HashMap<(String, String), usize>,
}

impl Tally {
    /// Adds an operation that did not succeed.
    fn add(&mut self, op: &Op, node: Option<&str>) {
        let error = match &op.error {
            // Answers that the client could not understand are reported as exceptions.
            Some(error) if op.exception.is_none() => error,
            _ => return,
        };
        let (name, text) = parts(error);
        if name == NO_ANSWER {
            self.failures.no_answer_count += 1;
            self.failures.unanswered_example.get_or_insert(op.index);
            return;
        }
        self.failures.error_count += 1;
        let code = ErrorCode::named(&name);
        self.failures.expected_count += usize::from(code.is_some_and(|code| is_expected(&op.f, code)));
        let text = text.map(|text| excerpt(&text, MAX_TEXT));
        let key = (name.clone(), text.as_deref().map(without_numbers).unwrap_or_default());
        let errors = &mut self.failures.errors;
        match self.places.get(&key) {
            Some(&place) => {
                errors[place].count += 1;
                errors[place].varies |= errors[place].text != text;
                note(&mut errors[place].nodes, node);
            }
            None if errors.len() < MAX_ERRORS => {
                self.places.insert(key, errors.len());
                let code = code.map(|code| code.0);
                let nodes = node.map(str::to_owned).into_iter().collect();
                errors.push(Answer { code, name, text, varies: false, count: 1, example: op.index, nodes });
            }
            None => {}
        }
    }

    /// Whether these errors deserve a finding. In a valid run, that takes a timeout, or unexpected errors in
    /// over a tenth of the operations. In other runs, it takes any unexpected error, or no success at all.
    fn is_worth_reporting(&self, valid: Valid) -> bool {
        let unexpected = self.failures.all() - self.failures.expected_count;
        let is_frequent = unexpected * 10 > self.failures.count;
        match valid {
            Valid::True => is_frequent || self.failures.no_answer_count > 0,
            Valid::False | Valid::Unknown => unexpected > 0 || self.ok_count == 0,
        }
    }

    fn failures(mut self) -> Failures {
        // The sort is stable, so ties stay in order of first occurrence.
        self.failures.errors.sort_by_key(|answer| std::cmp::Reverse(answer.count));
        let of_all = self.failures.errors.iter_mut().filter(|answer| answer.nodes == self.nodes);
        of_all.for_each(|answer| answer.nodes.clear());
        self.failures
    }
}

impl Failures {
    /// The number of operations that got an error or timed out.
    fn all(&self) -> usize {
        self.error_count + self.no_answer_count
    }

    fn finding(&self, f: &str, deaths: &[String], history: &History) -> Finding {
        // List the errors that a correct node also returns only if there are no others.
        let is_unexpected =
            |answer: &&Answer| !answer.code.is_some_and(|code| is_expected(f, ErrorCode(code)));
        let omitted = if self.all() > self.expected_count { self.expected_count } else { 0 };
        let answers =
            self.errors.iter().filter(|answer| omitted == 0 || is_unexpected(answer)).take(MAX_LISTED);
        let mut told: Vec<String> = answers.clone().map(|answer| answer.told(deaths)).collect();
        let others = self.error_count - omitted - answers.clone().map(|answer| answer.count).sum::<usize>();
        if others > 0 {
            told.push(format!("other errors ({})", times(others)));
        }
        if self.no_answer_count > 0 {
            told.push(format!("timed out ({})", times(self.no_answer_count)));
        }
        let how = if omitted > 0 { "had unexpected errors" } else { "did not succeed" };
        let mut text =
            format!("`{f}`: {} of {} {how}: {}", self.all() - omitted, self.count, told.join(", "));
        if let Some(value) = (self.all() >= MIN_ALIKE).then(|| failing_argument(f, history)).flatten() {
            text += &format!("; all of them, and no others, had the argument {}", value.told());
        }
        let kind = if self.error_count > omitted { Anomaly::ErrorReply } else { Anomaly::NetTimeout };
        let mut examples: Vec<(usize, String)> =
            answers.map(|answer| (answer.example, answer.name.clone())).collect();
        examples.extend(self.unanswered_example.map(|op| (op, "timed out".to_owned())));
        let finding = match examples.first().and_then(|(op, _)| history.op(*op)) {
            Some(op) => Finding::at(kind, &op, text),
            None => Finding::overall(kind, text),
        };
        finding.involving(examples)
    }
}

impl Answer {
    fn told(&self, deaths: &[String]) -> String {
        let code = self.code.map(|code| format!(" ({code})")).unwrap_or_default();
        let text = match &self.text {
            None => String::new(),
            Some(text) if deaths.contains(text) => ": its node died".to_owned(),
            Some(text) if self.varies => format!(": \"{text}\" and similar"),
            Some(text) => format!(": \"{text}\""),
        };
        let nodes: Vec<&str> = self.nodes.iter().take(MAX_LISTED).map(String::as_str).collect();
        let more = if self.nodes.len() > MAX_LISTED { " and others" } else { "" };
        let by = if nodes.is_empty() { String::new() } else { format!(", from {}{more}", nodes.join(", ")) };
        format!("{}{code}{text} ({}{by})", self.name, times(self.count))
    }
}

/// The argument with which the operation `f` always failed, if it succeeded with all others.
fn failing_argument(f: &str, history: &History) -> Option<Value> {
    let arguments = |is_ok: bool| {
        let ops = history.completed().filter(move |(_, end)| end.f == f && (end.kind == Kind::Ok) == is_ok);
        ops.filter_map(|(begin, _)| Some(history.op(begin.index)?.value.clone()))
    };
    let value = arguments(false).next()?;
    arguments(true).next()?;
    (arguments(false).all(|other| other == value) && arguments(true).all(|other| other != value))
        .then_some(value)
}

fn note(nodes: &mut BTreeSet<String>, node: Option<&str>) {
    if let Some(node) = node.filter(|node| !nodes.contains(*node)) {
        nodes.insert(node.to_owned());
    }
}

fn times(count: usize) -> String {
    if count == 1 { "once".to_owned() } else { format!("{count} times") }
}

/// The code of the error with which an operation ended. A client's own timeout counts as error 0.
pub(crate) fn error_code(op: &Op) -> Option<ErrorCode> {
    let (name, _) = parts(op.error.as_deref()?);
    if name == NO_ANSWER { Some(ErrorCode::TIMEOUT) } else { ErrorCode::named(&name) }
}

/// The name and the text of the error with which an operation ended.
pub(crate) fn error_text(op: &Op) -> Option<String> {
    let (name, text) = parts(op.error.as_deref()?);
    Some(text.into_iter().fold(name, |name, text| format!("{name}: {text}")))
}

/// Whether a correct node may also return this error for operation `f`.
pub(crate) fn is_expected(f: &str, code: ErrorCode) -> bool {
    use ErrorCode as E;
    let expected: &[ErrorCode] = match f {
        "read" | "write" | "cas" => &[E::KEY_DOES_NOT_EXIST, E::KEY_ALREADY_EXISTS, E::PRECONDITION_FAILED],
        "txn" => &[E::TXN_CONFLICT],
        _ => &[],
    };
    expected.contains(&code)
}

/// Splits an operation's `error` into its name and text. The forms are `name`, `[name, text]` and, in
/// workloads that treat every error as an unknown outcome, `indeterminate: name: text`.
fn parts(error: &Value) -> (String, Option<String>) {
    if let Some([name, text, ..]) = error.as_list() {
        return (word(name), (!text.is_null()).then(|| word(text)));
    }
    let error = match error.as_list() {
        Some([name]) => word(name),
        _ => word(error),
    };
    let Some(open) = error.strip_prefix(INDETERMINATE) else { return (error, None) };
    let (name, text) = open.split_once(": ").map_or((open, None), |(name, text)| (name, Some(text)));
    match ErrorCode::named(name).is_some() || name == NO_ANSWER || name == ErrorCode(u32::MAX).name() {
        true => (name.to_owned(), text.map(str::to_owned)),
        false => ("indeterminate".to_owned(), Some(open.to_owned())),
    }
}

fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string().trim_start_matches(':').to_owned(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a sequential history of `add` operations from their completion types and errors.
    fn history(ends: &[(&str, &str)]) -> History {
        history_of("add", ends)
    }

    fn history_of(f: &str, ends: &[(&str, &str)]) -> History {
        let mut ops = Vec::new();
        for (process, (kind, error)) in ends.iter().enumerate() {
            for (kind, error) in [("invoke", "null"), (*kind, *error)] {
                let record =
                    format!(r#"{{"type":"{kind}","process":{process},"f":"{f}","value":1,"error":{error}}}"#);
                ops.push(Op::from_value(Value::from_json(&record).unwrap(), ops.len()).unwrap());
            }
        }
        History::new(ops).unwrap()
    }

    fn told(ends: &[(&str, &str)], valid: Valid) -> Vec<String> {
        Errors::of(&history(ends), valid, &[]).findings.into_iter().map(|finding| finding.text).collect()
    }

    const CRASH: (&str, &str) = ("info", r#"["crash","I do not know add"]"#);
    const OPEN: (&str, &str) = ("info", r#""indeterminate: crash: I do not know add""#);
    const SILENCE: (&str, &str) = ("info", r#""net-timeout""#);
    const OPEN_SILENCE: (&str, &str) = ("info", r#""indeterminate: net-timeout""#);
    const CONFLICT: (&str, &str) = ("fail", r#"["txn-conflict","busy"]"#);
    const OK: (&str, &str) = ("ok", "null");

    #[test]
    fn both_error_formats_give_the_same_finding() {
        for (crash, silence) in [(CRASH, SILENCE), (OPEN, OPEN_SILENCE)] {
            let expected = r#"`add`: 3 of 4 did not succeed: crash (13): "I do not know add" (2 times), timed out (once)"#;
            assert_eq!(told(&[crash, crash, silence, OK], Valid::False), [expected]);
        }
    }

    #[test]
    fn an_error_is_data_with_its_code_and_an_example() {
        let errors = Errors::of(&history(&[OK, OPEN, OPEN]), Valid::False, &[]);
        let answer = &errors.by_f["add"].errors[0];
        assert_eq!((answer.code, &*answer.name, answer.count, answer.example), (Some(13), "crash", 2, 3));
        assert_eq!(answer.text.as_deref(), Some("I do not know add"));
        assert_eq!((errors.findings[0].kind, errors.findings[0].op_index), (Anomaly::ErrorReply, Some(3)));
        let silent = Errors::of(&history(&[OK, SILENCE]), Valid::False, &[]);
        assert_eq!((silent.findings[0].kind, silent.findings[0].op_index), (Anomaly::NetTimeout, Some(3)));
    }

    #[test]
    fn expected_and_rare_errors_are_not_reported() {
        let told_of_txn =
            |ends: &[(&str, &str)], valid| Errors::of(&history_of("txn", ends), valid, &[]).findings.len();
        assert_eq!(told_of_txn(&[CONFLICT, CONFLICT, OK], Valid::True), 0);
        assert_eq!(told_of_txn(&[CONFLICT, CONFLICT, OK], Valid::False), 0);
        assert_eq!(told_of_txn(&[CONFLICT, CONFLICT], Valid::False), 1, "nothing else ever happened");
        assert_eq!(
            told(&[CONFLICT, CONFLICT, OK], Valid::True).len(),
            1,
            "no conflict is expected of an add"
        );
        let one_of = |count: usize| [vec![CRASH], vec![OK; count - 1]].concat();
        assert_eq!(told(&one_of(10), Valid::True), [""; 0], "a few");
        assert_eq!(told(&[SILENCE, OK, OK], Valid::True).len(), 1, "silence is never to be expected");
        assert_eq!(told(&one_of(9), Valid::True).len(), 1, "many of them");
        assert_eq!(Errors::of(&history(&[CONFLICT, OK]), Valid::True, &[]).by_f["add"].error_count, 1);
    }

    #[test]
    fn expected_errors_are_not_listed_next_to_unexpected_ones() {
        let errors = Errors::of(&history_of("txn", &[CONFLICT, CONFLICT, SILENCE, OK]), Valid::False, &[]);
        assert_eq!(errors.findings[0].text, "`txn`: 1 of 4 had unexpected errors: timed out (once)");
        assert_eq!((errors.findings[0].kind, errors.by_f["txn"].error_count), (Anomaly::NetTimeout, 2));
    }

    #[test]
    fn texts_that_differ_in_numbers_are_one_and_the_commonest_come_first() {
        let ends: Vec<String> = (0..9)
            .map(|number| format!(r#"["abort","term {number} is over"]"#))
            .chain(
                (0..5).map(|number| format!(r#"["abort","reason {}"]"#, ["a", "b", "c", "d", "e"][number])),
            )
            .collect();
        let ends: Vec<_> = ends.iter().map(|error| ("fail", error.as_str())).collect();
        let expected = "`add`: 14 of 14 did not succeed: abort (14): \"term 0 is over\" and similar (9 times), abort \
         (14): \"reason a\" (once), abort (14): \"reason b\" (once), other errors (3 times)";
        assert_eq!(told(&ends, Valid::False), [expected]);
    }

    #[test]
    fn the_reason_of_a_reported_death_is_not_repeated() {
        let errors = Errors::of(&history(&[CRASH, CRASH]), Valid::False, &["I do not know add"]);
        assert_eq!(
            errors.findings[0].text,
            "`add`: 2 of 2 did not succeed: crash (13): its node died (2 times)"
        );
        assert_eq!(errors.by_f["add"].errors[0].text.as_deref(), Some("I do not know add"), "the data stays");
    }

    #[test]
    fn texts_are_short_and_harmless() {
        let long = format!(r#"["crash","\u001b[2J{}"]"#, "x".repeat(10_000));
        let told = told(&[("info", &long)], Valid::False);
        assert!(told[0].len() < 300 && told[0].contains(r"\u{1b}[2J"), "{}", told[0]);
    }

    #[test]
    fn arbitrary_errors_of_imported_histories_are_reported() {
        for error in [
            r#""unknown host: n7""#,
            r#"["socket"]"#,
            "{\"a\":[1]}",
            "7",
            "[]",
            r#""indeterminate: read timed out""#,
        ] {
            assert_eq!(told(&[("info", error)], Valid::False).len(), 1, "{error}");
        }
    }
}
