//! Adds the coverage profile of a process to that of its run.
//!
//! Several workers may write the same file, and a resumed run goes on with it. So a hidden file beside it is
//! their lock, and says which run the profile is of. The profile of another run is replaced.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use multibeam_ginkgo::cover::merge;
use multibeam_model::{ProcessId, RunId};

use super::target::Target;

/// The largest coverage profile that is read, in bytes.
const PROFILE_BYTES: u64 = 256 << 20;

/// What the names of a process's own profiles end with.
pub(super) fn suffix(run: &RunId, process: ProcessId) -> String {
    format!(".{run}.{process}")
}

/// Adds the profile of a process that has ended, if it wrote one. If that fails, its own file stays.
pub(super) async fn collect(target: &Target, run: &RunId, process: ProcessId) {
    let Some(profile) = target.options.cover_profile() else { return };
    let profile = target.directory.join(profile);
    let mut own = profile.clone().into_os_string();
    own.push(suffix(run, process));
    let (own, run) = (PathBuf::from(own), run.clone());
    let work = move || {
        if own.exists()
            && let Err(error) = add(&own, &profile, &run)
        {
            tracing::error!(%error, "cannot add {} to {}", own.display(), profile.display());
        }
    };
    // This only fails if the worker is ending.
    let _ = tokio::task::spawn_blocking(work).await;
}

fn add(own: &Path, profile: &Path, run: &RunId) -> io::Result<()> {
    // A link stays a link, and a device or a pipe is not replaced.
    if profile.exists() && !profile.is_file() {
        io::copy(&mut File::open(own)?, &mut File::options().write(true).open(profile)?)?;
        return fs::remove_file(own);
    }
    File::options().append(true).create(true).open(profile)?;
    let profile = &fs::canonicalize(profile)?;
    let beside = |end: &str| {
        let mut name = OsString::from(".");
        name.push(profile.file_name().unwrap_or_default());
        name.push(end);
        profile.with_file_name(name)
    };
    let mut options = File::options();
    let lock = options.read(true).write(true).create(true).open(beside(".run"))?;
    lock.lock()?;
    let earlier = if read(&lock)? == run.0 { read(&File::open(profile)?)? } else { String::new() };
    let sum = merge(&[&earlier, &read(&File::open(own)?)?]).map_err(io::Error::other)?;
    multibeam_files::AtomicFile::new(profile, beside(".new")).write(sum)?;
    lock.set_len(0)?;
    lock.write_all_at(run.0.as_bytes(), 0)?;
    fs::remove_file(own)
}

fn read(file: &File) -> io::Result<String> {
    if file.metadata()?.len() > PROFILE_BYTES {
        let message = format!("expected a profile of at most {PROFILE_BYTES} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    let mut text = String::new();
    file.take(PROFILE_BYTES).read_to_string(&mut text)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_to_the_profile_stays() {
        let directory = tempfile::tempdir().unwrap();
        let [own, link, real] = ["own", "link", "real"].map(|name| directory.path().join(name));
        std::os::unix::fs::symlink(&real, &link).unwrap();
        for _ in 0..2 {
            fs::write(&own, "mode: count\na.go:1.1,2.2 1 1\n").unwrap();
            add(&own, &link, &RunId("r".to_owned())).unwrap();
        }
        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(real).unwrap(), "mode: count\na.go:1.1,2.2 1 2\n");
    }
}
