//! Decides when a worker starts another probe: a set of test pods that check the cluster's network and the other
//! requirements of specs.

use std::sync::Arc;
use std::time::Duration;

use multibeam_evidence::cause::ProbeScope;
use tokio::time::Instant;

/// The minimum time from the start of a probe until failures can trigger another.
const MIN_PROBE_INTERVAL: Duration = Duration::from_secs(120);

/// The reason for starting a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProbeTrigger {
    /// The suite is starting on the cluster, and no spec has run yet.
    AtStart,
    /// The run began without a probe, and has become long enough for one.
    RunBecameLong,
    /// A spec has failed, and the initial probe skipped the requirement checks.
    DeferredChecks,
    /// Several specs have failed in a short time.
    ManyFailures,
    /// A spec has been overdue since `since`, and has a requirement that no probe has checked since the spec started.
    LateSpec {
        since: Instant,
        /// Whether the last check of that requirement was inconclusive.
        is_unresolved: bool,
        /// Whether the requirement checks are needed in addition to the network checks.
        needs_requirement_checks: bool,
    },
    /// The process's specs have finished, and no further spec starts until the probe's pods are deleted.
    AfterSpecs,
    /// A short run has ended with a failure that these checks could explain.
    AfterRun(ProbeScope),
}

/// The probes that a worker has started for a target.
#[derive(Debug, Default)]
pub(in crate::agent) struct ProbeHistory {
    last_start: Option<Instant>,
    /// Whether any probe other than the initial one included the requirement checks.
    has_later_full_probe: bool,
    /// Whether the last probe was stopped, because its process had no more specs.
    was_stopped: bool,
    /// Counts the probes in progress: each holds a clone of this `Arc`.
    in_progress: Arc<()>,
}

impl ProbeHistory {
    pub(super) fn is_empty(&self) -> bool {
        self.last_start.is_none()
    }

    /// Whether no probe has started, or the last one was stopped and has ended.
    pub(super) fn is_empty_or_stopped(&self) -> bool {
        self.is_empty() || self.was_stopped && Arc::strong_count(&self.in_progress) == 1
    }

    /// Whether no probe is in progress, and the last one was stopped or started before `since`.
    pub(super) fn is_idle_since(&self, since: Instant) -> bool {
        Arc::strong_count(&self.in_progress) == 1
            && (self.was_stopped || self.last_start.is_none_or(|last| last < since))
    }

    /// Records that a probe was stopped early, so that an overdue spec of another process can trigger a new probe at
    /// once.
    pub(super) fn record_stop(&mut self) {
        self.was_stopped = true;
    }

    /// If a probe is due, records its start. It counts as in progress until the returned token is dropped.
    pub(super) fn record_start_if_due(
        &mut self,
        trigger: ProbeTrigger,
        now: Instant,
    ) -> Option<Arc<()>> {
        let interval_elapsed = self.is_idle_since(now)
            && self.last_start.is_none_or(|last| now - last >= MIN_PROBE_INTERVAL);
        let is_due = match trigger {
            ProbeTrigger::AtStart => self.is_empty(),
            ProbeTrigger::RunBecameLong => self.is_empty_or_stopped(),
            ProbeTrigger::DeferredChecks => !self.has_later_full_probe,
            ProbeTrigger::ManyFailures => interval_elapsed,
            ProbeTrigger::LateSpec { since, is_unresolved, .. } => {
                self.is_idle_since(since) && (is_unresolved || interval_elapsed || self.was_stopped)
            }
            ProbeTrigger::AfterSpecs | ProbeTrigger::AfterRun(_) => true,
        };
        is_due.then(|| {
            self.last_start = Some(now);
            self.was_stopped = false;
            self.has_later_full_probe |=
                !trigger.is_routine() && trigger.includes_requirement_checks();
            Arc::clone(&self.in_progress)
        })
    }
}

impl ProbeTrigger {
    pub(super) fn includes_requirement_checks(self) -> bool {
        !matches!(
            self,
            Self::LateSpec { needs_requirement_checks: false, .. }
                | Self::AfterRun(ProbeScope::Network)
        )
    }

    /// Whether nothing has failed or hung yet.
    pub(super) fn is_routine(self) -> bool {
        matches!(self, Self::AtStart | Self::RunBecameLong)
    }

    /// Whether specs may be running during the probe.
    pub(super) fn is_beside_specs(self) -> bool {
        !matches!(self, Self::AfterSpecs | Self::AfterRun(_))
    }
}

#[cfg(test)]
mod tests {
    use super::ProbeTrigger::{AfterSpecs, AtStart, DeferredChecks, LateSpec, ManyFailures};
    use super::*;

    /// Whether each trigger, fired at the given second, starts a probe.
    fn starts_probes<const N: usize>(triggers: [(ProbeTrigger, u64); N]) -> [bool; N] {
        let (mut history, start) = (ProbeHistory::default(), Instant::now());
        triggers.map(|(trigger, at)| {
            history.record_start_if_due(trigger, start + Duration::from_secs(at)).is_some()
        })
    }

    #[test]
    fn failures_start_the_deferred_checks_only_once() {
        let early = [(AtStart, 0), (ManyFailures, 9), (DeferredChecks, 9), (DeferredChecks, 500)];
        assert_eq!(starts_probes(early), [true, false, true, false]);
        let late = [(AtStart, 0), (ManyFailures, 120), (DeferredChecks, 120)];
        assert_eq!(starts_probes(late), [true, true, false]);
    }

    #[test]
    fn a_late_spec_repeats_an_inconclusive_probe_at_once_but_only_once() {
        let (mut history, start) = (ProbeHistory::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let late = |since, is_unresolved| LateSpec {
            since: at(since),
            is_unresolved,
            needs_requirement_checks: false,
        };
        let first = history.record_start_if_due(AtStart, at(0));
        assert!(
            history.record_start_if_due(late(60, true), at(60)).is_none(),
            "the first is in progress"
        );
        assert!(
            history.record_start_if_due(ManyFailures, at(130)).is_none(),
            "the first is in progress"
        );
        drop(first);
        assert!(
            history.record_start_if_due(late(60, false), at(70)).is_none(),
            "the first had an answer"
        );
        assert!(history.record_start_if_due(late(60, true), at(70)).is_some());
        assert!(
            history.record_start_if_due(late(60, true), at(500)).is_none(),
            "this spec has had its probe"
        );
        assert!(history.record_start_if_due(late(300, false), at(500)).is_some());
        history.record_stop();
        assert!(
            history.record_start_if_due(late(300, false), at(500)).is_some(),
            "that one had no answer"
        );
        assert!(
            history.record_start_if_due(DeferredChecks, at(501)).is_some(),
            "those had no trials"
        );
    }

    #[test]
    fn only_the_probe_after_the_specs_follows_another_at_once() {
        let triggers = [(AtStart, 0), (AtStart, 500), (AfterSpecs, 501), (ManyFailures, 620)];
        assert_eq!(starts_probes(triggers), [true, false, true, false]);
    }
}
