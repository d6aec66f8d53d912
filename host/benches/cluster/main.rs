//! What it costs to be a node on NATS: requests to nodes beside the same between plain clients, and what nodes agree on beside
//! JetStream's own compare-and-set.
//!
//!     cargo bench --bench cluster
//!
//! Servers, nodes and clients share this machine, so what counts is the ratio to the plain client, which is asked in turn with
//! the others, round by round. Each figure is the median over the rounds.

mod plain;

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::thread;
use std::time::Instant;

use async_nats::{Client, HeaderMap};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use glomers_nats::services::{Consistency, Service};
use glomers_nats::{Access, runtime};
use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_test_support::servers::{PASSWORD, Servers, USER};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;

use self::plain::Connection;

const ROUNDS: usize = 7;

/// Requests one after the other: how long does one take?
const ALONE: usize = 300;

/// Requests of which so many are under way: how many are answered in a second?
const TOGETHER: usize = 3000;
const UNDER_WAY: usize = 64;

/// Asks for something once, and returns when it is done.
type Ask = Box<dyn Fn() -> BoxFuture<'static, ()>>;

/// Returns the seconds for one request, and the requests a second.
type Measure = Box<dyn FnMut(&Runtime) -> [f64; 2]>;

struct Contestant {
    name: &'static str,
    measure: Measure,
    /// The result of each round.
    figures: Vec<[f64; 2]>,
}

fn main() {
    glomers_toolchains::workspace(Path::new(env!("CARGO_MANIFEST_DIR"))).expect("the plugins compile");
    let server =
        glomers_toolchains::nats::require("this bench needs").unwrap_or_else(|missing| panic!("{missing}"));
    for count in [1, 3] {
        let servers = Servers::start(server.clone(), count);
        // The nodes' disks are in memory, so that the bench measures NATS and the host.
        let data =
            tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).expect("there is a directory");
        let nodes = start_nodes(&servers, data.path());
        println!("{count} NATS server{}, {} nodes", if count == 1 { "" } else { "s" }, nodes.len());
        let runtime = runtime().expect("threads can be started");
        for mut contestants in [messages(&servers.urls()[0]), runtime.block_on(agreement(&servers))] {
            compare(&mut contestants, &runtime);
            tell(&contestants);
        }
    }
}

/// Three nodes for each plugin, in a cluster that is called like it.
fn start_nodes(servers: &Servers, data: &Path) -> Vec<Process> {
    let all = ["echo", "broadcast", "lin-kv"]
        .into_iter()
        .flat_map(|name| ["n1", "n2", "n3"].map(|node| (name, node)));
    let start = |(plugin, node): (&str, &str)| {
        let mut host = Command::new(host_executable());
        servers.introduce(&mut host);
        host.args(["serve", "--nodes", "n1,n2,n3", "--node", node, "--plugin", plugin, "--cluster", plugin]);
        let mut node = Process::start(host.arg("--data").arg(data));
        node.expect_logged("serving");
        node
    };
    all.map(start).collect()
}

async fn connect(servers: &Servers) -> Client {
    let (user, password) = (Some(USER.to_owned()), Some(PASSWORD.to_owned()));
    let access = Access { servers: servers.urls(), user, password, ..Access::default() };
    access.connect().await.expect("the servers are there")
}

/// A message there and an answer back.
fn messages(url: &str) -> Vec<Contestant> {
    let mut responder = Connection::subscribe(url, "plain");
    thread::spawn(move || {
        while let Some((reply, body)) = responder.receive() {
            responder.publish(&reply, &body.replacen("echo", "echo_ok", 1));
        }
    });
    let echo = |number: u64| format!(r#"{{"type":"echo","echo":"Please echo {number}"}}"#);
    let broadcast = |number: u64| format!(r#"{{"type":"broadcast","message":{number}}}"#);
    vec![
        Contestant::of_subject("a plain client answers", url, "plain", echo),
        Contestant::of_subject("echo", url, "echo.n1", echo),
        Contestant::of_subject("broadcast", url, "broadcast.n1", broadcast),
    ]
}

/// Whether the answer is one, and not an error such as that nobody leads just now.
async fn is_answered(client: &Client, subject: &'static str, body: &str) -> bool {
    let answer = client.request(subject, body.to_owned().into()).await;
    answer.is_ok_and(|answer| !answer.payload.windows(7).any(|part| part == b"\"error\""))
}

/// A value that is safe with a majority when the answer comes.
async fn agreement(servers: &Servers) -> Vec<Contestant> {
    let client = connect(servers).await;
    let (warn, _) = mpsc::channel(1);
    let service = Service::new(client.clone(), "plain", "lin-kv", Consistency::Linearizable, warn);
    let service = Arc::new(service);
    let numbers = Arc::new(AtomicU64::new(0));
    let serve = |body: fn(u64) -> String| -> Ask {
        let (service, numbers) = (Arc::clone(&service), Arc::clone(&numbers));
        Box::new(move || {
            let (service, body) = (Arc::clone(&service), body(numbers.fetch_add(1, SeqCst)));
            Box::pin(async move {
                while service.handle(&body).await.expect("it is a request").contains("\"error\"") {}
            })
        })
    };
    let write = |number: u64| format!(r#"{{"type":"write","msg_id":1,"key":{number},"value":1}}"#);
    let cas = |number: u64| {
        format!(r#"{{"type":"cas","msg_id":1,"key":{number},"from":0,"to":1,"create_if_not_exists":true}}"#)
    };
    let read = |_: u64| r#"{"type":"read","msg_id":1,"key":"read"}"#.to_owned();
    // It makes the bucket, and there is something to read.
    let first = r#"{"type":"write","msg_id":1,"key":"read","value":1}"#;
    while service.handle(first).await.expect("it is a request").contains("\"error\"") {}
    let (plain, written) = (client.clone(), Arc::clone(&numbers));
    let compare_and_set: Ask = Box::new(move || {
        let (client, number) = (plain.clone(), written.fetch_add(1, SeqCst));
        Box::pin(async move {
            let mut headers = HeaderMap::new();
            headers.insert("Nats-Expected-Last-Subject-Sequence", "0");
            let subject = format!("$KV.plain_lin-kv.plain{number}");
            client.request_with_headers(subject, headers, "1".into()).await.expect("JetStream answers");
        })
    });
    let written = Arc::clone(&numbers);
    let raft: Ask = Box::new(move || {
        let (client, body) = (client.clone(), write(written.fetch_add(1, SeqCst) % 100));
        Box::pin(async move { while !is_answered(&client, "lin-kv.n1", &body).await {} })
    });
    vec![
        Contestant::new("JetStream's compare-and-set", compare_and_set),
        Contestant::new("service lin-kv: write", serve(write)),
        Contestant::new("service lin-kv: cas", serve(cas)),
        Contestant::new("service lin-kv: read", serve(read)),
        Contestant::new("plugin lin-kv: write", raft),
    ]
}

impl Contestant {
    fn new(name: &'static str, ask: Ask) -> Contestant {
        let measure = move |runtime: &Runtime| {
            figures(|count, under_way| {
                let asked = stream::iter(0..count).map(|_| ask()).buffer_unordered(under_way);
                runtime.block_on(asked.for_each(|()| std::future::ready(())));
            })
        };
        Contestant { name, measure: Box::new(measure), figures: Vec::new() }
    }

    fn of_subject(
        name: &'static str,
        url: &str,
        subject: &'static str,
        body: fn(u64) -> String,
    ) -> Contestant {
        let (mut client, mut number) = (Connection::subscribe(url, &format!("_INBOX.{subject}.*")), 0);
        let mut ask = move |count: usize, under_way: usize| {
            for step in 0..count + under_way {
                if step >= under_way {
                    assert!(client.receive().is_some_and(|(_, reply)| reply.contains("_ok")));
                }
                if step < count {
                    number += 1;
                    client.publish(&format!("{subject} _INBOX.{subject}.{number}"), &body(number));
                }
            }
        };
        Contestant { name, measure: Box::new(move |_| figures(&mut ask)), figures: Vec::new() }
    }
}

/// The arguments of `ask` are the number of requests to send and the most that may be in flight.
fn figures(mut ask: impl FnMut(usize, usize)) -> [f64; 2] {
    let mut seconds = |count, under_way| {
        let began = Instant::now();
        ask(count, under_way);
        began.elapsed().as_secs_f64()
    };
    [median((0..ALONE).map(|_| seconds(1, 1)).collect()), TOGETHER as f64 / seconds(TOGETHER, UNDER_WAY)]
}

/// One round more than counts: the first finds nothing warm.
fn compare(contestants: &mut [Contestant], runtime: &Runtime) {
    for round in 0..=ROUNDS {
        for contestant in &mut *contestants {
            let figures = (contestant.measure)(runtime);
            if round > 0 {
                contestant.figures.push(figures);
            }
        }
    }
}

fn tell(contestants: &[Contestant]) {
    println!("{:30}{:>12}{:>8}{:>12}{:>8}", "", "one takes", "ratio", "a second", "ratio");
    for contestant in contestants {
        let figure = |at: usize| median(contestant.figures.iter().map(|figures| figures[at]).collect());
        let ratio = |at: usize| {
            let pairs = contestant.figures.iter().zip(&contestants[0].figures);
            median(pairs.map(|(figures, first)| figures[at] / first[at]).collect())
        };
        println!(
            "{:30}{:>9.0} us{:>8.2}{:>12.0}{:>8.2}",
            contestant.name,
            figure(0) * 1e6,
            ratio(0),
            figure(1),
            ratio(1)
        );
    }
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
