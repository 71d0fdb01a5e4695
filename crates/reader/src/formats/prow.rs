//! Reads `started.json` and `finished.json`, which Prow and `multibeam export` put beside the files of a build.

use std::io::Read;
use std::path::Path;
use std::time::Duration;

use multibeam_files::read_at_most;
use multibeam_model::Timestamp;
use multibeam_run_format::build::ProwBuild;
use serde_json::{Map, Value};

use super::Format;
use crate::end::{IncompleteReason, ReportedRunStatus};
use crate::error::{FileError, Warning};
use crate::limits::MAX_BUILD_FILE_BYTES;
use crate::model::{Run, TargetRun};
use crate::time;

/// The content and `timestamp` of each of the two files, if present.
#[derive(Debug, Default)]
pub(crate) struct BuildFiles {
    started: Option<(Vec<u8>, Value)>,
    finished: Option<(Vec<u8>, Value)>,
}

impl BuildFiles {
    pub(crate) fn add(&mut self, format: &Format, input: impl Read) -> Result<(), FileError> {
        let too_large = FileError::Limit { most: MAX_BUILD_FILE_BYTES, what: "bytes" };
        let bytes = read_at_most(input, MAX_BUILD_FILE_BYTES)?.ok_or(too_large)?;
        let text = String::from_utf8_lossy(&bytes).into_owned();
        let time = serde_json::from_str::<Map<String, Value>>(&text)?.remove("timestamp");
        let file =
            if *format == Format::ProwStarted { &mut self.started } else { &mut self.finished };
        *file = Some((text.into_bytes(), time.unwrap_or_default()));
        Ok(())
    }

    /// Copies the build's metadata to a target and its run, and returns the status that the build reports.
    pub(crate) fn apply_to(
        self,
        path: &Path,
        target: &mut TargetRun,
        run: &mut Run,
    ) -> ReportedRunStatus {
        let files = [&self.started, &self.finished].map(Option::as_ref);
        let [started, finished] = files.map(|file| file.map(|(bytes, _)| bytes.as_slice()));
        let Ok(build) = ProwBuild::read(started, finished) else {
            return ReportedRunStatus::Incomplete(IncompleteReason::Unreadable);
        };
        let [started, ended] = files.map(|file| -> Option<Timestamp> {
            let value = file.map(|(_, time)| time).filter(|time| !time.is_null())?;
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            let time = time::parse(&text);
            if time.is_none() {
                run.warnings.push(Warning::Time { path: path.to_owned(), text });
            }
            time.filter(|time| time.0 > 0)
        });
        target.started = started.or(ended).or(target.started);
        let nanos = started.zip(ended).and_then(|(from, to)| u64::try_from(to.0 - from.0).ok());
        target.took = nanos.map(Duration::from_nanos);
        target.version = build.version.or(target.version.take());
        if let (Some(id), Some(name)) = (build.run, build.target) {
            run.name = id;
            target.name = name;
            target.labels = build.labels;
        }
        if self.finished.is_none() {
            return ReportedRunStatus::Running;
        }
        match (build.verdict, build.passed) {
            (Some(verdict), _) if verdict.starts_with("incomplete") => {
                ReportedRunStatus::Incomplete(IncompleteReason::NotAllRan(verdict))
            }
            (_, Some(true)) => ReportedRunStatus::Passed,
            (_, Some(false)) => ReportedRunStatus::Failed,
            // A `finished.json` with neither a result nor a timestamp is treated as missing: the build is still
            // running.
            (_, None) if ended.is_none() => ReportedRunStatus::Running,
            (_, None) => ReportedRunStatus::Nothing,
        }
    }
}
