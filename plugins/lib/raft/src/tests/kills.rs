//! Tests of crash recovery, with any number of servers killed at once.

use super::simulation::Simulation;
use super::{BAD, FAST, Faults, SLOW, assert_works_everywhere, bootstrapped, run_with_faults};
use crate::KEPT_ENTRIES;

#[test]
fn raft_is_safe_whoever_is_killed_and_whenever() {
    let faults = Faults { cuts: true, pauses: true, wipes: false, kills: true };
    for seed in 0..60 {
        let network = [FAST, SLOW, BAD][seed as usize / 3 % 3];
        run_with_faults([3, 5, 7][seed as usize % 3], network, faults, seed);
    }
}

#[test]
fn raft_is_safe_when_some_are_killed_and_a_minority_forgets_everything() {
    let faults = Faults { cuts: true, pauses: true, wipes: true, kills: true };
    for seed in 0..60 {
        let network = [FAST, SLOW, BAD][seed as usize / 3 % 3];
        run_with_faults([3, 5, 7][seed as usize % 3], network, faults, seed);
    }
}

fn kill_all(cluster: &mut Simulation) {
    (0..cluster.servers.len()).for_each(|slot| cluster.kill(slot));
}

#[test]
fn a_cluster_that_is_killed_as_a_whole_comes_back_with_all_that_was_acknowledged() {
    for commands in [1, 10, KEPT_ENTRIES * 5 / 2] {
        let mut cluster = bootstrapped(3, FAST);
        for command in 0..commands {
            cluster.propose(command as usize % 3, command);
            cluster.advance(10);
        }
        assert_eq!(cluster.acknowledged.len() as u64, commands);
        kill_all(&mut cluster);
        cluster.advance(3000);
        cluster.check_outcomes();
        assert!(cluster.servers.iter().all(|server| server.machine().0.len() as u64 == commands));
        assert_works_everywhere(&mut cluster);
    }
}

#[test]
fn a_cluster_bootstraps_despite_repeated_crashes() {
    for seed in 0..50 {
        let mut cluster = Simulation::new(3, SLOW, seed);
        for _ in 0..5 {
            let pause = cluster.below(500) as u64;
            cluster.advance(pause + 10);
            kill_all(&mut cluster);
        }
        cluster.advance(5000);
        assert_works_everywhere(&mut cluster);
    }
}

#[test]
fn a_corrupt_disk_recovers_from_the_other_servers() {
    let mut cluster = bootstrapped(3, FAST);
    for slot in 0..3 {
        cluster.propose(slot, slot as u64);
        cluster.advance(2000);
        cluster.corrupt(slot);
        cluster.advance(5000);
    }
    assert_works_everywhere(&mut cluster);
    cluster.check_outcomes();
}

#[test]
fn a_cluster_with_corrupt_disks_does_not_bootstrap_again() {
    let mut cluster = bootstrapped(3, FAST);
    cluster.propose(0, 7);
    cluster.advance(1000);
    (0..3).for_each(|slot| cluster.corrupt(slot));
    cluster.propose(1, 8);
    cluster.advance(20_000);
    assert!(cluster.leader().is_none() && cluster.refused.contains(&8));
}
