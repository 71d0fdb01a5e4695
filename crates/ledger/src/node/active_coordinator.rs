//! Decides, on the Raft leader, whether a coordinator may become the active one. A claim is accepted if the active
//! coordinator was silent for too long, or has resigned. Only the leader's clock counts, and a new leader restarts the
//! timeout. Resignations are not in the log, so a new leader waits for the full timeout.

use std::time::Duration;

use multibeam_model::command::Refusal;
use multibeam_model::{Epoch, Moment, Timestamp};

use crate::{Claim, Ledger};

/// The leader's view of the active coordinator.
#[derive(Debug)]
pub(super) struct ActiveCoordinator {
    timeout: Duration,
    /// When the coordinator was last heard from, or when this node became the leader.
    last_heard: Moment,
    /// The last claim that this leader accepted. It may not be applied yet.
    accepted_claim: Option<ClaimKey>,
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

    /// Restarts the timeout when this node becomes the leader.
    pub(super) fn reset(&mut self, now: Moment) {
        self.last_heard = now;
        self.accepted_claim = None;
        self.has_resigned = false;
    }

    pub(super) fn resign(&mut self) {
        self.has_resigned = true;
    }

    /// Records a coordinator's heartbeat. Fails with the newest epoch if `epoch` is stale. Returns `None` while an
    /// accepted claim is not applied yet.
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

    /// Checks whether a claim may be appended to the log. Fails with `InOffice` if another coordinator is still active.
    /// `ledger` must have applied all entries from before this leader's term.
    pub(super) fn check_claim(
        &self,
        ledger: &Ledger,
        coordinator: &str,
        at: Timestamp,
        take_over: bool,
        now: Moment,
    ) -> Result<(), Refusal> {
        // A pending claim counts as well, so only one of two simultaneous claims is accepted.
        let applied = ledger.claim().map(|claim| (claim.coordinator.as_str(), claim.at));
        let pending =
            self.accepted_claim.as_ref().map(|claim| (claim.coordinator.as_str(), claim.at));
        if let Some(newest) = pending.or(applied)
            // A retry of the same claim is accepted, because its answer may have been lost.
            && newest != (coordinator, at)
            && !take_over
            && !self.has_resigned
            && now.since(self.last_heard) <= self.timeout
        {
            return Err(Refusal::InOffice { coordinator: newest.0.to_owned() });
        }
        Ok(())
    }

    /// Records that a claim was appended to the log. That counts as the new coordinator's first heartbeat.
    pub(super) fn record_claim(&mut self, coordinator: String, at: Timestamp, now: Moment) {
        self.last_heard = now;
        self.accepted_claim = Some(ClaimKey { coordinator, at });
        self.has_resigned = false;
    }
}
