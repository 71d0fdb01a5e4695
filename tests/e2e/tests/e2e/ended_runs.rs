//! Commands for a run on a coordinator service that has already ended.

use multibeam_e2e::{RunFile, Scratch};

use crate::support::system::System;

#[test]
fn slow_a_run_that_has_ended_is_shown_and_not_cancelled() {
    let scratch = Scratch::new();
    let mut system = System::start(&scratch);
    let missing_suite = scratch.path().join("gone.test");
    let run = system.submit(RunFile::new(&missing_suite).target("t", &["b"]));
    let first = system.run(&["attach", "--plain", &run]);
    let code = first.code();
    assert_eq!(code, 4, "{first:?}");
    assert!(first.stdout.contains("not everything ran in t"), "{}", first.stdout);
    let events = system.run(&["attach", "--json", &run]).expect(code).stdout;
    assert!(events.lines().all(|line| line.starts_with('{')), "{events}");

    let check = |system: &System<'_>| {
        let status = system.run(&["status", &run]).expect(0).stdout;
        assert!(status.contains("gone.test"), "{status}");
        for watch in [["attach", "--plain", &run], ["status", "--watch", &run]] {
            assert_eq!(system.run(&watch).expect(code).stdout, status, "{watch:?}");
        }
        let cancel = system.run(&["cancel", &run]).expect(0);
        assert_eq!(cancel.stderr, format!("run {run} has already ended\n"));
        assert_eq!(system.status(&run)["cancelling"], false);
    };
    check(&system);
    // The next coordinator knows the run only from the ledger.
    system.replace_coordinator();
    check(&system);
}
