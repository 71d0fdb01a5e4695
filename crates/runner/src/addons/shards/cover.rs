//! Adds up Go's coverage profiles: those of processes, of packages, and of the jobs of a merge.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use multibeam_ginkgo::cover;
use multibeam_reader::checksums::sha256;
use multibeam_shards::command::CommandRecord;

use crate::support::error::{Error, ErrorKind};
use crate::support::files::{read, read_error};

/// The profile of a job in one of its runs, and the sum of all jobs in the merged run.
pub(super) const COVER_PROFILE: &str = "coverprofile.out";

/// The largest profile that is read.
const MAX_PROFILE_BYTES: usize = 256 << 20;

/// The sum of those profiles that exist, or `None` if none does.
///
/// # Errors
/// When one cannot be read, or they do not fit together.
pub fn merge_coverage_profiles(paths: &[PathBuf]) -> Result<Option<String>, Error> {
    let mut profiles = Vec::new();
    for path in paths.iter().filter(|path| path.symlink_metadata().is_ok_and(|file| file.is_file()))
    {
        let bytes = read(path, MAX_PROFILE_BYTES)
            .map_err(|error| read_error(ErrorKind::Environment, path, error))?;
        profiles.push(String::from_utf8_lossy(&bytes).into_owned());
    }
    let merged = cover::merge(&Vec::from_iter(profiles.iter().map(String::as_str)))
        .map_err(|error| Error::input("cannot merge coverage profiles").caused_by(error))?;
    Ok((!profiles.is_empty()).then_some(merged))
}

/// The profile of a command without a run, such as one with only plain Go tests. `record_path` is the file of its record.
pub(super) fn standalone_profile_path(record_path: &Path) -> PathBuf {
    record_path.with_extension(COVER_PROFILE)
}

/// Collects the profiles that lie beside the records of commands.
#[derive(Default)]
pub(super) struct StandaloneProfiles(Vec<(CommandRecord, Option<PathBuf>)>);

impl StandaloneProfiles {
    /// Adds the record in the file `path`. It is an error if the profile that it names is missing or damaged.
    pub(super) fn add(&mut self, record: &CommandRecord, path: &Path) -> io::Result<()> {
        let profile = record.profile.is_some().then(|| standalone_profile_path(path));
        let file = profile.as_ref().filter(|profile| profile.is_file());
        if file.map(|file| File::open(file).and_then(sha256)).transpose()? != record.profile {
            return Err(io::Error::other("its coverage profile is missing or damaged"));
        }
        self.0.push((record.clone(), profile));
        Ok(())
    }

    /// The profiles of the last try of each command.
    pub(super) fn into_latest(mut self) -> Vec<PathBuf> {
        self.0.sort_by_key(|(record, profile)| (record.started.to_unix(), profile.is_some()));
        let by_command = self.0.into_iter().map(|(record, profile)| (record.key, profile));
        BTreeMap::from_iter(by_command).into_values().flatten().collect()
    }
}
