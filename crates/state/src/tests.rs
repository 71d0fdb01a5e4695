//! Phases and owners, in real directories.

use std::fs::{self, File};

use multibeam_results::layout::RunDirectory;
use tempfile::TempDir;

use crate::Activity::{Finishing, Running, Starting};
use crate::{Owner, Phase, Step, observe_phase};

/// A run with this `run.json`, unless that is empty, and with these hidden files.
fn run_with(summary: &str, hidden: &[&str]) -> (TempDir, RunDirectory) {
    let results = tempfile::tempdir().unwrap();
    let run = RunDirectory::new(results.path(), "r");
    fs::create_dir_all(run.hidden()).unwrap();
    if !summary.is_empty() {
        fs::write(run.summary(), summary).unwrap();
    }
    for name in hidden {
        fs::write(run.hidden().join(name), "").unwrap();
    }
    (results, run)
}

#[test]
fn an_active_phase_without_its_owner_means_that_the_run_died() {
    let results = tempfile::tempdir().unwrap();
    let run = RunDirectory::new(results.path(), "r");
    let owner = Owner::create(&run).unwrap();
    assert_eq!(observe_phase(&run), Phase::Active(Starting));
    owner.enter_phase(Step::Plugins.into()).unwrap();
    assert!(Owner::try_claim(&run).unwrap().is_none());
    drop(owner);
    let died = Phase::Died(Finishing(Step::Plugins));
    assert_eq!(observe_phase(&run), died);
    let command = Owner::try_claim(&run).unwrap().unwrap();
    assert_eq!(
        [observe_phase(&run), command.phase()],
        [died.clone(), died],
        "a command does not revive it"
    );
    assert!(Owner::try_claim(&run).unwrap().is_none());
}

#[test]
fn directories_of_earlier_releases_keep_their_phase_when_they_are_claimed() {
    let ended = r#"{"ended": "2026-01-01T00:00:09Z"}"#;
    for (summary, hidden, phase) in [
        ("", &["owner.lock"][..], Phase::Died(Starting)),
        ("", &["ledger", "starting"], Phase::Died(Starting)),
        ("", &["starting", "prepared.json"], Phase::Prepared),
        ("", &["ledger", "unfinished", "control.sock"], Phase::Died(Running)),
        (r#"{"ended": null, "resumable": true}"#, &["ledger", "unfinished"], Phase::Stopped),
        (ended, &["ledger", "unfinished"], Phase::Died(Finishing(Step::Conclusion))),
        (ended, &["starting", "prepared.json"], Phase::Ended),
        (ended, &["ledger", "phase.json"], Phase::Ended),
        (&format!("\u{feff}{ended}"), &[], Phase::Ended),
    ] {
        let (_results, run) = run_with(summary, hidden);
        assert_eq!(observe_phase(&run), phase, "{hidden:?}");
        let _owner = Owner::try_claim(&run).unwrap().unwrap();
        assert_eq!(observe_phase(&run), phase, "{hidden:?}");
        assert!(Owner::try_claim(&run).unwrap().is_none());
    }
}

#[test]
fn the_process_of_an_earlier_release_keeps_its_run() {
    for (hidden, activity) in [
        (&["alive.lock"][..], Running),
        (&["owner.lock"], Starting),
        (&["owner.lock", "control.sock"], Running),
        (&["owner.lock", "plugins.sock"], Finishing(Step::Plugins)),
    ] {
        let (_results, run) = run_with("", hidden);
        let lock = File::open(run.hidden().join(hidden[0])).unwrap();
        lock.lock().unwrap();
        assert_eq!(observe_phase(&run), Phase::Active(activity));
        assert!(Owner::try_claim(&run).unwrap().is_none());
    }
}

#[test]
fn only_the_known_format_is_claimed() {
    let (_results, run) = run_with("", &["ledger"]);
    let claim = |json: &str| {
        fs::write(run.hidden().join("phase.json"), json).unwrap();
        Owner::try_claim(&run).map(|owner| owner.unwrap().phase())
    };
    let known = claim(r#"{"format":1,"phase":{"active":{"finishing":"clean-up"}}}"#);
    assert_eq!(known.unwrap(), Phase::Died(Finishing(Step::CleanUp)));
    assert!(claim(r#"{"format":2,"phase":"new"}"#).unwrap_err().to_string().contains("found 2"));
}
