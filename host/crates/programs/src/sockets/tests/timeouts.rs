//! Timeouts and half-open connections. The times and errors are those of tcp(7), and of a loopback socket on Linux whose peer
//! drops every packet.

use super::*;

const KEEPALIVE: (i32, i32) = (1, 9);
const IDLE: (i32, i32) = (6, 4);
const INTERVAL: (i32, i32) = (6, 5);
const COUNT: (i32, i32) = (6, 6);
const USER_TIMEOUT: (i32, i32) = (6, 18);

impl Pair {
    fn set(&self, node: usize, socket: SocketId, options: &[((i32, i32), i32)]) {
        for &((level, name), value) in options {
            self.at(node).set_option(socket, level, name, value).unwrap();
        }
    }

    /// The error with which a socket fails within this many seconds, and the whole seconds that have passed.
    fn failure(
        &mut self,
        node: usize,
        socket: SocketId,
        copies: usize,
        seconds: u64,
    ) -> Option<(SocketError, u64)> {
        (1..=10 * seconds).find_map(|step| {
            self.step(&mut ChaCha8Rng::seed_from_u64(1), || copies);
            Some((self.at(node).take_error(socket).err()?, step / 10))
        })
    }

    /// Makes the connection active now.
    fn greet(&mut self, client: SocketId) {
        self.at(0).send(client, b"hello", None).unwrap();
        assert_eq!(self.failure(0, client, 1, 1), None);
    }
}

#[test]
fn keepalive_fails_after_its_idle_time_and_its_probes() {
    for (idle, interval, count, user_timeout_ms, seconds) in
        [(2, 1, 3, 0, 5), (2, 3, 2, 0, 8), (15, 15, 9, 0, 150), (2, 1, 3, 7000, 7)]
    {
        let (mut pair, client, _) = Pair::connected();
        let options = [(KEEPALIVE, 1), (IDLE, idle), (INTERVAL, interval), (COUNT, count)];
        pair.set(0, client, &options);
        pair.set(0, client, &[(USER_TIMEOUT, user_timeout_ms)]);
        assert_eq!(pair.failure(0, client, 1, 400), None, "the peer answers");
        pair.greet(client);
        assert_eq!(pair.failure(0, client, 0, 400), Some((SocketError::TimedOut, seconds - 1)));
        assert_eq!(pair.read(0, client), Ok(Vec::new()));
        assert_eq!(pair.at(0).send(client, b"x", None), Err(SocketError::BrokenPipe));
    }
}

#[test]
fn an_answered_probe_forgives_the_lost_ones() {
    let (mut pair, client, _) = Pair::connected();
    pair.set(0, client, &[(KEEPALIVE, 1), (IDLE, 1), (INTERVAL, 1), (COUNT, 3)]);
    for _ in 0..10 {
        assert_eq!([pair.failure(0, client, 0, 2), pair.failure(0, client, 1, 2)], [None, None]);
    }
}

#[test]
fn a_connection_inherits_keepalive_from_its_listener() {
    let mut pair = Pair::new();
    let listener = pair.listen();
    pair.set(1, listener, &[(KEEPALIVE, 1), (IDLE, 10), (INTERVAL, 1)]);
    let client = pair.dial();
    pair.run(1);
    let server = pair.at(1).accept(listener).unwrap();
    assert_eq!(pair.failure(1, server, 0, 100), Some((SocketError::TimedOut, 14)));
    assert_eq!(pair.failure(0, client, 0, 1), None);
    assert_eq!(pair.failure(0, client, 1, 1000), None, "the reset is sent only once");
}

#[test]
fn options_have_the_ranges_of_linux() {
    let (pair, client, _) = Pair::connected();
    for ((level, name), value) in [(IDLE, 0), (IDLE, 32_768), (INTERVAL, 0), (COUNT, 128), (USER_TIMEOUT, -1)]
    {
        assert_eq!(pair.at(0).set_option(client, level, name, value), Err(SocketError::Invalid));
    }
}

#[test]
fn a_dial_and_unacknowledged_data_time_out() {
    let after = |seconds| Some((SocketError::TimedOut, seconds));
    let mut pair = Pair::new();
    let socket = pair.dial();
    assert_eq!(pair.failure(0, socket, 0, 1000), after(127));
    for (user_timeout_ms, seconds) in [(0, 924), (3000, 3)] {
        let (mut pair, client, _) = Pair::connected();
        // Keepalive does not run while data is unacknowledged.
        pair.set(0, client, &[(KEEPALIVE, 1), (IDLE, 1), (INTERVAL, 1), (USER_TIMEOUT, user_timeout_ms)]);
        pair.at(0).send(client, b"lost", None).unwrap();
        assert_eq!(pair.failure(0, client, 0, 1000), after(seconds));
    }
}

#[test]
fn a_connection_to_a_restarted_machine_is_half_open_until_it_is_used() {
    let uses: [fn(&Pair, SocketId); 3] = [
        |pair, client| _ = pair.at(0).send(client, b"x", None).unwrap(),
        |pair, client| pair.at(0).shut_down(client, false, true).unwrap(),
        |pair, client| pair.set(0, client, &[(KEEPALIVE, 1), (IDLE, 1)]),
    ];
    for use_it in uses {
        let (mut pair, client, _) = Pair::connected();
        pair.at(1).power_off();
        assert_eq!(pair.failure(0, client, 1, 1000), None);
        use_it(&pair, client);
        assert_eq!(pair.failure(0, client, 1, 10), Some((SocketError::Reset, 0)));
    }
}

#[test]
fn a_blocked_writer_and_a_dialler_notice_a_restart() {
    let (mut pair, client, _) = Pair::connected();
    pair.at(0).send(client, &vec![0; WINDOW_BYTES as usize], None).unwrap();
    assert_eq!(pair.failure(0, client, 1, 1000), None, "a slow reader is no failure");
    pair.at(1).power_off();
    assert!(matches!(pair.failure(0, client, 1, 3), Some((SocketError::Reset, _))));

    pair.listen();
    let (socket, mut copies) = (pair.dial(), [1, 0].into_iter());
    pair.step(&mut ChaCha8Rng::seed_from_u64(1), || copies.next().unwrap());
    pair.at(1).power_off();
    assert_eq!(pair.failure(0, socket, 1, 10), Some((SocketError::Refused, 1)));
}
