//! Every output of a gate says the same as its exit status.

use super::{add, look, of};
use crate::show::{github, junit, words};
use crate::{Results, Verdict};

/// Checks the verdict, and the numbers of failures and errors in the outputs.
#[track_caller]
fn check(results: &Results, verdict: Verdict, failures: usize, errors: usize) {
    look(results, |grid, digest| {
        let (junit, github) = (junit::write(grid, digest), github::write(digest));
        let found = (junit.matches("<failure").count(), junit.matches("<error").count());
        assert_eq!((digest.verdict, found), (verdict, (failures, errors)), "{junit}");
        assert_eq!(github.matches("::error").count(), failures + errors, "{github}");
    });
}

#[test]
fn a_target_that_is_no_longer_run_fails_nothing() {
    let mut results = of(&[("a", "PPPPPPPPPPPPPP")]);
    add(&mut results, "old", &[("a", "PFFF")]);
    check(&results, Verdict::Passed, 0, 0);
    add(&mut results, "u", &[("a", "PPPPPPPPPPPPP-")]);
    look(&results, |_, digest| assert!(words::verdict(digest).contains("(u: no test has")));
}

#[test]
fn a_broken_run_is_an_error() {
    let tests = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"].map(|test| (test, "PPF"));
    check(&of(&tests), Verdict::Unknown, 0, 1);
    check(&of(&[("a", "PP-")]), Verdict::Unknown, 0, 1);
}

#[test]
fn a_steady_failure_counts_if_the_newest_run_left_the_test_out() {
    check(&of(&[("a", "PFFF-"), ("b", "PPPPP")]), Verdict::Failed, 1, 0);
}
