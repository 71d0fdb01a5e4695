//! Predicts the end of the parallel specs from the work that is left, and from the rate at which work gets done.
//!
//! On a cluster that is short of CPUs (saturated), specs slow each other down. A forecast from finished specs detects
//! this late, because the first specs to start are long ones that mostly sleep and still finish on time. A saturated
//! cluster does work through its queue at a nearly constant rate, though, and that rate can be extrapolated.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::{Moment, TargetId};
use multibeam_sched::Scheduler;

/// The extra work per spec, in seconds, for creating and deleting its namespace.
const SPEC_OVERHEAD_SECS: f64 = 0.7;

/// The age, in seconds, at which a measurement has half its original weight.
const HALF_LIFE_SECS: f64 = 150.0;

/// How many seconds of measurements a prediction needs.
const MIN_MEASURED_SECS: f64 = 25.0;

/// How long the last specs take after they have started.
const TAIL_TIME: Duration = Duration::from_secs(5);

/// The rates at which the targets of a run get their work done.
#[derive(Clone, Debug, Default)]
pub struct Throughput(BTreeMap<TargetId, Rate>);

/// The rate of one target. Work is measured in seconds of an ordinary spec on an idle cluster.
#[derive(Clone, Copy, Debug, Default)]
struct Rate {
    /// When the last measurement was made.
    at: Moment,
    /// The work that was waiting at the last measurement.
    waiting: f64,
    /// The work that started while the cluster was saturated, and the seconds that this took. Both decay exponentially.
    started_work: f64,
    seconds: f64,
}

impl Throughput {
    /// Measures a target. Call this every few seconds.
    pub fn measure(&mut self, scheduler: &Scheduler, target: TargetId, now: Moment) {
        let work =
            |(time, weight): (Duration, f64)| time.as_secs_f64() * weight + SPEC_OVERHEAD_SECS;
        let waiting = scheduler.backlog(target).map(work).sum();
        self.0.entry(target).or_default().measure(now, waiting, scheduler.is_saturated(target));
    }

    /// Whether the specs of a target have been slowing each other down.
    pub(crate) fn was_saturated(&self, target: TargetId) -> bool {
        self.0.get(&target).is_some_and(|rate| rate.seconds >= MIN_MEASURED_SECS)
    }

    /// How long the waiting specs of a target will take. `None` if none waits, or if the rate is unknown.
    pub(crate) fn time_left(&self, target: TargetId) -> Option<Duration> {
        self.0.get(&target)?.time_left()
    }
}

impl Rate {
    fn measure(&mut self, now: Moment, waiting: f64, is_saturated: bool) {
        if is_saturated && self.waiting > 0.0 {
            let seconds = now.since(self.at).as_secs_f64();
            let decay = (-seconds / HALF_LIFE_SECS).exp2();
            self.started_work = self.started_work * decay + (self.waiting - waiting).max(0.0);
            self.seconds = self.seconds * decay + seconds;
        }
        self.at = now;
        self.waiting = waiting;
    }

    fn time_left(&self) -> Option<Duration> {
        // A cluster that starts less than half a second of work per second is stuck rather than slow, so its rate
        // predicts nothing.
        let is_known = self.seconds >= MIN_MEASURED_SECS && self.started_work >= self.seconds / 2.0;
        (is_known && self.waiting > 0.0).then(|| {
            Duration::from_secs_f64(self.waiting * self.seconds / self.started_work) + TAIL_TIME
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The predicted seconds left of 3,000 units of work, after periods of `(seconds, work per second, is_saturated)`.
    fn left_after(periods: &[(u64, f64, bool)]) -> Option<u64> {
        let mut rate = Rate { waiting: 3000.0, ..Rate::default() };
        for (seconds, speed, is_saturated) in periods {
            for _ in 0..*seconds {
                rate.measure(rate.at + Duration::from_secs(1), rate.waiting - speed, *is_saturated);
            }
        }
        rate.time_left().map(|left| (left - TAIL_TIME).as_secs_f64().round() as u64)
    }

    #[test]
    fn only_the_time_of_a_saturated_cluster_counts() {
        assert_eq!(left_after(&[(100, 5.0, true)]), Some(500));
        assert_eq!(left_after(&[(500, 1.0, false), (100, 5.0, true)]), Some(400));
        assert_eq!(left_after(&[(500, 1.0, false), (10, 5.0, true)]), None);
        assert_eq!(
            left_after(&[(100, 0.0, true)]),
            None,
            "nothing is known of a cluster that is stuck"
        );
    }

    #[test]
    fn the_rate_follows_a_cluster_that_slows_down() {
        let left = left_after(&[(200, 5.0, true), (400, 2.5, true)]).unwrap();
        assert!((350..=400).contains(&left), "{left}");
    }
}
