//! Estimates the remaining time of targets.
//!
//! The coordinator sends updated forecasts (`outlook`) during a run. Between two forecasts, the time is counted down.
//! Before the first forecast, the initial plan is used. If most spec durations are guesses, any spec may turn out to be
//! slow, so only a lower bound is shown, based on the finished specs.

use std::time::Duration;

use multibeam_html::short_duration;
use multibeam_model::event::Phase;
use multibeam_model::status::{RunStatus, SessionStatus, TargetStatus};
use multibeam_model::time::Timestamp;

use crate::time::elapsed_between;

/// The low and high factors that turn the uncertain part of an estimate into a range.
const RANGE_FACTORS: [f64; 2] = [0.68, 1.3];

/// A parallel spec may finish earlier or later than expected by this fraction of its elapsed time.
const ELAPSED_TIME_ERROR: f64 = 0.25;

/// A range that is narrower than this is shown as a single duration.
const MIN_RANGE: Duration = Duration::from_secs(10);

/// Specs are on time if the ratio of their actual to their expected total duration is in this range.
const ON_TIME_RATIO: std::ops::Range<f64> = 0.9..1.1;

/// The remaining time of `targets`, such as `about 4m10s`, `3m00s to 5m45s`, `up to 50s`, `at least 2m00s`, or
/// `unknown time`. `None` before they start, and after their last spec has finished.
pub fn time_left_text(
    status: &RunStatus,
    targets: std::ops::Range<usize>,
    now: Timestamp,
) -> Option<String> {
    let [mut low, mut estimate, mut high] = [Duration::ZERO; 3];
    let is_unfinished = |index: &usize| {
        status.targets.get(*index).is_none_or(|target_remaining| !is_finished(target_remaining))
    };
    let unfinished: Vec<usize> = targets.filter(is_unfinished).collect();
    let mut has_guess = false;
    for target in Some(unfinished).filter(|unfinished| !unfinished.is_empty())? {
        if has_guessed_durations(status.targets.get(target)?) {
            has_guess = true;
            low = low.max(lower_bound(status, target, now).unwrap_or_default());
            continue;
        }
        let target_remaining = remaining(status, target, now)?;
        let uncertain = uncertain_part(status, target, target_remaining);
        let [shortest, longest] =
            RANGE_FACTORS.map(|factor| target_remaining - uncertain + uncertain.mul_f64(factor));
        let slack = longest_running(status, target, now).mul_f64(ELAPSED_TIME_ERROR);
        low = low.max(shortest.saturating_sub(slack));
        estimate = estimate.max(target_remaining);
        high = high.max(longest + slack);
    }
    Some(if has_guess && low < MIN_RANGE {
        "unknown time".to_owned()
    } else if has_guess {
        format!("at least {}", short_duration(low))
    } else if high - low < MIN_RANGE {
        format!("about {}", short_duration(estimate))
    } else if low < Duration::from_secs(1) {
        format!("up to {}", short_duration(high))
    } else {
        format!("{} to {}", short_duration(low), short_duration(high))
    })
}

/// The elapsed time of a target's oldest running parallel spec. The estimate's range is widened in proportion to this
/// time, because cluster load stretches a spec's whole duration, not just the part that remains.
fn longest_running(status: &RunStatus, index: usize, now: Timestamp) -> Duration {
    let parallel = sessions(status, index).filter(|session| session.phase != Phase::Serial);
    let running = parallel.flat_map(|session| &session.running);
    running.map(|spec| elapsed_between(spec.since, now)).max().unwrap_or_default()
}

/// The target's sessions. A session is one Ginkgo run on one cluster.
fn sessions(status: &RunStatus, target: usize) -> impl Iterator<Item = &SessionStatus> {
    status.sessions.values().filter(move |session| session.target.0 as usize == target)
}

/// Whether no spec of a target is left.
fn is_finished(target: &TargetStatus) -> bool {
    target.verdict.is_some() || target.prepared && target.done >= target.selected
}

/// Whether most durations of a target are guesses.
fn has_guessed_durations(target: &TargetStatus) -> bool {
    target.prepared && target.planned.map_or(target.expected.is_zero(), |plan| plan.is_guess())
}

/// A lower bound for the remaining time: the low end of the latest forecast. `None` if too few specs have finished to
/// base a forecast on, or if all remaining specs are already running.
fn lower_bound(status: &RunStatus, index: usize, now: Timestamp) -> Option<Duration> {
    let target = &status.targets[index];
    let running: usize = sessions(status, index).map(|session| session.running.len()).sum();
    let has_waiting = running + (target.done as usize) < target.selected as usize;
    let outlook = target.outlook?;
    if !has_waiting || !target.has_enough_samples() {
        return None;
    }
    Some(outlook.left.mul_f64(RANGE_FACTORS[0]).saturating_sub(elapsed_between(outlook.at, now)))
}

/// The part of `time_left` that depends on cluster load. Normally, this is the time that the parallel specs still need.
/// There are two exceptions.
///
/// If half of all specs have finished, and took about as long as expected, the forecast is trusted and the result is
/// zero.
///
/// If one cluster runs serial specs while another runs parallel ones, all of `time_left` is uncertain: either cluster
/// may finish last, and the two may share a host.
fn uncertain_part(status: &RunStatus, index: usize, time_left: Duration) -> Duration {
    let has_phase = |phase: Phase| sessions(status, index).any(|session| session.phase == phase);
    if has_phase(Phase::Serial) && has_phase(Phase::Parallel) {
        return time_left;
    }
    let target = &status.targets[index];
    let is_on_time = ON_TIME_RATIO.contains(&target.ran.div_duration_f64(target.ran_expected));
    if target.left.parallel.is_zero() || is_on_time && target.done >= target.selected / 2 {
        return Duration::ZERO;
    }
    time_left.saturating_sub(target.left.serial.div_f64(target.clusters.len().max(1) as f64))
}

/// The remaining time of a target, or `None` if it is unknown.
pub fn remaining(status: &RunStatus, target: usize, now: Timestamp) -> Option<Duration> {
    let target = status.targets.get(target)?;
    if is_finished(target) {
        return Some(Duration::ZERO);
    }
    if has_guessed_durations(target) {
        return None;
    }
    if let Some(outlook) = target.outlook {
        return Some(outlook.left.saturating_sub(elapsed_between(outlook.at, now)));
    }
    let planned = target.planned.map_or(target.expected, |planned| planned.expected);
    // There is no estimate once the planned time has passed.
    let left = planned.saturating_sub(elapsed_between(target.prepared_at, now));
    Some(left).filter(|left| target.prepared && !left.is_zero())
}

/// The remaining time of the run, which is that of its slowest target.
#[cfg(test)]
pub(crate) fn remaining_run_time(status: &RunStatus, now: Timestamp) -> Option<Duration> {
    let targets = 0..status.targets.len();
    let per_target = targets.map(|target| remaining(status, target, now));
    per_target.collect::<Option<Vec<_>>>()?.into_iter().max()
}

#[cfg(test)]
mod tests {
    use multibeam_model::event::EventKind;
    use multibeam_model::ids::TargetId;
    use multibeam_model::outcome::Verdict;
    use multibeam_model::plan::InitialForecast;

    use super::super::fixture::{ScriptedRun, at};
    use super::*;

    const TARGET: TargetId = TargetId(0);

    fn remaining_secs(run: &ScriptedRun, now: f64) -> Option<u64> {
        remaining(&run.status(), 0, at(now)).map(|left| left.as_secs())
    }

    fn prepared_run() -> ScriptedRun {
        let mut run = ScriptedRun::new(&[("a", &["x"])]);
        run.joined(0, 4).prepared(0, 100, 20, 500);
        run
    }

    #[test]
    fn nothing_is_known_before_the_preparation() {
        let run = ScriptedRun::new(&[("a", &["x"])]);
        assert_eq!(remaining_secs(&run, 10.0), None);
        assert_eq!(remaining_run_time(&run.status(), at(10.0)), None);
    }

    #[test]
    fn the_initial_plan_is_used_until_it_is_overdue() {
        let mut run = prepared_run();
        assert_eq!(remaining_secs(&run, 100.0), Some(400));
        let expected = Duration::from_secs(600);
        let planned = InitialForecast { expected, low: expected, high: expected };
        run.push_event(EventKind::TargetPlanned { idle_waits: None, target: TARGET, planned });
        assert_eq!(remaining_secs(&run, 100.0), Some(500));
        assert_eq!(remaining_secs(&run, 601.0), None);
    }

    #[test]
    fn the_latest_forecast_is_counted_down() {
        let mut run = prepared_run();
        run.at(100.0).outlook(0, 900);
        assert_eq!(remaining_secs(&run, 110.0), Some(890));
        run.at(120.0).outlook(0, 300);
        assert_eq!(remaining_secs(&run, 120.0), Some(300));
        assert_eq!(remaining_secs(&run, 500.0), Some(0), "it may end at any moment");
    }

    #[test]
    fn the_time_of_parallel_specs_is_a_range_until_they_prove_to_be_on_time() {
        let mut status = prepared_run().at(100.0).outlook(0, 700).status();
        let shown = |status: &RunStatus| time_left_text(status, 0..1, at(100.0)).unwrap();
        status.targets[0].left.serial = Duration::from_secs(600);
        assert_eq!(shown(&status), "about 11m40s");
        let target = &mut status.targets[0];
        (target.done, target.left.parallel) = (50, Duration::from_secs(300));
        (target.ran, target.ran_expected) = (Duration::from_secs(90), Duration::from_secs(60));
        assert_eq!(shown(&status), "11m08s to 12m10s");
        status.targets[0].ran = Duration::from_secs(62);
        assert_eq!(shown(&status), "about 11m40s");
    }

    #[test]
    fn a_parallel_spec_that_has_run_for_long_widens_the_range() {
        let shown = |phase, left| {
            let mut run = prepared_run();
            run.session(1, 0, 0, 4).phase(1, phase).start(1, 1, "long");
            run.at(150.0).start(1, 2, "short").at(160.0).outlook(0, left);
            let mut status = run.status();
            status.targets[0].left.parallel = Duration::ZERO;
            time_left_text(&status, 0..1, at(160.0)).unwrap()
        };
        assert_eq!(shown(Phase::Parallel, 100), "1m00s to 2m20s");
        assert_eq!(shown(Phase::Draining, 15), "up to 55s");
        assert_eq!(shown(Phase::Serial, 100), "about 1m40s");
    }

    #[test]
    fn all_is_uncertain_while_serial_specs_run_beside_parallel_ones() {
        let mut run = ScriptedRun::new(&[("a", &["x", "y"])]);
        run.prepared(0, 100, 20, 500).session(1, 0, 0, 4).phase(1, Phase::Parallel);
        run.session(2, 0, 1, 1).phase(2, Phase::Serial).at(100.0).outlook(0, 100);
        let mut status = run.status();
        status.targets[0].left.serial = Duration::from_secs(200);
        assert_eq!(time_left_text(&status, 0..1, at(100.0)).unwrap(), "1m08s to 2m10s");
    }

    #[test]
    fn guessed_durations_give_only_a_lower_bound_and_only_while_specs_wait() {
        let mut run = prepared_run();
        let planned =
            InitialForecast { expected: Duration::from_secs(600), ..InitialForecast::default() };
        run.push_event(EventKind::TargetPlanned {
            idle_waits: None,
            target: TARGET,
            planned: planned.with_guess_flag(true),
        });
        let mut status = run.at(100.0).outlook(0, 100).status();
        assert_eq!(remaining(&status, 0, at(100.0)), None);
        let mut after = |done| {
            status.targets[0].done = done;
            time_left_text(&status, 0..1, at(100.0))
        };
        assert_eq!(after(19).as_deref(), Some("unknown time"));
        assert_eq!(after(20).as_deref(), Some("at least 1m08s"));
        assert_eq!(after(100), None);
    }

    #[test]
    fn nothing_is_left_after_the_last_spec() {
        let mut status = prepared_run().at(100.0).outlook(0, 242).status();
        status.targets[0].done = 100;
        assert_eq!(time_left_text(&status, 0..1, at(100.0)), None);
        assert_eq!(remaining(&status, 0, at(100.0)), Some(Duration::ZERO));
    }

    #[test]
    fn a_finished_target_has_no_time_left_and_the_slowest_target_decides() {
        let mut run = ScriptedRun::new(&[("a", &["x"]), ("b", &["y"])]);
        run.prepared(0, 100, 0, 600).prepared(1, 100, 0, 900);
        assert_eq!(remaining_run_time(&run.status(), at(0.0)).unwrap().as_secs(), 900);
        let verdict = Verdict::Passed;
        run.push_event(EventKind::TargetEnded { target: TargetId(1), verdict, cause: None });
        assert_eq!(remaining(&run.status(), 1, at(5.0)), Some(Duration::ZERO));
        assert_eq!(remaining_run_time(&run.status(), at(0.0)).unwrap().as_secs(), 600);
    }
}
