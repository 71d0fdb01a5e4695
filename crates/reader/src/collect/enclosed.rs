//! Reads the archives that lie among the files of a run, such as Sonobuoy's in the artifacts of a CI job.

use std::fs::File;
use std::io::{self, Read, Seek as _};
use std::path::Path;

use multibeam_conformance::input::{EntryFault, InputError};
use multibeam_files::sha256;

use super::ResultCollector;
use crate::archive::visit_archive_files;
use crate::error::ReadError;
use crate::files::{file_name_lossy, is_ignored_entry};
use crate::formats::{self, Format};
use crate::layout::{is_archive_name, name_without_extension, promises_results};
use crate::limits::MAX_INNER_ARCHIVES;
use crate::unpack::MAX_NESTED_ARCHIVES;

/// Where an archive of source code has reports that are only samples.
const SAMPLE_DIRS: [&str; 3] = ["testdata", "__fixtures__", "node_modules"];

impl ResultCollector<'_, '_> {
    /// Reads the results in an archive as if it were unpacked into a directory beside it. Most archives have logs or
    /// screenshots, so one that cannot be read is an error only if its name or its first files show results.
    pub(super) fn read_enclosed_archive(
        &mut self,
        relative_dir: &str,
        path: &Path,
        file: io::Result<File>,
        depth: usize,
    ) {
        let name = file_name_lossy(path);
        let file = match file {
            Ok(file) => file,
            Err(error) if promises_results(&name) => {
                return self.record_error(relative_dir, ReadError::io(path)(error));
            }
            Err(_) => return,
        };
        let top = Path::new(relative_dir).join(name_without_extension(path));
        let mut has_results = false;
        let visited =
            visit_archive_files(file, &path.display().to_string(), &mut |member, input| {
                let (member_dir, name) = member.rsplit_once('/').unwrap_or(("", member));
                let directory = top.join(member_dir);
                let directory = directory.to_string_lossy();
                let directory = directory.trim_end_matches('/');
                let path = path.join(member);
                if member
                    .split('/')
                    .any(|part| is_ignored_entry(part) || SAMPLE_DIRS.contains(&part))
                {
                    return;
                }
                if is_archive_name(name) {
                    has_results |= promises_results(name);
                    self.read_nested_archive(directory, &path, input, depth + 1);
                } else if formats::may_be_results(name) {
                    match spool_results(name, input) {
                        Ok(None) => {}
                        Ok(Some(mut copy)) => {
                            has_results |= !name.ends_with(".log");
                            if !self.is_unpacked(name, &copy) {
                                self.read_file(directory, &path, false, &mut copy);
                            }
                        }
                        Err(error) => self.record_error(directory, ReadError::io(&path)(error)),
                    }
                }
            });
        let error = match visited {
            Err(error @ InputError::Entry { fault: EntryFault::Link, .. }) => error.into(),
            Err(error) if has_results || promises_results(&name) => error.into(),
            Ok(false) if promises_results(&name) => ReadError::NoTests { path: path.to_owned() },
            // Sonobuoy also writes an archive if its plugins have failed to deliver.
            Ok(true) if !has_results && name.contains("_sonobuoy_") => {
                ReadError::NoTests { path: path.to_owned() }
            }
            _ => return,
        };
        self.record_error(relative_dir, error);
    }

    /// Reads an archive that is a member of another one.
    pub(super) fn read_nested_archive(
        &mut self,
        relative_dir: &str,
        path: &Path,
        input: &mut dyn Read,
        depth: usize,
    ) {
        self.nested_archives += 1;
        let file = if depth > MAX_NESTED_ARCHIVES || self.nested_archives > MAX_INNER_ARCHIVES {
            Err(io::Error::other("too many archives are nested in others"))
        } else {
            spool(input)
        };
        self.read_enclosed_archive(relative_dir, path, file, depth);
    }

    /// Whether a file outside of archives has this name and content.
    fn is_unpacked(&self, name: &str, mut member: &File) -> bool {
        let mut namesakes = self.unpacked.iter().filter(|path| path.ends_with(name)).peekable();
        if namesakes.peek().is_none() {
            return false;
        }
        let expected = sha256(member).ok();
        member.rewind().is_ok()
            && expected.is_some()
            && namesakes.any(|path| File::open(path).and_then(sha256).ok() == expected)
    }
}

/// A copy of a member, if it has results.
fn spool_results(name: &str, input: &mut dyn Read) -> io::Result<Option<File>> {
    match formats::detect_and_decode(name, false, input) {
        // A member that cannot be read means a damaged archive, which is judged as a whole.
        Err(_) | Ok((Format::Unrelated | Format::ProwStarted | Format::ProwFinished, _)) => {
            Ok(None)
        }
        Ok((_, mut content)) => spool(&mut content).map(Some),
    }
}

/// Copies a stream to a temporary file that has no name.
fn spool(input: &mut dyn Read) -> io::Result<File> {
    let mut file = tempfile::tempfile()?;
    io::copy(input, &mut file)?;
    file.rewind()?;
    Ok(file)
}
