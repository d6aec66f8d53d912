//! `--junit FILE`: results in the JUnit XML format that CI systems display.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::io;
use std::path::Path;

use anyhow::Result;
use glomers_campaign::targets;
use glomers_campaign::trial::spec::shell::quoted;
use glomers_campaign::verdict::{Criteria, RunResult, Verdict};
use glomers_checker::checker::Valid;
use glomers_protocol::excerpt;
use glomers_report::findings;
use glomers_simulator::Test;
use quick_xml::Writer;
use quick_xml::events::{BytesDecl, BytesText, Event};

use super::output_file::{Format, Inputs, OutputFile};

const FORMAT: Format = Format {
    flag: "--junit",
    name: "a JUnit report",
    extensions: &["xml"],
    // Check only the root element, because a PHPUnit configuration also contains `<testsuite>`.
    matches: |head| {
        let mut tags = head.split('<').skip(1).filter(|tag| !tag.starts_with(['?', '!']));
        head.starts_with('<') && tags.next().is_some_and(|root| root.starts_with("testsuite"))
    },
};

/// One `<testcase>`.
pub(super) struct Case {
    pub name: String,
    pub seconds: f64,
    /// Why the test case did not pass, or `None` if it did.
    pub problem: Option<Problem>,
}

impl Case {
    /// Builds the JUnit test case for one seed's run.
    pub fn of_seed(criteria: &Criteria, test: &Test, run: &RunResult, replay: &str) -> Case {
        Case {
            name: format!("{} seed {}", test.workload, test.seed),
            seconds: run.outcome.wall.as_secs_f64(),
            problem: Problem::of(criteria, test, run, replay),
        }
    }
}

/// Why a case did not pass.
pub(super) struct Problem {
    /// Whether a bug was found (`<failure>`). Otherwise there is no verdict (`<error>`).
    pub is_failure: bool,
    /// The name of the anomaly, or a short name for another kind of failure.
    pub kind: String,
    /// The reason, in one line.
    pub message: String,
    /// The failure's causes and the command that reproduces it.
    pub details: String,
}

impl Problem {
    /// Describes why a run did not pass. Returns `None` if it passed.
    pub fn of(criteria: &Criteria, test: &Test, run: &RunResult, replay: &str) -> Option<Problem> {
        let (verdict, results) = (run.verdict, &run.outcome.results);
        let explanation = || results.explanation().into_iter().map(|line| findings::line("", line)).collect();
        let (kind, message, details) = match verdict {
            _ if verdict.is_pass() => return None,
            Verdict::Missed => {
                let lines = targets::explain(&criteria.targets, test, &run.outcome);
                ("missed".to_owned(), lines[0].clone(), lines.join("\n") + "\n")
            }
            Verdict::Unexpected => {
                let expected = criteria.expect.as_deref().unwrap_or_default();
                let actual = if results.valid == Valid::True { "valid".to_owned() } else { results.reason() };
                ("unexpected".to_owned(), format!("expected {expected}, got {actual}"), explanation())
            }
            _ => {
                let finding = results.gravest().or(results.unjudged.first());
                let kind = finding.map_or_else(|| verdict.word().to_owned(), |it| it.problem().to_string());
                (kind, results.reason(), explanation())
            }
        };
        let details = format!("{details}replay: {replay}");
        Some(Problem { is_failure: verdict.is_failure(), kind, message, details })
    }

    /// Builds a JUnit `<error>`, for a test case without a verdict.
    pub fn error(kind: &str, message: String) -> Problem {
        Problem { is_failure: false, kind: kind.to_owned(), message, details: String::new() }
    }
}

/// The report of a command, with one suite. It writes nothing unless `--junit` names a file.
pub(super) struct Report {
    /// The output file. `None` without `--junit`, and after the results are written.
    file: Option<OutputFile>,
    suite: &'static str,
    /// The variables of `--env`. CI systems publish the report, so it omits their values.
    env: Vec<(String, String)>,
}

impl Report {
    /// Opens the file, so that a bad path fails before the work is done. An earlier report is replaced by one
    /// that says that the command has not finished, so CI never reads old results.
    pub fn begin(path: Option<&Path>, suite: &'static str) -> Result<Report> {
        let file = path.map(|path| OutputFile::open(path, &FORMAT)).transpose()?;
        let report = Report { file, suite, env: Vec::new() };
        if report.file.as_ref().is_some_and(OutputFile::is_disposable) {
            report.write_unfinished()?;
        }
        Ok(report)
    }

    /// Keeps the values of these variables out of the report.
    pub fn hiding<'e>(mut self, env: impl IntoIterator<Item = &'e (String, String)>) -> Report {
        self.env.extend(env.into_iter().cloned());
        // A value may be the start of another.
        self.env.sort_by_key(|(_, value)| Reverse(value.len()));
        self
    }

    /// Writes the results.
    pub fn finish(mut self, cases: &[Case], inputs: Inputs<'_>) -> Result<()> {
        self.file.take().map_or(Ok(()), |file| file.write(&document(self.suite, cases, &self.env)?, inputs))
    }

    fn write_unfinished(&self) -> Result<()> {
        let problem =
            Problem::error("unfinished", "the command ended without a result; see its output".to_owned());
        let cases = [Case { name: self.suite.to_owned(), seconds: 0.0, problem: Some(problem) }];
        self.file.as_ref().map_or(Ok(()), |file| file.write(&document(self.suite, &cases, &[])?, &Vec::new))
    }
}

/// A stream cannot be overwritten, so it gets the "unfinished" report only if the command ends without
/// results.
impl Drop for Report {
    fn drop(&mut self) {
        if self.file.as_ref().is_some_and(OutputFile::is_stream) {
            // Ignore a write error, because the command is already failing.
            let _ = self.write_unfinished();
        }
    }
}

fn document(suite: &str, cases: &[Case], env: &[(String, String)]) -> io::Result<Vec<u8>> {
    let count = |is_failure: bool| {
        let problems = cases.iter().filter_map(|case| case.problem.as_ref());
        problems.filter(|problem| problem.is_failure == is_failure).count().to_string()
    };
    let seconds: f64 = cases.iter().map(|case| case.seconds).sum();
    let suite = legal(suite);
    let totals = [
        ("name", suite.clone()),
        ("tests", cases.len().to_string()),
        ("failures", count(true)),
        ("errors", count(false)),
        ("time", format!("{seconds:.3}")),
    ];
    let totals = || totals.iter().map(|(key, value)| (*key, value.as_str()));
    let mut xml = Writer::new_with_indent(Vec::new(), ' ', 2);
    xml.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
    xml.create_element("testsuites").with_attributes(totals()).write_inner_content(|xml| {
        let element = xml.create_element("testsuite").with_attributes(totals());
        element
            .write_inner_content(|xml| cases.iter().try_for_each(|case| write_case(xml, &suite, case, env)))
            .map(drop)
    })?;
    Ok([xml.into_inner(), b"\n".to_vec()].concat())
}

fn write_case(
    xml: &mut Writer<Vec<u8>>,
    suite: &str,
    case: &Case,
    env: &[(String, String)],
) -> io::Result<()> {
    let public = |text: &str| legal(&without_values(text, env));
    let (name, time) = (public(&case.name), format!("{:.3}", case.seconds));
    let element = xml.create_element("testcase").with_attributes([
        ("name", &*name),
        ("classname", suite),
        ("time", &time),
    ]);
    let Some(Problem { is_failure, kind, message, details }) = &case.problem else {
        return element.write_empty().map(drop);
    };
    // Some CI systems display only the text, so it repeats the message.
    let text = if details.starts_with(message) { details.clone() } else { format!("{message}\n{details}") };
    let problem = |xml: &mut Writer<Vec<u8>>| {
        xml.create_element(if *is_failure { "failure" } else { "error" })
            .with_attributes([("type", &*public(kind)), ("message", &*public(message))])
            .write_text_content(BytesText::new(&public(text.trim_end())))
            .map(drop)
    };
    element.write_inner_content(problem).map(drop)
}

/// Replaces each assignment of a variable with `KEY="$KEY"`, so that a replay command still works. Also masks
/// the value where a node has printed it, even if it is escaped or cut off there.
fn without_values(text: &str, env: &[(String, String)]) -> String {
    /// Shorter texts, such as `1` or `off`, occur everywhere by chance.
    const SHORTEST: usize = 4;
    /// This much of a longer value is enough to recognize it.
    const WINDOW: usize = 10;
    let mut text = text.to_owned();
    for (key, value) in env.iter().filter(|(_, value)| !value.is_empty()) {
        let plain = format!("{key}={value}");
        for spelling in [quoted(&plain), format!("{key}={}", quoted(value)), plain] {
            let reference = format!("{key}=\"${key}\"");
            text = text.replace(&excerpt(&spelling, usize::MAX), &reference).replace(&spelling, &reference);
        }
    }
    let text = Vec::from_iter(text.chars());
    let mut shown = text.clone();
    let is_escaped = |c: char| c.is_control() || "\"'\\".contains(c);
    for part in env.iter().flat_map(|(_, value)| value.split(is_escaped).chain([&**value])) {
        let part = Vec::from_iter(part.chars());
        let length = part.len().clamp(SHORTEST, WINDOW);
        let secrets: HashSet<&[char]> = part.windows(length).collect();
        for (at, _) in text.windows(length).enumerate().filter(|(_, it)| secrets.contains(it)) {
            shown[at..at + length].fill('*');
        }
    }
    String::from_iter(shown)
}

/// Replaces the characters that XML 1.0 forbids even when they are escaped.
fn legal(text: &str) -> String {
    let is_forbidden =
        |c: char| c.is_control() && !matches!(c, '\n' | '\t') || matches!(c, '\u{fffe}' | '\u{ffff}');
    text.replace(is_forbidden, "\u{fffd}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_spelling_of_a_variable_s_value_remains() {
        for value in ["hunter2", "it's a \"hunter2\" $x", "first line\nhunter2\tx", &"hunter2".repeat(50)] {
            let env = [("TOKEN".to_owned(), value.to_owned()), ("N".to_owned(), "1".to_owned())];
            let hidden = |text: String| without_values(&text, &env);
            let replay = format!("test --env {} --env N=1 --seed 1", quoted(&format!("TOKEN={value}")));
            assert_eq!(hidden(replay), r#"test --env TOKEN="$TOKEN" --env N="$N" --seed 1"#);
            for output in
                [format!("{value:?}"), quoted(value), excerpt(value, 40), format!("n0 said {value}.")]
            {
                assert!(!hidden(output.clone()).contains("hunter2"), "{output}");
            }
        }
    }

    #[test]
    fn a_node_s_text_stays_text() {
        let text = "</failure>\"&\u{1b}[0m\0".to_owned();
        let problem =
            Problem { is_failure: true, kind: text.clone(), message: text.clone(), details: text.clone() };
        let xml = document(&text, &[Case { name: text.clone(), seconds: 1.0, problem: Some(problem) }], &[])
            .unwrap();
        let xml = String::from_utf8(xml).unwrap();
        assert_eq!(xml.matches("</failure>").count(), 1, "{xml}");
        assert!(
            !xml.contains(['\u{1b}', '\0']) && xml.contains(r#"tests="1" failures="1" errors="0""#),
            "{xml}"
        );
    }
}
