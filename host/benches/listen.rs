//! A request over `--listen`, beside the same request over NATS.
//!
//!     cargo bench --profile dev --bench listen
//!
//! Each figure is the median of alternating rounds. The server, the node and the clients share this machine.

use std::net::TcpListener;
use std::process::Command;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use glomers_test_support::host_executable;
use glomers_test_support::nats_client::Client;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::Process;
use glomers_test_support::servers::Servers;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const ROUNDS: usize = 5;
const ROUND: Duration = Duration::from_secs(1);

/// Repeats a request for one round, and returns how often.
async fn repeat(mut request: impl AsyncFnMut()) -> u32 {
    let (began, mut count) = (Instant::now(), 0);
    while began.elapsed() < ROUND {
        request().await;
        count += 1;
    }
    count
}

async fn over_http(address: &str, body: &str) -> u32 {
    let mut stream = TcpStream::connect(address).await.expect("the node listens");
    stream.set_nodelay(true).expect("it is a socket");
    let request = format!("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    let mut response = Vec::new();
    repeat(async || {
        stream.write_all(request.as_bytes()).await.expect("it is open");
        response.clear();
        while !response.ends_with(b"}\n") {
            assert_ne!(stream.read_buf(&mut response).await.expect("it is open"), 0);
        }
        assert!(response.starts_with(b"HTTP/1.1 200"));
    })
    .await
}

async fn over_nats(client: &Client, body: &str) -> u32 {
    repeat(async || {
        let reply = client.nats.request("glomers.n1", body.to_owned().into()).await.expect("it replies");
        assert!(reply.payload.starts_with(br#"{"type":"echo_ok""#));
    })
    .await
}

fn main() {
    let server =
        glomers_toolchains::nats::require("this bench needs").unwrap_or_else(|missing| panic!("{missing}"));
    let (servers, mut host) = (Servers::start(server, 1), Command::new(host_executable()));
    let address =
        TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr()).expect("a port is free").to_string();
    host.args(["serve", "--node", "n1", "--nodes", "n1", "--listen", &address, "--plugin"])
        .arg(plugin("echo"));
    servers.introduce(&mut host);
    let (mut node, client) = (Process::start(&mut host), Client::connect(&servers));
    node.expect_logged("serving");

    println!("{:>8}{:>8}{:>20}{:>20}{:>8}", "bytes", "clients", "HTTP", "NATS", "ratio");
    for (bytes, clients) in [(100, 1), (100, 64), (100_000, 1)] {
        let body = &format!(r#"{{"type":"echo","echo":"{}"}}"#, "x".repeat(bytes));
        let rate = |counts: Vec<u32>| f64::from(counts.iter().sum::<u32>()) / ROUND.as_secs_f64();
        let mut rounds = [(); ROUNDS].map(|()| {
            let http = client.runtime.block_on(join_all((0..clients).map(|_| over_http(&address, body))));
            let nats = client.runtime.block_on(join_all((0..clients).map(|_| over_nats(&client, body))));
            (rate(http), rate(nats))
        });
        rounds.sort_by(|one, other| (one.1 / one.0).total_cmp(&(other.1 / other.0)));
        let (http, nats) = rounds[ROUNDS / 2];
        let show = |rate: f64| format!("{:.0} µs, {rate:.0}/s", f64::from(clients) * 1e6 / rate);
        println!("{bytes:>8}{clients:>8}{:>20}{:>20}{:>8.2}", show(http), show(nats), nats / http);
    }
}
