//! Decides when a standby replaces an active coordinator that workers cannot reach. The ledger cannot tell: such a
//! coordinator, with a bad certificate or behind a firewall, still sends its heartbeats.
//!
//! Time is counted in the standby's refused claims, which are 3 s apart. It does not pass while the ledger is down.

/// For how many claims stranded workers must keep calling. An ordinary takeover has ended by then.
const CLAIMS_BEFORE_TAKEOVER: u32 = 5;

/// After this many claims without a call, the workers have found the active coordinator. Between two calls, a worker may
/// wait for a connection to time out.
const CLAIMS_TO_FORGET: u32 = 7;

/// The minimum number of claims between two takeovers. Workers that each reach only one coordinator would otherwise
/// cause one takeover after the other.
const CLAIMS_BETWEEN_TAKEOVERS: u32 = 100;

/// A standby's knowledge of workers that cannot reach the active coordinator.
#[derive(Debug, Default)]
pub(crate) struct StrandedWorkers {
    /// How many claims ago the first and the last call came.
    calls: Option<(u32, u32)>,
    claims_until_allowed: u32,
}

impl StrandedWorkers {
    /// Counts a claim that the ledger has refused. `has_called` says whether a stranded worker has called since the last
    /// one. Returns whether to take over by force.
    pub(crate) fn on_claim_refused(&mut self, has_called: bool) -> bool {
        self.claims_until_allowed = self.claims_until_allowed.saturating_sub(1);
        self.calls = match self.calls {
            Some((first, _)) if has_called => Some((first + 1, 0)),
            Some((first, last)) if last < CLAIMS_TO_FORGET => Some((first + 1, last + 1)),
            _ => has_called.then_some((0, 0)),
        };
        let is_lasting = self.calls.is_some_and(|(first, _)| first >= CLAIMS_BEFORE_TAKEOVER);
        let takes_over = has_called && is_lasting && self.claims_until_allowed == 0;
        if takes_over {
            self.claims_until_allowed = CLAIMS_BETWEEN_TAKEOVERS;
        }
        takes_over
    }

    /// Forgets the calls, because this coordinator has become active.
    pub(crate) fn on_active(&mut self) {
        self.calls = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The claims after which the standby takes over. A worker calls before each claim that is marked `c`.
    fn takeovers(claims: &str) -> Vec<usize> {
        let mut stranded = StrandedWorkers::default();
        let claims = claims.chars().enumerate();
        claims
            .filter(|(_, c)| stranded.on_claim_refused(*c == 'c'))
            .map(|(index, _)| index)
            .collect()
    }

    #[test]
    fn only_workers_that_keep_calling_cause_a_takeover() {
        assert_eq!(takeovers("cccccc"), [5]);
        assert_eq!(takeovers("c...c...c"), [8], "the active coordinator drops their packets");
        assert_eq!(takeovers("ccccc........ccccc"), [0; 0], "twice they have found it in time");
    }

    #[test]
    fn workers_that_reach_different_coordinators_cause_few_takeovers() {
        assert_eq!(takeovers(&"c".repeat(250)), [5, 105, 205]);
    }
}
