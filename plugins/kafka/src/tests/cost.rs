//! Tests the message count and latency of `kafka`.

use std::time::Duration;

use guest_sdk::testing::Ticket;

use super::{poll, submit, with_settings};

const INTERVAL: Duration = Duration::from_millis(50);

/// A long batch interval, which reduces both messages and throughput. The host's tests measure the default
/// interval.
const LONG_INTERVAL: (&str, &str) = ("interval-ms", "50");

/// Runs Gossip Glomers 5c: 2 nodes, 4 clients, and up to 1000 operations per second for 20 s, half of them
/// sends. Returns the number of operations, the messages per operation, and the maximum latency of a send.
fn challenge(settings: &[(&str, &str)]) -> (u32, f64, Duration) {
    let mut cluster = with_settings(2, 1, settings);
    let mut clients: [Option<(Ticket, Duration)>; 4] = [None; 4];
    let (mut operations, mut slowest) = (0u32, Duration::ZERO);
    for step in 0..20_000usize {
        for client in &mut clients {
            let answered = client.filter(|(ticket, _)| cluster.answer(*ticket).is_some());
            if let Some((_, since)) = answered {
                slowest = slowest.max(cluster.now() - since);
                *client = None;
            }
        }
        let free = (0..4).map(|turn| (step / 2 + turn) % 4).find(|client| clients[*client].is_none());
        if let Some(free) = free {
            let (node, key) = (["n1", "n2"][free % 2], (step / 80 * 7 + step % 5).to_string());
            operations += 1;
            match step % 2 {
                0 => clients[free] = Some((submit(&mut cluster, node, &key, step as i64), cluster.now())),
                _ => drop(poll(&mut cluster, node, &key, 0)),
            }
        }
        cluster.advance(Duration::from_millis(1));
    }
    (operations, cluster.messages_sent() as f64 / f64::from(operations), slowest)
}

#[test]
fn challenge_5c_costs_less_than_an_eighth_of_a_message_per_operation_and_two_intervals_at_most() {
    let (_, messages, slowest) = challenge(&[LONG_INTERVAL]);
    assert!(messages < 0.125 && slowest <= 2 * INTERVAL, "{messages} {slowest:?}");
}

#[test]
fn challenge_5c_costs_a_twentieth_of_a_message_with_one_owner_whose_clients_never_wait() {
    let (operations, messages, slowest) = challenge(&[LONG_INTERVAL, ("owners", "1")]);
    assert!(
        operations == 20_000 && messages < 0.05 && slowest <= 2 * INTERVAL,
        "{operations} {messages} {slowest:?}"
    );
}
