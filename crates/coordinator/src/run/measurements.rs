//! Collects a run's spec durations for the timing history. Only completed attempts contribute.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_ginkgo::catalog::{Catalog, SpecIndex};
use multibeam_model::measurement::{Measurement, SpecTiming};
use multibeam_model::run::TargetSpec;
use multibeam_model::{AttemptId, RunId, TargetId, Timestamp, idle_waits};

/// The spec durations measured in a run.
#[derive(Debug, Default)]
pub(super) struct SpecDurationCollector {
    /// The durations of attempts that may still be lost.
    in_progress: BTreeMap<AttemptId, Vec<(SpecIndex, Duration)>>,
    completed: BTreeMap<TargetId, Vec<(SpecIndex, Duration)>>,
}

impl SpecDurationCollector {
    /// Adds a spec that has ended.
    pub(super) fn add(&mut self, attempt: AttemptId, spec: SpecIndex, duration: Duration) {
        self.in_progress.entry(attempt).or_default().push((spec, duration));
    }

    /// Keeps the durations of a completed attempt.
    pub(super) fn on_attempt_completed(&mut self, attempt: AttemptId) {
        let durations = self.in_progress.remove(&attempt).unwrap_or_default();
        self.completed.entry(attempt.target).or_default().extend(durations);
    }

    /// Discards the durations of a lost attempt.
    pub(super) fn on_attempt_lost(&mut self, attempt: AttemptId) {
        self.in_progress.remove(&attempt);
    }

    /// Removes and returns the durations of a target that has ended. If the run shortened idle waits (periods in which
    /// a spec only waits for a timeout), the affected specs are left out.
    pub(super) fn take_for_target(
        &mut self,
        run: &RunId,
        id: TargetId,
        target: &TargetSpec,
        catalog: &Catalog,
        at: Timestamp,
    ) -> Measurement {
        self.in_progress.retain(|attempt, _| attempt.target != id);
        let completed = self.completed.remove(&id).unwrap_or_default();
        // The history identifies specs by their text, so specs with the same text are recorded once, with their mean
        // duration.
        let mut by_text: BTreeMap<String, (Duration, u32)> = BTreeMap::new();
        for (spec, duration) in completed {
            let (sum, count) = by_text.entry(catalog.full_text(spec)).or_default();
            *sum += duration;
            *count += 1;
        }
        if target.suite.worker.skips_idle_waits {
            by_text.retain(|spec, _| !idle_waits::has_idle_wait(spec));
        }
        let duration = |(spec, (sum, count)): (String, (Duration, u32))| {
            let millis = u32::try_from((sum / count).as_millis()).unwrap_or(u32::MAX);
            SpecTiming { spec, millis }
        };
        let mut durations: Vec<SpecTiming> = by_text.into_iter().map(duration).collect();
        // Longest first: these are the most useful if the history cannot hold all.
        durations.sort_by_key(|duration| std::cmp::Reverse(duration.millis));
        let source = format!("{run}/{}", target.name);
        Measurement { source, at, labels: target.labels.clone(), durations }
    }
}
