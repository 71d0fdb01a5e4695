//! When a worker begins another probe for a target.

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
    /// No spec runs, and none begins before the probe is gone.
    AfterSpecs,
}

/// The probes that a worker has begun for a target.
#[derive(Debug, Default)]
pub(in crate::agent) struct Begun {
    last: Option<Instant>,
    /// Whether one began later than at the start. Each of those has the trials.
    has_later: bool,
}

impl Begun {
    pub(super) fn is_empty(&self) -> bool {
        self.last.is_none()
    }

    /// Returns whether a probe is due, and if so, records that it begins.
    pub(super) fn add_if_due(&mut self, occasion: Occasion, now: Instant) -> bool {
        let is_due = match occasion {
            Occasion::AtStart => self.is_empty(),
            Occasion::DeferredTrials => !self.has_later,
            Occasion::ManyFailures => self.last.is_none_or(|last| now - last >= SPACING),
            Occasion::AfterSpecs => true,
        };
        if is_due {
            *self = Self { last: Some(now), has_later: occasion != Occasion::AtStart };
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::Occasion::{AfterSpecs, AtStart, DeferredTrials, ManyFailures};
    use super::*;

    /// Which of these occasions, each at its second, begin a probe.
    fn begins<const N: usize>(occasions: [(Occasion, u64); N]) -> [bool; N] {
        let (mut begun, start) = (Begun::default(), Instant::now());
        occasions.map(|(occasion, at)| begun.add_if_due(occasion, start + Duration::from_secs(at)))
    }

    #[test]
    fn one_failure_begins_one_set_of_trials() {
        let early = [(AtStart, 0), (ManyFailures, 9), (DeferredTrials, 9), (DeferredTrials, 500)];
        assert_eq!(begins(early), [true, false, true, false]);
        let late = [(AtStart, 0), (ManyFailures, 120), (DeferredTrials, 120)];
        assert_eq!(begins(late), [true, true, false]);
    }

    #[test]
    fn only_the_probe_after_the_specs_follows_another_at_once() {
        let occasions = [(AtStart, 0), (AtStart, 500), (AfterSpecs, 501), (ManyFailures, 620)];
        assert_eq!(begins(occasions), [true, false, true, false]);
    }
}
