//! Which coordinator's claim the leader accepts. Only the leader's own clock counts, and a new leader starts
//! counting from zero. A claim is accepted if the active coordinator was silent for too long, or has stepped
//! down. The log does not say that it has stepped down, so a leader that does not know it waits.

use std::time::Duration;

use multibeam_model::command::Refusal;
use multibeam_model::{Epoch, Moment, Timestamp};

use crate::{Claim, Ledger};

/// What the leader knows about the active coordinator.
#[derive(Debug)]
pub(super) struct ActiveCoordinator {
    timeout: Duration,
    /// When the coordinator was last heard from, or when this node began to lead.
    last_heard: Moment,
    /// The last claim that this leader accepted. It may not be applied yet.
    accepted_claim: Option<ClaimKey>,
    /// Whether the active coordinator has stepped down.
    has_resigned: bool,
}

/// Distinguishes one claim from others.
#[derive(Debug, PartialEq, Eq)]
struct ClaimKey {
    coordinator: String,
    at: Timestamp,
}

impl ClaimKey {
    fn matches(&self, claim: Option<&Claim>) -> bool {
        claim.is_some_and(|claim| claim.coordinator == self.coordinator && claim.at == self.at)
    }
}

impl ActiveCoordinator {
    pub(super) fn new(timeout: Duration) -> Self {
        Self { timeout, last_heard: Moment::default(), accepted_claim: None, has_resigned: false }
    }

    /// This node starts to lead.
    pub(super) fn reset(&mut self, now: Moment) {
        self.last_heard = now;
        self.accepted_claim = None;
        self.has_resigned = false;
    }

    /// The active coordinator steps down.
    pub(super) fn resign(&mut self) {
        self.has_resigned = true;
    }

    /// A coordinator says that it is alive. `None` while nobody can say which one is active, because a claim
    /// is on its way through the log.
    pub(super) fn heartbeat(
        &mut self,
        ledger: &Ledger,
        epoch: Epoch,
        now: Moment,
    ) -> Option<Result<(), Epoch>> {
        let newest = ledger.epoch();
        if epoch != newest {
            return Some(Err(newest));
        }
        if self.accepted_claim.as_ref().is_some_and(|claim| !claim.matches(ledger.claim())) {
            return None;
        }
        self.last_heard = now;
        Some(Ok(()))
    }

    /// Whether a claim may go into the log. `ledger` has everything from before this node's term.
    pub(super) fn check_claim(
        &self,
        ledger: &Ledger,
        coordinator: &str,
        at: Timestamp,
        take_over: bool,
        now: Moment,
    ) -> Result<(), Refusal> {
        // A claim that is on its way counts as well, so only one of two simultaneous claims is accepted.
        let applied = ledger.claim().map(|claim| (claim.coordinator.as_str(), claim.at));
        let pending =
            self.accepted_claim.as_ref().map(|claim| (claim.coordinator.as_str(), claim.at));
        if let Some(newest) = pending.or(applied)
            // The same claim again, because its answer was lost.
            && newest != (coordinator, at)
            && !take_over
            && !self.has_resigned
            && now.since(self.last_heard) <= self.timeout
        {
            return Err(Refusal::InOffice { coordinator: newest.0.to_owned() });
        }
        Ok(())
    }

    /// Records that a claim was put into the log. The new coordinator counts as alive until it is heard from.
    pub(super) fn record_claim(&mut self, coordinator: String, at: Timestamp, now: Moment) {
        self.last_heard = now;
        self.accepted_claim = Some(ClaimKey { coordinator, at });
        self.has_resigned = false;
    }
}
