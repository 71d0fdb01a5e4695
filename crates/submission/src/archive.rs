//! Packs a conformance submission into a tar archive, and computes file checksums.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Read, Write};

use multibeam_run_format::archive::Archive;
use multibeam_run_format::{ArchiveInput, ExportError};

use crate::plan::Submission;

const SHA256_HEX_LEN: usize = 64;

/// Writes a compressed tar archive with the files of a submission in `vX.Y/PRODUCT`. All files are dated to the end of
/// the submission's tests, so the archive is reproducible.
///
/// # Errors
/// When a file cannot be read or changes in the meantime, or the output cannot be written.
pub fn write(
    submission: &Submission<'_>,
    files: &mut [ArchiveInput<'_>],
    out: impl Write,
) -> Result<(), ExportError> {
    let mut archive = Archive::new(out, submission.target.time());
    for ArchiveInput { name, bytes, content } in files {
        let path = format!("{}/{name}", submission.directory());
        archive.add_file(&path, ArchiveInput { name, bytes: *bytes, content: &mut **content })?;
    }
    archive.end()
}

/// Checksums of files by path, in the format of `sha256sum --check`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checksums(BTreeMap<String, String>);

impl Checksums {
    /// Parses the [`Display`](fmt::Display) format. Other lines are ignored.
    pub fn parse(text: &str) -> Self {
        let line = |line: &str| {
            let (sum, path) = line.split_once("  ")?;
            let is_sha256 =
                sum.len() == SHA256_HEX_LEN && sum.bytes().all(|byte| byte.is_ascii_hexdigit());
            is_sha256.then(|| (path.to_owned(), sum.to_owned()))
        };
        Self(text.lines().filter_map(line).collect())
    }

    /// Whether there are no checksums.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a file. It replaces an earlier one with the same path.
    ///
    /// # Errors
    /// When the content cannot be read.
    pub fn add(&mut self, path: String, content: impl Read) -> io::Result<()> {
        self.0.insert(path, multibeam_files::sha256(content)?);
        Ok(())
    }

    /// Removes the checksums of all files for which `keep` is false.
    pub fn retain(&mut self, mut keep: impl FnMut(&str) -> bool) {
        self.0.retain(|path, _| keep(path));
    }
}

impl fmt::Display for Checksums {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(path, sum)| writeln!(f, "{sum}  {path}"))
    }
}
