//! Tests of servers that restart on an older copy of their disks, or on empty ones.

use super::simulation::Simulation;
use super::{FAST, SLOW, assert_works_everywhere, bootstrapped};
use crate::{KEPT_ENTRIES, Slot};

fn propose_all(cluster: &mut Simulation, slot: Slot, commands: std::ops::Range<u64>) {
    for command in commands {
        cluster.propose(slot, command);
        cluster.advance(10);
    }
    cluster.advance(2000);
}

#[test]
fn a_restored_follower_catches_up_under_the_same_leader() {
    for commands in [0, 20, 3 * KEPT_ENTRIES] {
        let mut cluster = bootstrapped(3, FAST);
        let follower = (cluster.leader().expect("a leader") + 1) % 3;
        let (backup, terms) = (cluster.disks[follower].clone(), cluster.terms_led());
        propose_all(&mut cluster, follower, 0..commands);
        cluster.disks[follower] = backup;
        cluster.kill(follower);
        cluster.advance(1000);
        assert_works_everywhere(&mut cluster);
        assert_eq!(cluster.terms_led(), terms);
        cluster.check_outcomes();
    }
}

#[test]
fn a_restored_server_does_not_answer_new_commands_with_old_results() {
    for seed in 0..24 {
        let mut cluster = Simulation::new(3, [FAST, SLOW][seed as usize % 2], seed);
        cluster.advance(5000);
        let slot = seed as usize % 3;
        let backup = cluster.disks[slot].clone();
        for restart in 0..=seed / 12 {
            cluster.kill(slot);
            cluster.advance(4000);
            propose_all(&mut cluster, slot, 20 * restart..20 * restart + 20);
        }
        cluster.disks[slot] = backup;
        cluster.kill(slot);
        propose_all(&mut cluster, slot, 100..400);
        assert_works_everywhere(&mut cluster);
        cluster.check_outcomes();
    }
}

#[test]
fn empty_servers_found_no_cluster_beside_an_intact_one() {
    for (slots, intact) in [(3, 0), (3, 1), (3, 2), (5, 0), (5, 4)] {
        let mut cluster = bootstrapped(slots, FAST);
        propose_all(&mut cluster, 0, 0..5);
        let (disks, terms) = (cluster.disks.clone(), cluster.terms_led());
        let kill_all = |cluster: &mut Simulation| (0..slots).for_each(|slot| cluster.kill(slot));
        (0..slots).filter(|slot| *slot != intact).for_each(|slot| cluster.wipe(slot));
        cluster.kill(intact);
        cluster.advance(5000);

        // They remember the log after a restart.
        cluster.partition(&[intact]);
        kill_all(&mut cluster);
        cluster.advance(5000);
        assert_eq!((cluster.leader(), cluster.terms_led()), (None, terms));

        cluster.cut.clear();
        cluster.disks = disks;
        kill_all(&mut cluster);
        cluster.advance(5000);
        assert_works_everywhere(&mut cluster);
        cluster.check_outcomes();
    }
}
