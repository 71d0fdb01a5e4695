//! Merges the Go coverage profile of a suite process into the run's profile.
//!
//! Several workers may write the run's profile, and a resumed run appends to it. So a hidden sibling file serves as a
//! lock, and records which run the profile belongs to. If the existing profile belongs to another run, it is
//! overwritten rather than merged.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use multibeam_ginkgo::cover::merge;
use multibeam_model::{ProcessId, RunId};

use super::target::PreparedTarget;

/// The largest coverage profile that is read, in bytes.
const MAX_PROFILE_BYTES: u64 = 256 << 20;

/// The file name suffix of per-process profiles.
pub(super) fn profile_suffix(run: &RunId, process: ProcessId) -> String {
    format!(".{run}.{process}")
}

/// Merges the profile of a process that has exited, if it wrote one. On failure, the per-process file is kept.
pub(super) async fn merge_process_profile(
    target: &PreparedTarget,
    run: &RunId,
    process: ProcessId,
) {
    let Some(profile) = target.options.cover_profile() else { return };
    let profile = target.directory.join(profile);
    let mut process_profile = profile.clone().into_os_string();
    process_profile.push(profile_suffix(run, process));
    let process_profile = PathBuf::from(process_profile);
    let run = run.clone();
    let work = move || {
        if process_profile.exists()
            && let Err(error) = merge_into(&process_profile, &profile, &run)
        {
            tracing::error!(%error, "cannot add {} to {}", process_profile.display(), profile.display());
        }
    };
    // This only fails if the worker is shutting down.
    let _ = tokio::task::spawn_blocking(work).await;
}

fn merge_into(process_profile: &Path, profile: &Path, run: &RunId) -> io::Result<()> {
    // A device or a pipe is written to directly, because it must not be replaced. For the same reason, a symlink is
    // resolved below.
    if profile.exists() && !profile.is_file() {
        io::copy(
            &mut File::open(process_profile)?,
            &mut File::options().write(true).open(profile)?,
        )?;
        return fs::remove_file(process_profile);
    }
    File::options().append(true).create(true).open(profile)?;
    let profile = &fs::canonicalize(profile)?;
    let hidden_sibling = |extension: &str| {
        let mut name = OsString::from(".");
        name.push(profile.file_name().unwrap_or_default());
        name.push(extension);
        profile.with_file_name(name)
    };
    let mut options = File::options();
    let lock = options.read(true).write(true).create(true).open(hidden_sibling(".run"))?;
    lock.lock()?;
    let earlier = if read_bounded(&lock)? == run.0 {
        read_bounded(&File::open(profile)?)?
    } else {
        String::new()
    };
    let merged = merge(&[&earlier, &read_bounded(&File::open(process_profile)?)?])
        .map_err(io::Error::other)?;
    multibeam_files::AtomicFile::new(profile, hidden_sibling(".new")).write(merged)?;
    lock.set_len(0)?;
    lock.write_all_at(run.0.as_bytes(), 0)?;
    fs::remove_file(process_profile)
}

fn read_bounded(file: &File) -> io::Result<String> {
    if file.metadata()?.len() > MAX_PROFILE_BYTES {
        let message = format!("expected a profile of at most {MAX_PROFILE_BYTES} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    let mut text = String::new();
    file.take(MAX_PROFILE_BYTES).read_to_string(&mut text)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_symlink_to_the_profile_is_preserved() {
        let directory = tempfile::tempdir().unwrap();
        let [process_profile, link, real] =
            ["own", "link", "real"].map(|name| directory.path().join(name));
        std::os::unix::fs::symlink(&real, &link).unwrap();
        for _ in 0..2 {
            fs::write(&process_profile, "mode: count\na.go:1.1,2.2 1 1\n").unwrap();
            merge_into(&process_profile, &link, &RunId("r".to_owned())).unwrap();
        }
        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(real).unwrap(), "mode: count\na.go:1.1,2.2 1 2\n");
    }
}
