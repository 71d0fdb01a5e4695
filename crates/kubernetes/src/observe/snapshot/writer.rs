//! Writes the files of a cluster's snapshot without secrets, and keeps a list of what could not be saved.

use std::fmt::Display;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Component, Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use multibeam_model::secrets::Redactor;
use multibeam_redact::SecretCleaner;
use serde::Serialize;
use serde_json::Value;

use multibeam_model::secrets::mask_text;

/// The suffix that closes a JSON list file.
const LIST_END: &str = "\n]}\n";

const MAX_FILE_NAME_BYTES: usize = 255;

/// An item that is missing from a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Gap {
    /// The missing item.
    pub what: String,
    /// Why it could not be read.
    pub why: String,
}

/// Writes into a snapshot's directory, and collects its gaps.
pub(super) struct SnapshotWriter {
    directory: PathBuf,
    redactor: Redactor,
    gaps: Mutex<Vec<Gap>>,
}

impl SnapshotWriter {
    pub(super) fn new(directory: &Path, redactor: Redactor) -> Self {
        Self { directory: directory.to_owned(), redactor, gaps: Mutex::default() }
    }

    pub(super) fn record_missing(&self, what: impl Into<String>, why: impl Display) {
        let gap =
            Gap { what: what.into(), why: mask_text(&self.redactor.redact(&why.to_string())) };
        self.gaps.lock().unwrap_or_else(PoisonError::into_inner).push(gap);
    }

    pub(super) fn gaps(&self) -> Vec<Gap> {
        let mut gaps = self.gaps.lock().unwrap_or_else(PoisonError::into_inner).clone();
        gaps.sort();
        gaps
    }

    pub(super) fn write(&self, path: &str, text: &str) -> io::Result<()> {
        self.prepare_path(path)?
            .map_or(Ok(()), |full_path| fs::write(full_path, &*self.redactor.redact(text)))
    }

    pub(super) fn write_json(&self, path: &str, content: &Value) -> io::Result<()> {
        let Some(json) = self.redact_json(path, &format!("{content:#}\n")) else { return Ok(()) };
        self.prepare_path(path)?.map_or(Ok(()), |full_path| fs::write(full_path, json))
    }

    /// Appends an object to a JSON list file, by overwriting the closing [`LIST_END`] and writing it again. So the file
    /// is valid JSON after every call.
    pub(super) fn append_to_list(&self, path: &str, object: Value) -> io::Result<()> {
        let Some(full_path) = self.prepare_path(path)? else { return Ok(()) };
        let Some(json) = self.redact_json(path, &object.to_string()) else { return Ok(()) };
        let file = File::options().create(true).write(true).truncate(false).open(full_path)?;
        let end = file.metadata()?.len().checked_sub(LIST_END.len() as u64);
        let prefix = match end {
            Some(_) => ",".to_owned(),
            None => {
                let kind = Value::from(format!("{}List", object["kind"].as_str().unwrap_or("")));
                format!(r#"{{"apiVersion":{},"kind":{kind},"items":["#, object["apiVersion"])
            }
        };
        file.write_all_at(format!("{prefix}\n{json}{LIST_END}").as_bytes(), end.unwrap_or(0))
    }

    fn redact_json(&self, path: &str, json: &str) -> Option<String> {
        let cleaned = SecretCleaner::new(&self.redactor).redact_json(json.as_bytes());
        let cleaned =
            cleaned.inspect_err(|error| self.record_missing(format!("an object of {path}"), error));
        Some(String::from_utf8_lossy(&cleaned.ok()?).into_owned())
    }

    /// Returns the full path for `path`, and creates its parent directory. Records a gap and returns `None` if `path`
    /// is unsafe: it is built from names that the server sent, and could point outside the snapshot directory.
    fn prepare_path(&self, path: &str) -> io::Result<Option<PathBuf>> {
        let is_name =
            |part| matches!(part, Component::Normal(name) if name.len() <= MAX_FILE_NAME_BYTES);
        if !Path::new(path).components().all(is_name) || path.contains('\0') {
            self.record_missing(path, "no file can have this name");
            return Ok(None);
        }
        let full_path = self.directory.join(path);
        fs::create_dir_all(full_path.parent().unwrap_or(&self.directory))?;
        Ok(Some(full_path))
    }
}
