//! Where reads end.

use super::super::boundaries::PACKET_BYTES;
use super::*;

/// The sizes of the first segment for these writes, over many seeds.
fn first_sizes(writes: &[usize]) -> BTreeSet<usize> {
    let size = |seed| {
        let (pair, client, _) = Pair::connected();
        let mut stack = pair.at(0);
        stack.configure(seed);
        writes.iter().for_each(|length| _ = stack.send(client, &vec![7; *length], None).unwrap());
        let sizes: Vec<_> =
            stack.take_segments(pair.now_ns).map(|(_, segment)| segment.bytes.len()).collect();
        assert!(sizes.len() <= 2 && sizes.iter().sum::<usize>() == writes.iter().sum::<usize>(), "{sizes:?}");
        sizes[0]
    };
    (0..100).map(size).collect()
}

#[test]
fn a_read_ends_only_after_a_packet_or_a_write() {
    for (writes, sizes) in [
        (&[PACKET_BYTES][..], &[PACKET_BYTES][..]),
        (&[4000], &[PACKET_BYTES, 2 * PACKET_BYTES, 4000]),
        (&[4, 100], &[4, 104]),
        (&[1000, 1000], &[1000, PACKET_BYTES, 2000]),
        (&[10; 100], &[10, 1000]),
    ] {
        assert_eq!(Vec::from_iter(first_sizes(writes)), sizes);
    }
}

#[test]
fn a_reader_is_sometimes_busy_and_then_wakes_up() {
    let (pair, client, server) = Pair::connected();
    let (mut now_ns, mut delays) = (pair.now_ns, 0);
    for byte in 0..100 {
        pair.at(0).send(client, &[byte], None).unwrap();
        let (_, segment) = pair.at(0).take_segments(now_ns).next().unwrap();
        let mut stack = pair.at(1);
        stack.receive(Hosts::node_address(0), segment);
        stack.advance(now_ns);
        if !stack.is_ready(server, true) {
            let alarm_ns = stack.next_alarm_ns().unwrap();
            assert!(alarm_ns - now_ns <= 200_000 && stack.advance(alarm_ns) && stack.is_ready(server, true));
            (now_ns, delays) = (alarm_ns, delays + 1);
        }
        assert_eq!(stack.read(server, &mut [0; 10]).unwrap().0, 1);
    }
    assert!((3..30).contains(&delays), "{delays}");
}
