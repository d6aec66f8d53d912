//! Formats the evidence for a diagnosis: listening ports, connection attempts, raw replies and log tails.

use glomers_checker::checker::verdict::plain_seconds;
use glomers_protocol::{excerpt, quote, without_numbers};
use glomers_traffic::segment::client_of;

use super::diagnosis::start_of_usage;
use super::routes::{Exchange, Route};
use super::{CLIENT_LINE, Facts};
use crate::log::Line;

/// The most entries in a list of names. The next constants limit each section of the evidence.
const MAX_NAMES: usize = 5;
const MAX_ROUTES: usize = 12;
const MAX_EXCHANGES: usize = 3;
const MAX_SERVER_LINES: usize = 8;
const MAX_CLIENT_LINES: usize = 4;

/// The characters that are shown of each end of a long payload. An HTTP reply has its status first and its
/// reason last.
const PAYLOAD_END: usize = 90;

/// The evidence for a run in which `node` did not serve.
pub(super) fn of(facts: &Facts<'_>, node: usize) -> Vec<String> {
    let (name, client) = (&facts.nodes[node], client_of(&facts.nodes[node]));
    let (mut of_server, of_client) = facts.lines(node);
    if let Some(start) = start_of_usage(&of_server) {
        of_server = of_server.into_iter().skip(start).take(MAX_SERVER_LINES).collect();
    }
    let sections = [
        ("listening".to_owned(), listeners(facts)),
        ("dialled".to_owned(), dials(facts)),
        (format!("last requests of {client}, and their replies"), exchanges(facts, &client)),
        (format!("log of {name}"), last_lines(&of_server, "", MAX_SERVER_LINES)),
        (format!("log of {client}"), last_lines(&of_client, CLIENT_LINE, MAX_CLIENT_LINES)),
    ];
    let section = |(title, lines): (String, Vec<String>)| {
        let title = (!lines.is_empty()).then(|| format!("{title}:"));
        title.into_iter().chain(lines.into_iter().map(|line| format!("  {line}")))
    };
    sections.into_iter().flat_map(section).collect()
}

/// Lists the listening ports, with one line for each group of nodes that have the same ports.
fn listeners(facts: &Facts<'_>) -> Vec<String> {
    let mut groups: Vec<(String, Vec<String>)> = Vec::new();
    for (node, ports) in facts.nodes.iter().zip(facts.ports) {
        let addresses = ports.listeners.iter().map(|address| match address.ip().is_loopback() {
            true => format!("{address} (loopback only)"),
            false => format!("port {}", address.port()),
        });
        let text = if ports.listeners.is_empty() {
            "nothing".to_owned()
        } else {
            listed(&addresses.collect::<Vec<_>>())
        };
        match groups.iter_mut().find(|(known, _)| *known == text) {
            Some((_, nodes)) => nodes.push(node.clone()),
            None => groups.push((text, vec![node.clone()])),
        }
    }
    capped(groups.iter().map(|(text, nodes)| format!("{}: {text}", listed(nodes))).collect(), MAX_NAMES)
}

fn dials(facts: &Facts<'_>) -> Vec<String> {
    let mut routes: Vec<&Route> = facts.routes.iter().collect();
    routes.sort_by_key(|route| !route.is_unreached());
    let local = facts.nodes.iter().zip(facts.ports).flat_map(|(node, ports)| {
        let of_server = ports.missing.iter().map(move |port| (node.clone(), port));
        let all = of_server.chain(ports.missing_for_client.iter().map(move |port| (client_of(node), port)));
        all.map(|(machine, port)| format!("{machine} → localhost:{port}: refused"))
    });
    capped(local.chain(routes.into_iter().map(dial)).collect(), MAX_ROUTES)
}

fn dial(route: &Route) -> String {
    let Route { from, attempts, accepted, refused, .. } = route;
    let counts =
        [(*accepted, "accepted"), (*refused, "refused"), (attempts - accepted - refused, "unanswered")];
    let counts =
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, result)| format!("{count} {result}"));
    let result = if route.is_udp { "datagrams".to_owned() } else { counts.collect::<Vec<_>>().join(", ") };
    let silence = if (route.is_udp || *accepted > 0) && !route.has_replies() { ", no reply" } else { "" };
    format!("{from} → {}: {result}{silence}", route.target())
}

/// Formats a client's latest request and reply, once for each distinct reply.
fn exchanges(facts: &Facts<'_>, client: &str) -> Vec<String> {
    let mut kinds: Vec<(String, [String; 2])> = Vec::new();
    for route in facts.routes.iter().filter(|route| route.from == client) {
        let (target, before) = (route.target(), kinds.len());
        for Exchange { request, reply } in route.exchanges.iter().rev() {
            let reply = if reply.is_empty() { "nothing".to_owned() } else { excerpt_of(reply) };
            let kind = without_numbers(&reply);
            if kinds.len() < MAX_EXCHANGES && kinds.iter().all(|(known, _)| *known != kind) {
                let lines =
                    [format!("to {target}: {}", excerpt_of(request)), format!("from {target}: {reply}")];
                kinds.insert(before, (kind, lines));
            }
        }
    }
    kinds.into_iter().flat_map(|(_, lines)| lines).collect()
}

/// A payload in quotes, with control characters and invalid UTF-8 escaped.
pub(super) fn excerpt_of(bytes: &[u8]) -> String {
    let text = str::from_utf8(bytes).map_or_else(|_| bytes.escape_ascii().to_string(), str::to_owned);
    let (head, tail) = (
        text.floor_char_boundary(PAYLOAD_END),
        text.floor_char_boundary(text.len().saturating_sub(PAYLOAD_END)),
    );
    let text = if head < tail { format!("{}…{}", &text[..head], &text[tail..]) } else { text };
    format!("\"{}\"", excerpt(&text, usize::MAX))
}

/// The last lines of a log. Lines that differ only in their numbers appear once, so that a retry loop hides
/// nothing.
fn last_lines(lines: &[Line], prefix: &str, most: usize) -> Vec<String> {
    let mut kinds: Vec<(String, &Line, usize)> = Vec::new();
    for line in lines.iter().rev() {
        let kind = without_numbers(&line.text);
        match kinds.iter().position(|(known, ..)| *known == kind) {
            Some(at) => kinds[at].2 += 1,
            None if kinds.len() < most => kinds.push((kind, line, 1)),
            None => {}
        }
    }
    let show = |(_, line, count): &(String, &Line, usize)| {
        let repeats = if *count > 1 { format!(" ({count} times)") } else { String::new() };
        let text = line.text.strip_prefix(prefix).unwrap_or(&line.text).replace('\t', " ");
        format!("{} s  {}{repeats}", plain_seconds(line.time_ns), quote(&text))
    };
    kinds.iter().rev().map(show).collect()
}

/// The first few items, with commas between them.
pub(super) fn listed(items: &[String]) -> String {
    capped(items.to_vec(), MAX_NAMES).join(", ")
}

fn capped(mut items: Vec<String>, most: usize) -> Vec<String> {
    let omitted = items.len().saturating_sub(most);
    items.truncate(most);
    items.extend((omitted > 0).then(|| format!("and {omitted} more")));
    items
}
