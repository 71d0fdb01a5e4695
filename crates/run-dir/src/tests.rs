//! Tests run phases and run directory ownership on the real file system.

use std::fs::{self, File};

use multibeam_run_format::layout::RunDirectory;
use tempfile::TempDir;

use crate::Activity::{Finishing, Running, Starting};
use crate::{FinishingStep, Phase, RunDirOwner, observe_phase};

/// Creates a run directory with `summary` as its `run.json` (none if empty), and with these internal files.
fn run_with(summary: &str, internal_files: &[&str]) -> (TempDir, RunDirectory) {
    let results = tempfile::tempdir().unwrap();
    let run = RunDirectory::new(results.path(), "r");
    fs::create_dir_all(run.internal_dir()).unwrap();
    if !summary.is_empty() {
        fs::write(run.run_json_path(), summary).unwrap();
    }
    for name in internal_files {
        fs::write(run.internal_dir().join(name), "").unwrap();
    }
    (results, run)
}

#[test]
fn an_active_phase_without_its_owner_means_that_the_run_died() {
    let results = tempfile::tempdir().unwrap();
    let run = RunDirectory::new(results.path(), "r");
    let owner = RunDirOwner::create(&run).unwrap();
    assert_eq!(observe_phase(&run), Phase::Active(Starting));
    owner.enter_phase(FinishingStep::Plugins.into()).unwrap();
    assert!(RunDirOwner::try_claim(&run).unwrap().is_none());
    drop(owner);
    let died = Phase::Died(Finishing(FinishingStep::Plugins));
    assert_eq!(observe_phase(&run), died);
    let command = RunDirOwner::try_claim(&run).unwrap().unwrap();
    assert_eq!(
        [observe_phase(&run), command.phase()],
        [died.clone(), died],
        "a command does not revive it"
    );
    assert!(RunDirOwner::try_claim(&run).unwrap().is_none());
}

#[test]
fn directories_of_earlier_releases_keep_their_phase_when_they_are_claimed() {
    let ended = r#"{"ended": "2026-01-01T00:00:09Z"}"#;
    for (summary, internal_files, phase) in [
        ("", &["owner.lock"][..], Phase::Died(Starting)),
        ("", &["ledger", "starting"], Phase::Died(Starting)),
        ("", &["starting", "prepared.json"], Phase::Prepared),
        ("", &["ledger", "unfinished", "control.sock"], Phase::Died(Running)),
        (r#"{"ended": null, "resumable": true}"#, &["ledger", "unfinished"], Phase::Stopped),
        (ended, &["ledger", "unfinished"], Phase::Died(Finishing(FinishingStep::Conclusion))),
        (ended, &["starting", "prepared.json"], Phase::Ended),
        (ended, &["ledger", "phase.json"], Phase::Ended),
        (&format!("\u{feff}{ended}"), &[], Phase::Ended),
    ] {
        let (_results, run) = run_with(summary, internal_files);
        assert_eq!(observe_phase(&run), phase, "{internal_files:?}");
        let _owner = RunDirOwner::try_claim(&run).unwrap().unwrap();
        assert_eq!(observe_phase(&run), phase, "{internal_files:?}");
        assert!(RunDirOwner::try_claim(&run).unwrap().is_none());
    }
}

#[test]
fn the_process_of_an_earlier_release_keeps_its_run() {
    for internal_files in [&["owner.lock"][..], &["owner.lock", "control.sock"]] {
        let (_results, run) = run_with("", internal_files);
        let lock = File::open(run.internal_dir().join(internal_files[0])).unwrap();
        lock.lock().unwrap();
        assert!(RunDirOwner::try_claim(&run).unwrap().is_none());
    }
}

#[test]
fn only_the_known_format_is_claimed() {
    let (_results, run) = run_with("", &["ledger"]);
    let claim = |json: &str| {
        fs::write(run.internal_dir().join("phase.json"), json).unwrap();
        RunDirOwner::try_claim(&run).map(|owner| owner.unwrap().phase())
    };
    let supported = claim(r#"{"format":1,"phase":{"active":{"finishing":"clean-up"}}}"#);
    assert_eq!(supported.unwrap(), Phase::Died(Finishing(FinishingStep::CleanUp)));
    assert!(claim(r#"{"format":2,"phase":"new"}"#).unwrap_err().to_string().contains("found 2"));
}
