//! The text of `host challenges --explain`.

use glomers_campaign::targets::Figure;
use glomers_campaign::trial::spec::{Concurrency, TestSpec};
use glomers_checker::checker::availability::Availability;
use glomers_protocol::HOST;
use glomers_report::findings::counted;
use glomers_simulator::nemesis::Fault;
use glomers_simulator::network::Distribution;

use super::messages::{SERVICE_REQUESTS, Service};
use super::tasks::Lesson;
use super::wrap;
use crate::list::Challenge;

const PROTOCOL: &str = "A node reads messages from standard input and writes them to standard output, one JSON object \
    per line, with `src`, `dest` and `body`. The first message is `init`, which has the node's name in `node_id` and all \
    names in `node_ids`; reply with `init_ok`. Each reply repeats the request's `msg_id` as `in_reply_to`. The examples \
    show bodies, without these two fields.";

/// Describes a challenge, with its first `hints` hints. The text has no final newline.
pub fn explain(challenge: &Challenge, hints: usize) -> String {
    let lesson = Lesson::of(challenge);
    let mut sections = vec![
        format!("Challenge {}: {}", challenge.id, challenge.title),
        indented(&wrap(lesson.task)),
        section("Messages", &requests(lesson)),
    ];
    sections.extend(lesson.service.map(|kv| section(&format!("The {} service", kv.name()), &service(kv))));
    sections.extend([
        section("Test", &test(challenge)),
        section("To pass", &requirements(challenge)),
        section("Next", &commands(challenge.id)),
        section("Hints", &first_hints(lesson, hints)),
    ]);
    sections.join("\n\n")
}

fn section(title: &str, body: &str) -> String {
    format!("{title}\n{}", indented(body))
}

fn indented(text: &str) -> String {
    let lines = text.lines().map(|line| if line.is_empty() { String::new() } else { format!("  {line}") });
    lines.collect::<Vec<_>>().join("\n")
}

/// A list item whose lines are aligned after its marker.
fn item(marker: &str, text: &str) -> String {
    format!("{marker} {}", wrap(text).replace('\n', &format!("\n{} ", " ".repeat(marker.len()))))
}

fn exchange(meaning: &str, request: &str, reply: &str) -> String {
    format!("\n\n{}\n  request  {request}\n  reply    {reply}", wrap(meaning))
}

fn requests(lesson: &Lesson) -> String {
    let exchanges = lesson.requests.iter().map(|request| {
        let example = request.example();
        exchange(request.meaning, &example.request, &example.reply)
    });
    wrap(PROTOCOL) + &exchanges.collect::<String>()
}

fn service(service: Service) -> String {
    let introduction = format!(
        r#"Nodes call this key-value store by sending requests to `{}`, which partitions never cut off. Keys and values can be any JSON. {} A failed request gets a reply such as `{{"type": "error", "code": 20}}`."#,
        service.name(),
        service.guarantee()
    );
    let exchanges = SERVICE_REQUESTS.iter().map(|call| exchange(call.meaning, call.request, call.reply));
    wrap(&introduction) + &exchanges.collect::<String>()
}

fn test(challenge: &Challenge) -> String {
    let spec = challenge.spec();
    let nodes = spec.node_count.expect("every challenge sets --node-count") as usize;
    let clients = match spec.concurrency {
        Concurrency::Workers(count) => count,
        Concurrency::PerNode(count) => count * nodes,
    };
    let load = format!(
        "{} and {}, with up to {} operations per second for {} s.",
        counted(nodes, "node"),
        counted(clients, "client"),
        spec.rate,
        spec.time_limit
    );
    let lines = [Some(load), latency(&spec), Some(faults(challenge).to_owned())];
    lines.iter().flatten().map(|line| item("-", line)).collect::<Vec<_>>().join("\n")
}

fn latency(spec: &TestSpec) -> Option<String> {
    let variation = match spec.latency_dist {
        Distribution::Constant => "",
        _ => " on average, so messages can overtake each other",
    };
    (spec.latency > 0).then(|| format!("A message between nodes takes {} ms{variation}.", spec.latency))
}

fn faults(challenge: &Challenge) -> &'static str {
    if challenge.spec().nemesis.as_ref().is_some_and(|faults| faults.has(Fault::Partition)) {
        "Network partitions split the cluster and drop the messages between its parts. Clients can still reach their \
         nodes. The test runs several times, with different partitions, and every run must pass."
    } else if challenge.targets.is_empty() {
        "No faults are injected."
    } else {
        "The targets are measured without faults. The solution must also be correct in a run with network partitions, \
         whose metrics are ignored."
    }
}

fn requirements(challenge: &Challenge) -> String {
    let mut lines = vec!["The checker finds no violation, and most operations succeed.".to_owned()];
    if challenge.spec().availability == Some(Availability::Total) || challenge.spec().workload == "echo" {
        lines[0] = "The checker finds no violation, and every operation succeeds.".to_owned();
    }
    lines.extend(challenge.targets.iter().map(|goal| target(goal.figure, goal.below)));
    if challenge.targets.is_empty() {
        lines.push("There is no target for message counts or latency.".to_owned());
    }
    lines.iter().map(|line| item("-", line)).collect::<Vec<_>>().join("\n")
}

fn target(figure: Figure, below: f64) -> String {
    match figure {
        Figure::MsgsPerOp => format!(
            "Nodes send each other fewer than {below} messages per client operation. Acknowledgements count as \
             messages, and reads count as operations."
        ),
        Figure::StableMedianMs => format!(
            "The median stable latency is below {below} ms. A value's stable latency is the time from its \
             acknowledgement until the last read that misses it."
        ),
        Figure::StableMaxMs => format!("The maximum stable latency is below {below} ms."),
        other => format!("{} is below {below}.", other.name()),
    }
}

fn commands(id: &str) -> String {
    let commands = [
        (format!("new --challenge {id}"), "write a starter; --lang chooses its language"),
        (format!("dev {id}"), "run the challenge on every save"),
        (format!("challenges {id}"), "grade your solution"),
    ];
    commands.map(|(command, purpose)| format!("{HOST} {command:<20} # {purpose}")).join("\n")
}

fn first_hints(lesson: &Lesson, count: usize) -> String {
    let shown = lesson.hints.iter().take(count).zip(1..);
    let mut lines: Vec<_> = shown.map(|(hint, number)| item(&format!("{number}."), hint)).collect();
    let total = lesson.hints.len();
    if count >= total {
        lines.push("There are no more hints.".to_owned());
        return lines.join("\n");
    }
    let command = format!("{HOST} challenges --explain {}{}", lesson.id, " --hint".repeat(count + 1));
    lines.push(match count {
        0 => format!(
            "There are {total} hints, and the last one outlines a solution. For the first, run:\n  {command}"
        ),
        _ => format!("For hint {} of {total}, run:\n  {command}", count + 1),
    });
    lines.join("\n")
}
