//! When a worker begins another probe for a target.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

/// The least time after the beginning of a probe until failures cause another one.
const SPACING: Duration = Duration::from_secs(120);

/// Why a probe is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Occasion {
    /// No spec of the session has run yet.
    AtStart,
    /// A spec has failed, and the probe at the start has left out the trials.
    DeferredTrials,
    /// Failures pile up.
    ManyFailures,
    /// A spec has been late since this time, and needs something that no probe has checked since it began.
    LateSpec {
        since: Instant,
        /// Whether the last check of that was inconclusive.
        is_open: bool,
        /// Whether it takes the trials, and not only the checks of the network.
        needs_trials: bool,
    },
    /// No spec runs, and none begins before the probe is gone.
    AfterSpecs,
}

/// The probes that a worker has begun for a target.
#[derive(Debug, Default)]
pub(in crate::agent) struct Begun {
    last: Option<Instant>,
    /// Whether one with the trials began later than at the start.
    has_later: bool,
    /// Whether the last one was stopped, because its process had no more specs.
    was_stopped: bool,
    /// Each probe in progress has a clone.
    in_progress: Arc<()>,
}

impl Begun {
    pub(super) fn is_empty(&self) -> bool {
        self.last.is_none()
    }

    /// Whether a spec that has been late since this time could still begin a probe.
    pub(super) fn is_idle_since(&self, since: Instant) -> bool {
        Arc::strong_count(&self.in_progress) == 1
            && (self.was_stopped || self.last.is_none_or(|last| last < since))
    }

    /// Records that a probe was stopped. Late specs of other processes may still need its answer.
    pub(super) fn note_stop(&mut self) {
        self.was_stopped = true;
    }

    /// If a probe is due, records that it begins. It is in progress until the result is dropped.
    pub(super) fn add_if_due(&mut self, occasion: Occasion, now: Instant) -> Option<Arc<()>> {
        let is_spaced =
            self.is_idle_since(now) && self.last.is_none_or(|last| now - last >= SPACING);
        let is_due = match occasion {
            Occasion::AtStart => self.is_empty(),
            Occasion::DeferredTrials => !self.has_later,
            Occasion::ManyFailures => is_spaced,
            Occasion::LateSpec { since, is_open, .. } => {
                self.is_idle_since(since) && (is_open || is_spaced || self.was_stopped)
            }
            Occasion::AfterSpecs => true,
        };
        is_due.then(|| {
            (self.last, self.was_stopped) = (Some(now), false);
            self.has_later |= occasion != Occasion::AtStart && occasion.has_trials();
            Arc::clone(&self.in_progress)
        })
    }
}

impl Occasion {
    pub(super) fn has_trials(self) -> bool {
        !matches!(self, Self::LateSpec { needs_trials: false, .. })
    }
}

#[cfg(test)]
mod tests {
    use super::Occasion::{AfterSpecs, AtStart, DeferredTrials, LateSpec, ManyFailures};
    use super::*;

    /// Which of these occasions, each at its second, begin a probe.
    fn begins<const N: usize>(occasions: [(Occasion, u64); N]) -> [bool; N] {
        let (mut begun, start) = (Begun::default(), Instant::now());
        occasions.map(|(occasion, at)| {
            begun.add_if_due(occasion, start + Duration::from_secs(at)).is_some()
        })
    }

    #[test]
    fn one_failure_begins_one_set_of_trials() {
        let early = [(AtStart, 0), (ManyFailures, 9), (DeferredTrials, 9), (DeferredTrials, 500)];
        assert_eq!(begins(early), [true, false, true, false]);
        let late = [(AtStart, 0), (ManyFailures, 120), (DeferredTrials, 120)];
        assert_eq!(begins(late), [true, true, false]);
    }

    #[test]
    fn a_late_spec_repeats_an_inconclusive_probe_at_once_but_only_once() {
        let (mut begun, start) = (Begun::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let late = |since, is_open| LateSpec { since: at(since), is_open, needs_trials: false };
        let first = begun.add_if_due(AtStart, at(0));
        assert!(begun.add_if_due(late(60, true), at(60)).is_none(), "the first is in progress");
        assert!(begun.add_if_due(ManyFailures, at(130)).is_none(), "the first is in progress");
        drop(first);
        assert!(begun.add_if_due(late(60, false), at(70)).is_none(), "the first had an answer");
        assert!(begun.add_if_due(late(60, true), at(70)).is_some());
        assert!(begun.add_if_due(late(60, true), at(500)).is_none(), "this spec has had its probe");
        assert!(begun.add_if_due(late(300, false), at(500)).is_some());
        begun.note_stop();
        assert!(begun.add_if_due(late(300, false), at(500)).is_some(), "that one had no answer");
        assert!(begun.add_if_due(DeferredTrials, at(501)).is_some(), "those had no trials");
    }

    #[test]
    fn only_the_probe_after_the_specs_follows_another_at_once() {
        let occasions = [(AtStart, 0), (AtStart, 500), (AfterSpecs, 501), (ManyFailures, 620)];
        assert_eq!(begins(occasions), [true, false, true, false]);
    }
}
