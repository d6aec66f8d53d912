use glomers_checker::history::Recorded;
use glomers_simulator::log::Log;
use glomers_simulator::nemesis::Span;

use super::*;
use crate::recording::Recording;
use crate::{page, story, trace};

const MS: u64 = 1_000_000;

/// Records a segment from `src` on a connection between the client n0 and port 7000 of the server n1.
fn send(
    journal: &mut Journal,
    time_ms: u64,
    src: &str,
    (connection, kind, offset): (u32, Kind, u64),
    bytes: &[u8],
) -> MessageId {
    let port = 41_000 + connection as u16;
    let (dest, from, to) = if src == "n0" { ("n1", port, 7000) } else { ("n0", 7000, port) };
    let segment = Segment { kind, from, to, connection, offset, bytes: bytes.into() };
    journal.send(time_ms * MS, src, dest, &segment.to_body())
}

fn deliver(journal: &mut Journal, time_ms: u64, src: &str, header: (u32, Kind, u64), bytes: &[u8]) {
    let message = send(journal, time_ms, src, header, bytes);
    journal.recv(time_ms * MS, message);
}

/// Builds a message journal in which a connection stalls from 100 to 300 ms and is reset at 500 ms. The
/// server then refuses `refusals` connection attempts before it accepts one.
fn outage(refusals: u32) -> Journal {
    let mut journal = Journal::default();
    deliver(&mut journal, 0, "n0", (1, Kind::Connect, 0), b"");
    deliver(&mut journal, 0, "n1", (1, Kind::Accept, 0), b"");
    let lost = send(&mut journal, 100, "n0", (1, Kind::Data, 0), b"SET a\r\n");
    journal.drop(100 * MS, lost, "partition");
    deliver(&mut journal, 200, "n1", (1, Kind::Data, 0), b"\0\x01\x02");
    deliver(&mut journal, 300, "n0", (1, Kind::Data, 0), b"SET a\r\n");
    deliver(&mut journal, 500, "n1", (1, Kind::Reset, 0), b"");
    for connection in 2..2 + refusals {
        deliver(&mut journal, 600, "n0", (connection, Kind::Connect, 0), b"");
        deliver(&mut journal, 600, "n1", (connection, Kind::Refuse, 0), b"");
    }
    deliver(&mut journal, 700, "n0", (2 + refusals, Kind::Connect, 0), b"");
    deliver(&mut journal, 700, "n1", (2 + refusals, Kind::Accept, 0), b"");
    journal
}

/// A run of one second, in which the process of n1 is killed at 500 ms.
fn recording(messages: Journal, log: &str) -> Recording {
    let about = r#"{"workload":"g-set","subject":"s","nodes":["n0","n1"],"concurrency":2,"seed":1,"replay":"host test",
        "options":{},"load-began-ns":0,"ended-ns":1000000000}"#;
    let kill = r#"{"family":"kill-process","from":500000000,"to":650000000,"nodes":["n1"],"effect":"null"}"#;
    Recording {
        about: serde_json::from_str(about).unwrap(),
        results: "{}".to_owned(),
        history: Recorded::default().history,
        messages,
        exchanges: Default::default(),
        faults: vec![serde_json::from_str::<Span>(kill).unwrap()],
        lifecycle: Vec::new(),
        logs: vec![Log::Text(String::new()), Log::Text(log.to_owned())],
        turns: Vec::new(),
        why: None,
    }
}

#[test]
fn a_segment_reads_as_a_sentence_that_is_safe_for_a_terminal() {
    for (src, kind, bytes, expected) in [
        ("n0", Kind::Connect, &b""[..], "n0 connects to n1:7000"),
        ("n1", Kind::Refuse, b"", "n1:7000 refuses the connection from n0:41000"),
        ("n1", Kind::Reset, b"", "n1 resets the connection from n0:41000"),
        ("n0", Kind::Close, b"", "n0 closes its connection to n1:7000"),
        ("n0", Kind::Data, b"PUB a 2\r\n\0\0\r\n", r#"n0 → n1:7000 "PUB a 2""#),
        ("n1", Kind::Data, b"OK\r\nmore", r#"n1:7000 → n0 "OK""#),
        ("n0", Kind::Data, b"7\n\0\xff", "n0 → n1:7000, 4 bytes"),
        ("n0", Kind::Datagram, b"\x1b[2J wipe", "n0 → n1:7000, 9 bytes"),
        ("n0", Kind::Data, "a\u{202e}\rb".as_bytes(), r#"n0 → n1:7000 "a\u{202e}\rb""#),
    ] {
        let mut journal = Journal::default();
        let message = send(&mut journal, 0, src, (0, kind, 0), bytes);
        assert_eq!(Addressed::of(&journal, message).unwrap().sentence(), expected);
    }
}

#[test]
fn a_timeline_collapses_repetitions_and_quotes_only_notable_log_lines() {
    let log = "-1.000 s n1 INFO stderr: 2030/01/01 00:00:01 listening on port 7000\n\
        0.650 s n1 INFO stderr: 2030/01/01 00:00:02 listening on port 7000\n\
        0.650 s n1 INFO stderr: 2030/01/01 00:00:02 [WRN] 3 entries are missing\x1b[2J\n\
        0.660 s n1 INFO stderr: 2030/01/01 00:00:03 [WRN] 4 entries are missing\x1b[2J\n\
        0.800 s n1 INFO stderr: {\"level\":\"info\",\"ts\":5,\"msg\":\"elected leader\"}\n";
    let expected = [
        "0.500 s  kill of the process of n1, restart at 0.650 s; unsynced writes survive",
        r"0.650 s    n1 logs: [WRN] 3 entries are missing\u{1b}[2J (1 more like it)",
    ];
    assert_eq!(story::of(&recording(outage(1000), log)), expected);
    assert_eq!(
        story::of(&recording(Journal::default(), log)),
        [expected[0]],
        "a run without sockets quotes no log"
    );
}

#[test]
fn log_lines_of_one_instant_keep_their_order() {
    let texts = ["warn: voted", "warn: became leader", "error: the peer is gone"];
    let log = texts.map(|text| format!("0.650 s n1 INFO stderr: {text}\n")).concat();
    let story = story::of(&recording(outage(1000), &log));
    let logged: Vec<_> = story.iter().filter_map(|line| Some(line.split_once("logs: ")?.1)).collect();
    assert_eq!(logged, texts);
}

#[test]
fn many_lost_segments_share_a_line_and_few_do_not() {
    let timeline = |count: u64| {
        let mut journal = Journal::default();
        for nth in 0..count {
            let message = send(&mut journal, nth, "n0", (0, Kind::Datagram, 0), b"PING");
            journal.drop(nth * MS, message, "loss");
        }
        story::timeline(&Recording { faults: Vec::new(), ..recording(journal, "") })
    };
    let lost = r#"n0 → n1:7000 "PING": the datagram is lost"#;
    assert_eq!(timeline(2), [format!("0.000 s  {lost}"), format!("0.001 s  {lost}")]);
    assert_eq!(
        timeline(200),
        [format!("0.000 s  {lost} (199 more disturbed segments on this link by 0.199 s)")]
    );
}

#[test]
fn a_trace_shows_sentences() {
    let recording = recording(outage(0), "");
    let mut out = Vec::new();
    trace::write(&recording, &trace::Shown::default(), &mut out).unwrap();
    let text = String::from_utf8(out).unwrap();
    assert!(text.contains(r#"(partition) n0 → n1:7000 "SET a""#) && !text.contains("ports"), "{text}");
}

#[test]
fn a_page_holds_no_binary_payload() {
    let page_size = |bytes: usize| {
        let (mut journal, mut payload, mut page) = (Journal::default(), vec![0; bytes], Vec::new());
        let mut noise = blake3::Hasher::new().finalize_xof();
        for nth in 0..100 {
            noise.fill(&mut payload[1..]);
            deliver(&mut journal, nth, "n0", (1, Kind::Data, nth * bytes as u64), &payload);
        }
        page::write_to(&recording(journal, ""), &mut page).unwrap();
        page.len()
    };
    assert!(page_size(2000) < page_size(2) + 1000);
}
