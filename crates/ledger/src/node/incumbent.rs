//! Which coordinator's claim the leader accepts. Only the leader's own clock counts, and a new leader starts
//! counting from zero. A claim is accepted if the active coordinator was silent for too long, or has stepped
//! down. The log does not say that it has stepped down, so a leader that does not know it waits.

use std::time::Duration;

use multibeam_model::command::Refusal;
use multibeam_model::{Epoch, Moment, Timestamp};

use crate::{Claim, Ledger};

/// What the leader knows about the active coordinator.
#[derive(Debug)]
pub(super) struct Incumbent {
    silence: Duration,
    /// When the coordinator was last heard from, or when this node began to lead.
    heard: Moment,
    /// The last claim that this leader accepted. It may not be applied yet.
    admitted: Option<Admitted>,
    /// Whether the active coordinator has stepped down.
    vacant: bool,
}

/// Distinguishes one claim from others.
#[derive(Debug, PartialEq, Eq)]
struct Admitted {
    coordinator: String,
    at: Timestamp,
}

impl Admitted {
    fn is(&self, claim: Option<&Claim>) -> bool {
        claim.is_some_and(|claim| claim.coordinator == self.coordinator && claim.at == self.at)
    }
}

impl Incumbent {
    pub(super) fn new(silence: Duration) -> Self {
        Self { silence, heard: Moment::default(), admitted: None, vacant: false }
    }

    /// This node starts to lead.
    pub(super) fn begin(&mut self, now: Moment) {
        self.heard = now;
        self.admitted = None;
        self.vacant = false;
    }

    /// The active coordinator steps down.
    pub(super) fn leave(&mut self) {
        self.vacant = true;
    }

    /// A coordinator says that it is alive. `None` while nobody can say which one is active, because a claim
    /// is on its way through the log.
    pub(super) fn attend(
        &mut self,
        ledger: &Ledger,
        epoch: Epoch,
        now: Moment,
    ) -> Option<Result<(), Epoch>> {
        let newest = ledger.epoch();
        if epoch != newest {
            return Some(Err(newest));
        }
        if self.admitted.as_ref().is_some_and(|claim| !claim.is(ledger.claim())) {
            return None;
        }
        self.heard = now;
        Some(Ok(()))
    }

    /// Whether a claim may go into the log. `ledger` has everything from before this node's term.
    pub(super) fn admits(
        &self,
        ledger: &Ledger,
        coordinator: &str,
        at: Timestamp,
        take_over: bool,
        now: Moment,
    ) -> Result<(), Refusal> {
        // A claim that is on its way counts as well, so only one of two simultaneous claims is accepted.
        let applied = ledger.claim().map(|claim| (claim.coordinator.as_str(), claim.at));
        let on_its_way = self.admitted.as_ref().map(|claim| (claim.coordinator.as_str(), claim.at));
        if let Some(newest) = on_its_way.or(applied)
            // The same claim again, because its answer was lost.
            && newest != (coordinator, at)
            && !take_over
            && !self.vacant
            && now.since(self.heard) <= self.silence
        {
            return Err(Refusal::InOffice { coordinator: newest.0.to_owned() });
        }
        Ok(())
    }

    /// Records that a claim was put into the log. The new coordinator counts as alive until it is heard from.
    pub(super) fn put(&mut self, coordinator: String, at: Timestamp, now: Moment) {
        self.heard = now;
        self.admitted = Some(Admitted { coordinator, at });
        self.vacant = false;
    }
}
