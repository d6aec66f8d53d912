//! Two stacks on a network that the test controls. The expected errors are those of Linux.

mod reads;
mod timeouts;

use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::connection::WINDOW_BYTES;
use super::*;

const PORT: u16 = 7000;

struct Pair {
    stacks: [SharedStack; 2],
    now_ns: u64,
}

impl Pair {
    fn new() -> Pair {
        let hosts = Arc::new(Hosts::new(&["a".to_owned(), "b".to_owned()], false));
        let stacks = [0, 1].map(|node| SharedStack::new(Arc::clone(&hosts), Hosts::node_address(node)));
        stacks.iter().for_each(|stack| stack.lock().configure(1));
        Pair { stacks, now_ns: 0 }
    }

    fn at(&self, node: usize) -> MutexGuard<'_, Stack> {
        self.stacks[node].lock()
    }

    /// Lets a tenth of a second pass. `copies` says how often each segment arrives; 0 loses it.
    fn step(&mut self, shuffle: &mut ChaCha8Rng, mut copies: impl FnMut() -> usize) {
        self.now_ns += 100_000_000;
        for (node, other) in [(0, 1), (1, 0)] {
            self.at(node).advance(self.now_ns);
            let mut segments: Vec<_> = self.at(node).take_segments(self.now_ns).collect();
            segments.shuffle(shuffle);
            for (receiver, segment) in segments {
                match copies() {
                    0 => self.at(node).note_loss(receiver, segment, self.now_ns),
                    count => (0..count)
                        .for_each(|_| self.at(other).receive(Hosts::node_address(node), segment.clone())),
                }
            }
        }
    }

    fn run(&mut self, copies: usize) {
        (0..50).for_each(|_| self.step(&mut ChaCha8Rng::seed_from_u64(1), || copies));
    }

    fn listen(&self) -> SocketId {
        let mut stack = self.at(1);
        let listener = stack.open(Protocol::Tcp);
        stack.bind(listener, SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, PORT)).unwrap();
        stack.listen(listener).unwrap();
        listener
    }

    fn dial(&self) -> SocketId {
        let mut stack = self.at(0);
        let socket = stack.open(Protocol::Tcp);
        let peer = SocketAddrV4::new(Hosts::node_address(1), PORT);
        assert_eq!(stack.connect(socket, peer), Err(SocketError::InProgress));
        socket
    }

    /// A pair with the two ends of a connection. Every segment has arrived twice.
    fn connected() -> (Pair, SocketId, SocketId) {
        let mut pair = Pair::new();
        let (listener, client) = (pair.listen(), pair.dial());
        pair.run(2);
        let server = pair.at(1).accept(listener).unwrap();
        assert_eq!(pair.at(1).accept(listener), Err(SocketError::WouldBlock));
        (pair, client, server)
    }

    fn read(&self, node: usize, socket: SocketId) -> Result<Vec<u8>, SocketError> {
        let mut buffer = vec![0; 100_000];
        let (length, _) = self.at(node).read(socket, &mut buffer)?;
        Ok(buffer[..length].to_vec())
    }
}

#[test]
fn a_stream_arrives_whole_despite_loss_duplication_and_reordering() {
    for seed in 0..40 {
        let (mut rng, mut order) = (ChaCha8Rng::seed_from_u64(seed), ChaCha8Rng::seed_from_u64(!seed));
        let (mut pair, client, server) = Pair::connected();
        let (mut sent, mut received) = (Vec::new(), Vec::new());
        for _ in 0..30 {
            let part = vec![rng.random(); [1, 100, 70_000][rng.random_range(0..3)]];
            assert_eq!(pair.at(0).send(client, &part, None), Ok(part.len()));
            sent.extend(part);
            pair.step(&mut order, || rng.random_range(0..3));
        }
        pair.at(0).close(client);
        (0..20).for_each(|_| pair.step(&mut order, || rng.random_range(0..3)));
        pair.run(1);
        while let part @ [_, ..] = &pair.read(1, server).unwrap()[..] {
            received.extend_from_slice(part);
        }
        assert!(received == sent, "seed {seed}");
        assert_eq!(pair.at(0).next_segment_ns(), None);
    }
}

#[test]
fn a_partition_stalls_a_connection_and_it_resumes() {
    let (mut pair, client, server) = Pair::connected();
    pair.at(0).send(client, b"late", None).unwrap();
    pair.run(0);
    assert_eq!([pair.read(1, server), pair.read(0, client)], [const { Err(SocketError::WouldBlock) }; 2]);
    pair.run(1);
    assert_eq!(pair.read(1, server).unwrap(), b"late");
}

#[test]
fn a_writer_waits_for_a_slow_reader() {
    let (mut pair, client, server) = Pair::connected();
    let bytes = vec![7; 2 * WINDOW_BYTES as usize];
    assert_eq!(pair.at(0).send(client, &bytes, None), Ok(WINDOW_BYTES as usize));
    pair.run(1);
    assert_eq!(pair.at(0).send(client, &bytes, None), Err(SocketError::WouldBlock));
    assert!(!pair.at(0).is_ready(client, false));
    while pair.read(1, server).is_ok() {}
    pair.run(0);
    pair.run(1);
    assert!(pair.at(0).send(client, &bytes, None).unwrap() > 0);
}

#[test]
fn the_end_of_a_process_closes_its_sockets_at_once() {
    let (mut pair, client, server) = Pair::connected();
    pair.at(1).send(server, b"last", None).unwrap();
    pair.at(1).close_all();
    let second = pair.dial();
    pair.run(1);
    assert_eq!([pair.read(0, client), pair.read(0, client)], [Ok(b"last".to_vec()), Ok(Vec::new())]);
    assert_eq!(pair.at(0).take_error(second), Err(SocketError::Refused));
    // The first write succeeds, and provokes the reset.
    assert_eq!(pair.at(0).send(client, b"x", None), Ok(1));
    pair.run(1);
    assert_eq!(pair.at(0).send(client, b"x", None), Err(SocketError::BrokenPipe));
}

#[test]
fn a_close_with_unread_data_and_the_reset_fault_abort_the_peer() {
    let faults: [fn(&mut Stack, SocketId); 2] = [Stack::close, |stack, _| stack.reset_connections()];
    for fault in faults {
        let (mut pair, client, server) = Pair::connected();
        pair.at(0).send(client, b"unread", None).unwrap();
        pair.run(1);
        fault(&mut pair.at(1), server);
        pair.run(1);
        assert_eq!(pair.read(0, client), Err(SocketError::Reset));
    }
}

#[test]
fn a_half_closed_connection_still_gets_its_reply() {
    let (mut pair, client, server) = Pair::connected();
    pair.at(0).shut_down(client, false, true).unwrap();
    pair.run(1);
    assert_eq!(pair.read(1, server), Ok(Vec::new()));
    pair.at(1).send(server, b"reply", None).unwrap();
    pair.at(1).close(server);
    pair.run(0);
    pair.run(1);
    assert_eq!(pair.read(0, client).unwrap(), b"reply");
}

#[test]
fn datagrams_keep_their_bounds_and_are_not_sent_again() {
    let mut pair = Pair::new();
    let [sender, receiver] = [0, 1].map(|node| pair.at(node).open(Protocol::Udp));
    let to = SocketAddrV4::new(Hosts::node_address(1), PORT);
    pair.at(1).bind(receiver, to).unwrap();
    for (text, copies) in [(b"lost", 0), (b"more", 2)] {
        pair.at(0).send(sender, text, Some(to)).unwrap();
        pair.run(copies);
    }
    let reads = [(); 3].map(|()| pair.read(1, receiver));
    assert_eq!(reads, [Ok(b"more".to_vec()), Ok(b"more".to_vec()), Err(SocketError::WouldBlock)]);
    assert_eq!(pair.at(0).send(sender, &[0; 65_508], Some(to)), Err(SocketError::TooLarge));
    let outside = "192.0.2.1:53".parse().unwrap();
    assert_eq!(pair.at(0).send(sender, b"x", Some(outside)), Err(SocketError::Unreachable(outside)));
}
