use multibeam_model::{AttemptId, GroupId, TargetId};

use super::*;

fn at_second(seconds: u64) -> Moment {
    Moment::default() + Duration::from_secs(seconds)
}

fn group(since: Moment, timed_out: bool) -> RunningAttempt {
    let attempt = AttemptId { target: TargetId(0), group: GroupId(0), number: 1 };
    let expected = Duration::from_secs(10);
    RunningAttempt {
        attempt,
        started_at: since,
        last_report: since,
        expected,
        limit: None,
        timed_out,
        has_failed: false,
    }
}

/// Finishes one group per entry of `durations` (in seconds), and returns the resulting limit.
fn limit_after(limit: &mut AdaptiveLimit, from: u64, durations: &[u64]) -> u32 {
    for secs in durations {
        let _ = limit.adapt_to_finished_group(
            at_second(from + secs),
            &group(at_second(from), false),
            4,
        );
    }
    limit.current(ConcurrencyBounds::fixed(4))
}

#[test]
fn late_groups_lower_the_limit_down_to_one_process_and_timely_ones_raise_it() {
    let mut limit = AdaptiveLimit::default();
    assert_eq!(limit_after(&mut limit, 0, &[30; 7]), 4, "too few to tell");
    assert_eq!(limit_after(&mut limit, 0, &[30]), 3);
    assert_eq!(limit_after(&mut limit, 0, &[30; 9]), 3, "they began before the change");
    assert_eq!(limit_after(&mut limit, 100, &[30; 6]), 2);
    assert_eq!(limit_after(&mut limit, 200, &[30; 4]), 1);
    assert_eq!(limit_after(&mut limit, 300, &[90; 20]), 1, "one always goes on");
    assert_eq!(limit_after(&mut limit, 500, &[15; 4]), 1, "neither late nor on time");
    for (from, expected) in [(600, 2), (700, 3), (800, 4)] {
        assert_eq!(limit_after(&mut limit, from, &[10; 6]), expected);
    }
}

#[test]
fn groups_that_time_out_lower_the_limit_however_fast_they_are() {
    let mut limit = AdaptiveLimit::default();
    let warnings: Vec<String> = (0..8)
        .filter_map(|n| {
            limit.adapt_to_finished_group(at_second(5), &group(at_second(0), n % 4 == 0), 4)
        })
        .collect();
    assert_eq!(warnings, ["2 of its last 8 groups timed out: 3 of 4 processes get specs"]);
}

#[test]
fn the_initial_limit_follows_the_free_capacity() {
    let bounds_for = |millicores, gib: u64, pods| {
        let capacity = Capacity { nodes: 2, millicores, memory: gib << 30, pods };
        let ConcurrencyBounds { first, most, specs } =
            ConcurrencyBounds::for_cluster(Some(capacity));
        (first, most, specs)
    };
    assert_eq!(bounds_for(8000, 16, 220), (12, 32, 110));
    assert_eq!(bounds_for(1500, 16, 220), (4, 16, 110), "few processors");
    assert_eq!(bounds_for(8000, 1, 220), (4, 4, 110), "little memory");
    assert_eq!(bounds_for(8000, 16, 24), (6, 6, 12), "few pods");
    assert_eq!(bounds_for(0, 0, 0), (2, 2, 2), "something always runs");
    assert_eq!(bounds_for(u32::MAX, 1 << 20, u32::MAX).0, MAX_PROCESSES);
}

#[test]
fn a_host_is_limited_only_by_its_cpus_and_memory() {
    let bounds_for = |millicores, gib: u64| {
        let ConcurrencyBounds { first, most, .. } = ConcurrencyBounds::for_host(Some(Capacity {
            nodes: 2,
            millicores,
            memory: gib << 30,
            pods: 220,
        }));
        (first, most)
    };
    assert_eq!(
        [bounds_for(8000, 16), bounds_for(96_000, 384), bounds_for(96_000, 16)],
        [(12, 32), (144, 384), (64, 64)]
    );
}

#[test]
fn specs_of_unknown_load_start_at_upstream_concurrency_if_capacity_allows() {
    let at_once = |millicores, pods, limits: [u32; 3]| {
        let capacity = Capacity { nodes: 2, millicores, memory: 64 << 30, pods };
        let weight = |limit| {
            weight_for_unknown_load(
                limit,
                ConcurrencyBounds::for_cluster(Some(capacity)),
                Some(capacity),
            )
        };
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
    let (mut limit, bounds) =
        (AdaptiveLimit::default(), ConcurrencyBounds::for_cluster(Load::ASSUMED.room));
    let mut warning_times = Vec::new();
    let mut limit_after_sample = |at: u64, pod_wait: u64, used: u32| {
        let load = Load { pod_wait: Duration::from_secs(pod_wait), ..Load::default() };
        let state = LoadLevel::from_loads([load].iter(), 1.0);
        warning_times.extend(limit.adapt_to_load(at_second(at), &state, used, bounds).map(|_| at));
        limit.current(bounds)
    };
    assert_eq!(limit_after_sample(0, 0, 5), 12, "it is not reached");
    assert_eq!(limit_after_sample(5, 0, 12), 13);
    assert_eq!(limit_after_sample(6, 6, 12), 9, "at once after a rise");
    assert_eq!(limit_after_sample(11, 6, 9), 9, "the cut has not shown yet");
    assert_eq!([16, 26, 36].map(|at| limit_after_sample(at, 6, 9)), [6, 4, 4]);
    assert_eq!([46, 56, 66].map(|at| limit_after_sample(at, 30, 9)), [3, 2, 2], "severe");
    assert_eq!(limit_after_sample(76, 4, 9), 2, "busy");
    assert_eq!((8..18).map(|at| limit_after_sample(at * 10, 1, 12)).last(), Some(12));
    assert_eq!(
        [limit_after_sample(180, 30, 3), limit_after_sample(190, 30, 3)],
        [2, 2],
        "a short burst gives no warning"
    );
    assert_eq!(warning_times, [46, 56, 66]);
}

#[test]
fn a_timeout_is_recognised_by_state_or_message() {
    assert!(is_timeout(SpecState::TimedOut, ""));
    assert!(is_timeout(SpecState::Failed, "Timed out after 300.001s."));
    assert!(is_timeout(SpecState::Failed, "client rate limiter: context deadline exceeded"));
    assert!(!is_timeout(SpecState::Failed, "expected timeoutSeconds to equal 2"));
    assert!(!is_timeout(SpecState::Passed, "timed out"));
}
