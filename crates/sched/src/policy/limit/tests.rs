use multibeam_model::{AttemptId, GroupId, TargetId};

use super::*;

fn s(seconds: u64) -> Moment {
    Moment::default() + Duration::from_secs(seconds)
}

fn group(since: Moment, timed_out: bool) -> RunningAttempt {
    let attempt = AttemptId { target: TargetId(0), group: GroupId(0), number: 1 };
    let expected = Duration::from_secs(10);
    RunningAttempt { attempt, since, last_report: since, expected, limit: None, timed_out }
}

/// The limit after groups that took this many seconds, one after the other.
fn after(limit: &mut AdaptiveLimit, from: u64, takes: &[u64]) -> u32 {
    for secs in takes {
        let _ = limit.adapt_to_group(s(from + secs), &group(s(from), false), 4);
    }
    limit.current(Bounds::fixed(4))
}

#[test]
fn late_groups_lower_the_limit_down_to_one_process_and_timely_ones_raise_it() {
    let mut limit = AdaptiveLimit::default();
    assert_eq!(after(&mut limit, 0, &[30; 7]), 4, "too few to tell");
    assert_eq!(after(&mut limit, 0, &[30]), 3);
    assert_eq!(after(&mut limit, 0, &[30; 9]), 3, "they began before the change");
    assert_eq!(after(&mut limit, 100, &[30; 6]), 2);
    assert_eq!(after(&mut limit, 200, &[30; 4]), 1);
    assert_eq!(after(&mut limit, 300, &[90; 20]), 1, "one always goes on");
    assert_eq!(after(&mut limit, 500, &[15; 4]), 1, "neither late nor on time");
    for (from, expected) in [(600, 2), (700, 3), (800, 4)] {
        assert_eq!(after(&mut limit, from, &[10; 6]), expected);
    }
}

#[test]
fn groups_that_time_out_lower_the_limit_however_fast_they_are() {
    let mut limit = AdaptiveLimit::default();
    let said: Vec<String> =
        (0..8).filter_map(|n| limit.adapt_to_group(s(5), &group(s(0), n % 4 == 0), 4)).collect();
    assert_eq!(said, ["2 of its last 8 groups timed out: 3 of 4 processes get specs"]);
}

#[test]
fn the_initial_limit_follows_the_free_capacity() {
    let of = |millicores, gib: u64, pods| {
        let room = Capacity { nodes: 2, millicores, memory: gib << 30, pods };
        let Bounds { first, most, specs } = Bounds::of(Some(room));
        (first, most, specs)
    };
    assert_eq!(of(8000, 16, 220), (12, 32, 110));
    assert_eq!(of(1500, 16, 220), (4, 16, 110), "few processors");
    assert_eq!(of(8000, 1, 220), (4, 4, 110), "little memory");
    assert_eq!(of(8000, 16, 24), (6, 6, 12), "few pods");
    assert_eq!(of(0, 0, 0), (2, 2, 2), "something always runs");
    assert_eq!(of(u32::MAX, 1 << 20, u32::MAX).0, MAX_PROCESSES);
}

#[test]
fn a_host_is_limited_only_by_its_cpus_and_memory() {
    let of = |millicores, gib: u64| {
        let Bounds { first, most, .. } =
            Bounds::for_host(Some(Capacity { nodes: 2, millicores, memory: gib << 30, pods: 220 }));
        (first, most)
    };
    assert_eq!([of(8000, 16), of(96_000, 384), of(96_000, 16)], [(12, 32), (144, 384), (64, 64)]);
}

#[test]
fn specs_of_unknown_load_start_at_upstream_concurrency_if_capacity_allows() {
    let at_once = |millicores, pods, limits: [u32; 3]| {
        let room = Capacity { nodes: 2, millicores, memory: 64 << 30, pods };
        let weight = |limit| weight_for_unknown_load(limit, Bounds::of(Some(room)), Some(room));
        limits.map(|limit| (f64::from(limit) / weight(limit)).round() as u32)
    };
    assert_eq!(at_once(2000, 220, [4, 5, 2]), [16, 17, 8], "few processors");
    assert_eq!(at_once(4000, 220, [6, 7, 2]), [25, 26, 8]);
    assert_eq!(at_once(8000, 220, [12, 6, 2]), [25, 12, 4]);
    assert_eq!(at_once(2000, 34, [4, 8, 2]), [8, 8, 4], "small nodes");
    assert_eq!(at_once(32_000, 880, [48, 36, 4]), [48, 36, 4], "a large cluster");
}

#[test]
fn overload_lowers_the_limit_step_by_step_and_it_recovers() {
    let (mut limit, bounds) = (AdaptiveLimit::default(), Bounds::of(Load::ASSUMED.room));
    let mut said = Vec::new();
    let mut read = |at: u64, pod_wait: u64, used: u32| {
        let load = Load { pod_wait: Duration::from_secs(pod_wait), ..Load::default() };
        let state = LoadLevel::from_loads([load].iter(), 1.0);
        said.extend(limit.adapt_to_load(s(at), &state, used, bounds).map(|_| at));
        limit.current(bounds)
    };
    assert_eq!(read(0, 0, 5), 12, "it is not reached");
    assert_eq!(read(5, 0, 12), 13);
    assert_eq!(read(6, 6, 12), 9, "at once after a rise");
    assert_eq!(read(11, 6, 9), 9, "the cut has not shown yet");
    assert_eq!([16, 26, 36].map(|at| read(at, 6, 9)), [6, 4, 4]);
    assert_eq!([46, 56, 66].map(|at| read(at, 30, 9)), [3, 2, 2], "severe");
    assert_eq!(read(76, 4, 9), 2, "busy");
    assert_eq!((8..18).map(|at| read(at * 10, 1, 12)).last(), Some(12));
    assert_eq!([read(180, 30, 3), read(190, 30, 3)], [2, 2], "a short burst gives no warning");
    assert_eq!(said, [46, 56, 66]);
}

#[test]
fn a_timeout_is_recognised_by_state_or_message() {
    assert!(is_timeout(SpecState::TimedOut, ""));
    assert!(is_timeout(SpecState::Failed, "Timed out after 300.001s."));
    assert!(is_timeout(SpecState::Failed, "client rate limiter: context deadline exceeded"));
    assert!(!is_timeout(SpecState::Failed, "expected timeoutSeconds to equal 2"));
    assert!(!is_timeout(SpecState::Passed, "timed out"));
}
