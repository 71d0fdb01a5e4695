//! Reads and writes `triage.json`, which says which failures of a run are flaky, steady, or known.

use std::path::Path;

use multibeam_reader::checksums::Checksums;
use multibeam_reader::limits::SUMMARY;
use multibeam_reader::read_small;
use multibeam_results::triage::{TRIAGE_FORMAT, TRIAGE_JSON, Triage};
use serde::{Deserialize, Serialize};

use crate::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::runs::checksums::write_listed;

#[derive(Serialize, Deserialize)]
struct Stored {
    format: u32,
    #[serde(flatten)]
    triage: Option<Triage>,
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
    match serde_json::from_slice(&bytes) {
        Ok(Stored { format: TRIAGE_FORMAT, triage: Some(triage) }) => Ok(triage),
        _ => Err(Error::input(format!("expected format {TRIAGE_FORMAT} in {}", path.display()))
            .hint("is it from another version of multibeam?")),
    }
}

/// Changes the triage of a run. A run that has nothing to say gets no file.
pub(crate) fn update(run: &Path, change: impl FnOnce(&mut Triage)) -> Result<(), Error> {
    let before = read(run)?;
    let mut triage = before.clone();
    change(&mut triage);
    if triage == before {
        return Ok(());
    }
    let stored = Stored { format: TRIAGE_FORMAT, triage: Some(triage) };
    let json = serde_json::to_string_pretty(&stored).or_fail(ErrorKind::Environment)?;
    write_listed(run, TRIAGE_JSON, (json + "\n").as_bytes())
}
