//! Exports the results of a target as a build directory for TestGrid and Prow's Spyglass: `started.json`,
//! `finished.json`, `build-log.txt`, and `artifacts/junit_01.xml`.
//!
//! The fields are those of TestGrid's `metadata/job.go` (GoogleCloudPlatform/testgrid), which Prow calls the
//! source of truth. The metadata in `finished.json` can be shown in the column headers of a grid.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};

use multibeam_model::outcome::Verdict;
use serde::Serialize;

use crate::error::ExportError;
use crate::export::metadata::ExportMetadata;

/// How much of a JUnit file is in memory at once.
const MAX_PIECE_BYTES: u64 = 64 << 10;

/// Metadata keys that have a meaning for TestGrid. Labels must not use them.
pub(crate) const RESERVED_KEYS: [&str; 8] =
    ["infra-commit", "job-version", "links", "others", "repo", "repo-commit", "repos", "revision"];

#[derive(Serialize)]
struct StartedJson<'a> {
    timestamp: i64,
    /// Names the run, also while the build is unfinished.
    metadata: BTreeMap<&'static str, &'a str>,
}

#[derive(Serialize)]
struct FinishedJson {
    timestamp: i64,
    passed: bool,
    /// How the build ended, in Prow's words.
    result: &'static str,
    metadata: BTreeMap<String, String>,
}

/// The build number. It is the start time, because TestGrid needs higher numbers for later builds.
pub fn build_number(export: &ExportMetadata) -> String {
    export.started.to_string()
}

/// The content of `started.json`.
///
/// # Errors
/// Never in practice, because only a number and a text are serialized.
pub fn started_json(export: &ExportMetadata) -> Result<Vec<u8>, ExportError> {
    let metadata = BTreeMap::from([("multibeam-run", export.run.as_str())]);
    to_pretty_json(&StartedJson { timestamp: export.started, metadata })
}

/// The content of `finished.json`.
///
/// # Errors
/// [`ExportError::NotEnded`] if the target is still running. Such a build does not have this file.
pub fn finished_json(export: &ExportMetadata) -> Result<Vec<u8>, ExportError> {
    let (Some(timestamp), Some(verdict)) = (export.ended, export.verdict) else {
        return Err(ExportError::NotEnded);
    };
    let passed = verdict == Verdict::Passed;
    let result = if passed {
        "SUCCESS"
    } else if export.cancelled {
        "ABORTED"
    } else {
        "FAILURE"
    };
    let labels = export.labels.iter().map(|(key, value)| {
        let is_reserved = RESERVED_KEYS.contains(&key.as_str());
        (if is_reserved { format!("label-{key}") } else { key.clone() }, value.clone())
    });
    let mut metadata: BTreeMap<String, String> = labels.collect();
    metadata.insert("multibeam-run".to_owned(), export.run.clone());
    metadata.insert("multibeam-target".to_owned(), export.target.clone());
    metadata.insert("multibeam-verdict".to_owned(), verdict.to_string());
    if let Some(version) = &export.suite_version {
        metadata.insert("job-version".to_owned(), version.clone());
        metadata.insert("revision".to_owned(), version.clone());
    }
    to_pretty_json(&FinishedJson { timestamp, passed, result, metadata })
}

/// Copies a target's JUnit file, and moves the message of each `<skipped>` to the attribute `reason`. TestGrid leaves a
/// cell empty only for the bare message `skipped`. With any other, the spec counts as passed, which can close its alert.
///
/// # Errors
/// When the file cannot be read, or the copy cannot be written.
pub fn copy_junit(junit: impl Read, mut out: impl Write) -> io::Result<()> {
    let mut junit = BufReader::new(junit);
    let mut piece = Vec::new();
    let mut is_tag = false;
    // In the files of a run, every `<` begins a tag.
    while junit.by_ref().take(MAX_PIECE_BYTES).read_until(b'<', &mut piece)? > 0 {
        match piece.strip_prefix(b"skipped message=") {
            Some(message) if is_tag && !message.starts_with(b"\"skipped\"") => {
                out.write_all(b"skipped message=\"skipped\" reason=")?;
                out.write_all(message)?;
            }
            _ => out.write_all(&piece)?,
        }
        is_tag = piece.ends_with(b"<");
        piece.clear();
    }
    Ok(())
}

fn to_pretty_json(content: &impl Serialize) -> Result<Vec<u8>, ExportError> {
    let mut bytes = serde_json::to_vec_pretty(content)?;
    bytes.push(b'\n');
    Ok(bytes)
}
