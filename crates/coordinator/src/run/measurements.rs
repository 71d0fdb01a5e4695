//! Collects a run's spec durations for the timing history. Only completed (sealed) attempts contribute.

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
    unsealed: BTreeMap<AttemptId, Vec<(SpecIndex, Duration)>>,
    sealed: BTreeMap<TargetId, Vec<(SpecIndex, Duration)>>,
}

// === impl SpecDurationCollector ===

impl SpecDurationCollector {
    /// Adds a spec that has ended.
    pub(super) fn add(&mut self, attempt: AttemptId, spec: SpecIndex, duration: Duration) {
        self.unsealed.entry(attempt).or_default().push((spec, duration));
    }

    /// Keeps the durations of a completed attempt.
    pub(super) fn on_sealed(&mut self, attempt: AttemptId) {
        let durations = self.unsealed.remove(&attempt).unwrap_or_default();
        self.sealed.entry(attempt.target).or_default().extend(durations);
    }

    /// Discards the durations of a lost attempt.
    pub(super) fn on_lost(&mut self, attempt: AttemptId) {
        self.unsealed.remove(&attempt);
    }

    /// Removes and returns the durations of a target that has ended. Specs that were sped up by skipping their idle
    /// waits are left out.
    pub(super) fn take_for_target(
        &mut self,
        run: &RunId,
        id: TargetId,
        target: &TargetSpec,
        catalog: &Catalog,
        at: Timestamp,
    ) -> Measurement {
        self.unsealed.retain(|attempt, _| attempt.target != id);
        let sealed = self.sealed.remove(&id).unwrap_or_default();
        // The history cannot tell specs of the same text apart, so each of them gets their mean.
        let mut by_text: BTreeMap<String, (Duration, u32)> = BTreeMap::new();
        for (spec, duration) in sealed {
            let (sum, count) = by_text.entry(catalog.full_text(spec)).or_default();
            *sum += duration;
            *count += 1;
        }
        if idle_waits::are_skipped(&target.suite) {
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
