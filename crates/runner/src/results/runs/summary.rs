//! Composes and writes `run.json`. The ledger knows only the suite: not a stop, plugins, causes, or required tests.

use std::fs;
use std::io::Write as _;
use std::path::Path;

use multibeam_ginkgo::report::GoTime;
use multibeam_reader::limits::SUMMARY;
use multibeam_results::RunJson;
use multibeam_results::plugins::conclude;
use multibeam_state::{Activity, Owner, Phase, Step};

use super::hidden_failures;
use crate::addons::plugins::records;
use crate::results::certification;
use crate::results::page::Written;
use crate::support::files::{WriteError, read, write_beside};

/// The summary of a run in a phase, from that of its suite and from the other files in its directory.
pub(crate) fn compose(mut run: RunJson, phase: &Phase, directory: &Path) -> RunJson {
    use Activity::Finishing;
    match phase {
        // If the suite has no verdict by now, it was stopped.
        Phase::Active(Finishing(Step::Reports)) | Phase::Died(Finishing(_)) | Phase::Stopped => {
            run = run.stopped()
        }
        Phase::Cancelled { by, .. } => {
            run = RunJson { cancelled_by: Some(by.clone()), ..run.stopped() }
        }
        Phase::Prepared | Phase::Active(_) | Phase::Died(_) | Phase::Ended => {}
    }
    hidden_failures::add_to_summary(&mut run, directory);
    certification::record(&mut run, directory);
    let plugins = records::all(&run, directory);
    if !plugins.is_empty() {
        conclude(&mut run, &plugins);
    }
    if let Phase::Cancelled { at, .. } = phase {
        (run.resumable, run.ended) = (false, Some(GoTime::from_unix_nanos(*at)));
    } else if *phase == Step::Plugins.into() {
        // Their objects are still in the clusters.
        (run.verdict, run.ended) = (None, None);
    }
    run
}

/// Composes the summary for the owner's phase, writes it, and returns it.
pub(crate) fn update(owner: &Owner, suite: RunJson) -> Result<RunJson, WriteError> {
    let whole = compose(suite, &owner.phase(), owner.path());
    write(owner, &whole).map(|()| whole)
}

/// Writes a summary that is complete.
pub(crate) fn write(owner: &Owner, whole: &RunJson) -> Result<(), WriteError> {
    let path = owner.directory().summary();
    let written =
        fs::create_dir_all(owner.path()).and_then(|()| write_beside(&path, |out| whole.write(out)));
    written.map_err(|source| WriteError { path, source })
}

/// Adds the causes and clusters of failures, which are only known once the other files have been read.
pub(crate) fn add_causes(owner: &Owner, written: &Written) -> std::io::Result<()> {
    let path = owner.directory().summary();
    let text = read(&path, SUMMARY as usize)?;
    let whole = written.with_causes(&String::from_utf8_lossy(&text));
    if whole.as_bytes() == text {
        Ok(())
    } else {
        write_beside(&path, |out| out.write_all(whole.as_bytes()))
    }
}
