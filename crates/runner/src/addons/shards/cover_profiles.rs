//! Merges Go coverage profiles across processes, packages, and CI jobs.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use multibeam_files::sha256;
use multibeam_ginkgo::cover;
use multibeam_shards::command::CommandRecord;
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::files::{read_error, read_limited};

/// The file name of a job's profile in one of its runs, and of the combined profile in a merged run.
pub(super) const COVER_PROFILE_FILE: &str = "coverprofile.out";

const MAX_PROFILE_BYTES: usize = 256 << 20;

/// Merges the profiles at `paths`, skipping missing files. Returns `None` if all are missing.
///
/// # Errors
/// When a profile cannot be read, or the profiles are incompatible.
pub fn merge_coverage_profiles(paths: &[PathBuf]) -> Result<Option<String>, Error> {
    let mut profiles = Vec::new();
    for path in paths.iter().filter(|path| path.symlink_metadata().is_ok_and(|file| file.is_file()))
    {
        let bytes = read_limited(path, MAX_PROFILE_BYTES)
            .map_err(|error| read_error(ErrorKind::Environment, path, error))?;
        profiles.push(String::from_utf8_lossy(&bytes).into_owned());
    }
    let merged = cover::merge(&profiles.iter().map(String::as_str).collect::<Vec<_>>())
        .map_err(|error| Error::input("cannot merge coverage profiles").caused_by(error))?;
    Ok((!profiles.is_empty()).then_some(merged))
}

/// The profile path for a `ginkgo` command that started no run, such as one with only plain Go tests. `record_path` is
/// its command record, the file that says how the command finished.
pub(super) fn standalone_profile_path(record_path: &Path) -> PathBuf {
    record_path.with_extension(COVER_PROFILE_FILE)
}

/// Collects the profiles that are stored next to command records, outside any run.
#[derive(Default)]
pub(super) struct StandaloneProfiles(Vec<(CommandRecord, Option<PathBuf>)>);

impl StandaloneProfiles {
    /// Adds `record`, which was read from `path`. Fails if the record's profile is missing or damaged.
    pub(super) fn add(&mut self, record: &CommandRecord, path: &Path) -> io::Result<()> {
        let profile =
            record.coverage_profile_sha256.is_some().then(|| standalone_profile_path(path));
        let file = profile.as_ref().filter(|profile| profile.is_file());
        if file.map(|file| File::open(file).and_then(sha256)).transpose()?
            != record.coverage_profile_sha256
        {
            return Err(io::Error::other("its coverage profile is missing or damaged"));
        }
        self.0.push((record.clone(), profile));
        Ok(())
    }

    /// The profiles of the latest attempt of each command.
    pub(super) fn into_latest(mut self) -> Vec<PathBuf> {
        self.0.sort_by_key(|(record, profile)| (record.started.to_unix(), profile.is_some()));
        let by_command: BTreeMap<_, _> =
            self.0.into_iter().map(|(record, profile)| (record.key, profile)).collect();
        by_command.into_values().flatten().collect()
    }
}
