//! Three aggregators, two coordinators, and four workers of two clusters, each on a separate host. Links are
//! cut in one or both directions, lose packets, or flap during a run. The results must be the same as without
//! faults.
//!
//! Cut links drop packets silently, so connections do not break, and services only notice the silence. These
//! tests need root and network namespaces. Without them, they are skipped with a message, or fail if
//! `MULTIBEAM_NETWORK_TESTS=required` is set.

use std::time::Duration;

use nix::sys::signal::Signal;

use crate::support::netns::{
    AGGREGATORS, BECAME_ACTIVE, COORDINATORS, Fault, ON_STANDBY, Suite, System, WORKERS,
};

/// A lease that is longer than any fault here, so that no worker is given up.
const LONG_LEASE: &str = "2m";

/// A lease after which a worker is given up soon.
const SHORT_LEASE: &str = "20s";

fn aggregators_except(excluded: &str) -> Vec<&'static str> {
    AGGREGATORS.into_iter().filter(|host| *host != excluded).collect()
}

#[test]
fn the_leader_and_a_worker_are_killed() {
    let Some(mut system) = System::start() else { return };
    let run = system.submit(Suite::Shaped, SHORT_LEASE);
    let leader = system.leader(&AGGREGATORS);
    system.kill(leader);
    system.wait_for_specs();
    system.crash("a1");
    system.set_faults(&[]);
    system.start_on(leader);
    system.start_on("a1");
    system.finish(&run);
}

#[test]
fn the_leader_is_cut_off() {
    let Some(system) = System::start() else { return };
    let run = system.submit(Suite::Shaped, LONG_LEASE);
    let leader = system.leader(&AGGREGATORS);
    system.set_faults(&[Fault::Isolated(leader)]);
    let _ = system.leader(&aggregators_except(leader));
    // All clients now use another leader, although their connections to this one were never closed.
    system.wait_for_specs();
    system.set_faults(&[]);
    system.wait_for_all_aggregators();
    system.finish(&run);
}

#[test]
fn the_leader_sends_but_receives_nothing() {
    let Some(system) = System::start() else { return };
    let run = system.submit(Suite::Shaped, LONG_LEASE);
    let leader = system.leader(&AGGREGATORS);
    system.set_faults(&[Fault::InboundBlocked(leader)]);
    let _ = system.leader(&aggregators_except(leader));
    system.wait_for_specs();
    system.set_faults(&[]);
    system.wait_for_all_aggregators();
    system.finish(&run);
}

#[test]
fn a_follower_comes_and_goes_and_a_worker_loses_packets() {
    let Some(system) = System::start() else { return };
    let run = system.submit(Suite::Shaped, LONG_LEASE);
    let follower = aggregators_except(system.leader(&AGGREGATORS))[0];
    let lossy = Fault::Lossy("a1", &AGGREGATORS, 20);
    // These sleeps set the interval at which the link flaps.
    for round in 0..8 {
        system.set_faults(&[lossy, Fault::Isolated(follower)]);
        std::thread::sleep(Duration::from_secs(1));
        system.set_faults(&[lossy]);
        std::thread::sleep(Duration::from_secs(1));
        if round == 1 {
            system.wait_for_specs();
        }
    }
    system.set_faults(&[]);
    system.wait_for_all_aggregators();
    system.finish(&run);
}

#[test]
fn the_active_coordinator_is_suspended_and_comes_back() {
    let Some(system) = System::start() else { return };
    let run = system.submit(Suite::Zoo, LONG_LEASE);
    let [first, second] = COORDINATORS;
    system.signal(first, Signal::SIGSTOP);
    system.wait_for_log(second, BECAME_ACTIVE);
    system.signal(first, Signal::SIGCONT);
    system.wait_for_log(first, ON_STANDBY);
    system.finish(&run);
}

#[test]
fn the_active_coordinator_is_cut_off_from_the_workers() {
    let Some(system) = System::start() else { return };
    let run = system.submit(Suite::Zoo, LONG_LEASE);
    let before = system.reconnect_counts();
    // It stays active, because it still reaches the ledger.
    system.set_faults(&[Fault::Partitioned(COORDINATORS[0], &WORKERS)]);
    system.wait_for_reconnect_attempts(&before);
    system.set_faults(&[]);
    system.finish(&run);
}

#[test]
fn the_active_coordinator_is_cut_off_from_all_hosts() {
    let Some(system) = System::start() else { return };
    let run = system.submit(Suite::Shaped, LONG_LEASE);
    let [first, second] = COORDINATORS;
    system.set_faults(&[Fault::Isolated(first)]);
    system.wait_for_log(second, BECAME_ACTIVE);
    system.wait_for_specs();
    system.set_faults(&[]);
    system.wait_for_log(first, ON_STANDBY);
    system.finish(&run);
}

/// A worker continues with its Serial specs until its lease is over, and their reports reach the ledger. Then
/// another worker of its cluster takes over at once, and does not repeat these specs.
#[test]
fn a_worker_at_its_serial_specs_is_cut_off_from_the_coordinators() {
    let Some(mut system) = System::start() else { return };
    let run = system.submit(Suite::Serial, "10s");
    let host = system.wait_for_serial_specs("a", 2);
    system.set_faults(&[Fault::Partitioned(host, &COORDINATORS)]);
    system.wait_until_given_up(host);
    system.set_faults(&[]);
    system.finish(&run);
}
