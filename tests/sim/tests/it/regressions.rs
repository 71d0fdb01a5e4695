//! Seeds that have found bugs. The cores have their own tests for these. The seeds check that the whole
//! system also handles such situations.

use multibeam_sim::run;

#[track_caller]
fn assert_rules_hold(seed: u64) {
    assert_eq!(run(seed, None).broken, None, "seed {seed}");
}

/// Two standbys asked to become active before the first request was applied. If the leader only looks at
/// applied commands, it admits both, and for a moment there are two active coordinators.
#[test]
fn two_first_claims_at_once() {
    assert_rules_hold(14);
}

/// A coordinator wakes up while the request of its successor is on its way through the log. If the leader
/// confirms that it is still active, it renews leases that its successor considers over.
#[test]
fn the_old_coordinator_wakes_up_during_its_successors_claim() {
    assert_rules_hold(2_022);
}

/// A worker is given up, and its attempt is lost and assigned again. Then the loss turns out to be void, and
/// the ledger refuses the second attempt. Its process must not wait for it for ever.
#[test]
fn an_assignment_after_a_void_loss() {
    assert_rules_hold(1_002);
}

/// A failed spec is sealed, and its worker is killed before it has reported that. The loss is void. The
/// scheduler must not assume that the group has passed only because it knows of no failure.
#[test]
fn a_failure_that_only_the_ledger_knows() {
    assert_rules_hold(206);
}

/// After a forced takeover, the previous coordinator is cut off from the aggregators but still has workers. A
/// worker tries the new one, gets no answer, and returns to the old one, which renews its lease. The new one
/// must take that into account before it gives the worker up.
#[test]
fn a_lease_that_the_previous_coordinator_renewed() {
    assert_rules_hold(1_370);
}
