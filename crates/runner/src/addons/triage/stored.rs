//! Reads and writes `triage.json`, which says which failures of a run are flaky, steady, or known.

use std::path::Path;

use multibeam_reader::checksums::Checksums;
use multibeam_reader::limits::SUMMARY;
use multibeam_reader::{RunResults, read_small};
use multibeam_results::problem::{Kind, Problem};
use multibeam_results::triage::{Noted, TRIAGE_FORMAT, TRIAGE_JSON, Tally, Triage};
use multibeam_results::{Conclusion, compat};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::examine::Criteria;
use crate::results::runs::checksums::write_listed;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// It is read apart from the rest: `flatten` would keep all unknown keys in memory.
#[derive(Deserialize)]
struct Head {
    format: u32,
    problems: Option<IgnoredAny>,
}

#[derive(Serialize)]
struct Stored {
    format: u32,
    alone: Vec<Tally>,
    repeated: Vec<Tally>,
    notes: Option<Noted>,
    /// Left out if the file means the same without it, so that it stays as scripts know it.
    #[serde(skip_serializing_if = "Option::is_none")]
    problems: Option<Vec<Problem>>,
}

/// The triage of the run in a directory; an empty one if the run has none.
///
/// # Errors
/// When the file is damaged, or has another format.
pub fn read(run: &Path) -> Result<Triage, Error> {
    let path = run.join(TRIAGE_JSON);
    if !path.is_file() {
        return Ok(Triage::default());
    }
    let bytes = read_small(&path, SUMMARY)?;
    Checksums::read(run)?.check(|name| name == TRIAGE_JSON)?;
    match (serde_json::from_slice(&bytes), serde_json::from_slice::<Triage>(&bytes)) {
        (Ok(Head { format: TRIAGE_FORMAT, problems }), Ok(mut triage)) => {
            if problems.is_none() {
                triage.problems = compat::stated_problems(triage.notes.as_ref());
            }
            Ok(triage)
        }
        _ => Err(Error::input(format!("expected format {TRIAGE_FORMAT} in {}", path.display()))
            .hint("is it from another version of multibeam?")),
    }
}

/// Replaces the triage of a run. A run that has nothing to say gets no file.
pub(crate) fn write(found: &RunResults, mut triage: Triage) -> Result<(), Error> {
    if triage == Triage::default() && !found.directory.join(TRIAGE_JSON).exists() {
        return Ok(());
    }
    let conclusion = Conclusion::new(&found.summary, triage.clone());
    compat::state(&mut triage, &conclusion);
    save(&found.directory, triage)
}

/// Drops the triage of a run that begins or goes on. With criteria, it cannot pass before it is examined.
pub(crate) fn reset(run: &Path, criteria: &Criteria) -> Result<(), Error> {
    if criteria.is_empty() {
        let _ = std::fs::remove_file(run.join(TRIAGE_JSON));
        return Ok(());
    }
    save(run, Triage { problems: vec![Problem::new(Kind::Unexamined)], ..Triage::default() })
}

fn save(run: &Path, triage: Triage) -> Result<(), Error> {
    let Triage { alone, repeated, notes, problems } = triage;
    let is_needed = !problems.is_empty() || !compat::stated_problems(notes.as_ref()).is_empty();
    let problems = is_needed.then_some(problems);
    let stored = Stored { format: TRIAGE_FORMAT, alone, repeated, notes, problems };
    let json = serde_json::to_string_pretty(&stored).or_fail(ErrorKind::Environment)?;
    write_listed(run, TRIAGE_JSON, (json + "\n").as_bytes())
}
