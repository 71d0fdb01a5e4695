//! Every output of a run has its messages, stacks, report entries, and causes, and the same state and counts.

use fastrand::Rng;
use multibeam_e2e::search_side_by_side;

use crate::support::markers::{Case, Ending, RunEnd};

const CASES: u64 = 12;

#[test]
fn each_marker_is_in_every_output() {
    search_side_by_side("outputs", CASES, |rng| random_case(rng).check());
}

fn random_case(rng: &mut Rng) -> Case {
    use Ending::{Cause, Fail, FailTwice, Flake, Panic, Pass, Skip, Timeout};
    let endings = [Pass, Skip, Fail, FailTwice, Panic, Timeout, Flake, Cause];
    let names = ["pays", "pays", "pays twice", "adds <item>"];
    // A terminal shows ten groups in full.
    let specs =
        (0..rng.u8(1..9)).map(|_| (rng.choice(names).unwrap(), rng.choice(endings).unwrap()));
    let specs: Vec<_> = specs.collect();
    let end =
        rng.choice([RunEnd::Finished, RunEnd::Finished, RunEnd::Stopped, RunEnd::Died]).unwrap();
    let is_finished = end == RunEnd::Finished;
    // A stop could come before the second cluster has tried a spec that the first one skipped.
    let may_have_two_clusters = is_finished || specs.iter().all(|(_, ending)| *ending != Skip);
    Case {
        specs,
        has_failing_node: is_finished && rng.bool(),
        end,
        clusters: if rng.bool() && may_have_two_clusters { &["a", "b"] } else { &["a"] },
        is_on_services: end != RunEnd::Died && rng.u8(..3) == 0,
    }
}
