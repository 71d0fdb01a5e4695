//! Locates the per-user cache directory, which holds downloaded suites and their spec lists.

use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use multibeam_text::with_hint;
use nix::unistd::{AccessFlags, Uid, access, getuid};

use crate::notice::Notices;

static CACHE_DIR: OnceLock<PathBuf> = OnceLock::new();

/// The cache directory. If the default is unusable, this falls back to a temporary directory, and sends a note once.
/// The cache then lasts until the host restarts.
pub fn directory(notices: &Notices) -> PathBuf {
    let find = || {
        let default_dir = xdg_cache_dir(|name| std::env::var_os(name));
        let (directory, note) = choose_directory(default_dir, &std::env::temp_dir(), getuid());
        if let Some(note) = note {
            notices.note(note);
        }
        directory
    };
    CACHE_DIR.get_or_init(find).clone()
}

/// The cache directory for a command that only reads: nothing is created, and no note is sent.
pub fn directory_for_reading() -> Option<PathBuf> {
    CACHE_DIR.get().cloned().or_else(|| xdg_cache_dir(|name| std::env::var_os(name)))
}

/// The cache directory of the XDG base directory specification.
fn xdg_cache_dir(variable: impl Fn(&str) -> Option<OsString>) -> Option<PathBuf> {
    // The specification says to ignore relative paths.
    let path = |name| variable(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let base = path("XDG_CACHE_HOME").or_else(|| Some(path("HOME")?.join(".cache")))?;
    Some(base.join("multibeam"))
}

/// The default directory if it is writable; else a directory in `temp_root`, and a note about it.
fn choose_directory(
    default_dir: Option<PathBuf>,
    temp_root: &Path,
    user: Uid,
) -> (PathBuf, Option<String>) {
    let reason = match default_dir {
        Some(default_dir) => match ensure_writable(&default_dir) {
            Ok(()) => return (default_dir, None),
            Err(error) => {
                format!("the cache directory {} cannot be used ({error})", default_dir.display())
            }
        },
        None => "neither XDG_CACHE_HOME nor HOME is set to an absolute path".to_owned(),
    };
    let fallback = temp_root.join(format!("multibeam-{user}"));
    let fallback = match ensure_private_dir(&fallback, user) {
        Ok(()) => fallback,
        // The directory may belong to another user, so it cannot be trusted.
        Err(_) => create_unique_dir(temp_root, user),
    };
    let note = with_hint(
        format!("{reason}; using {}", fallback.display()),
        "set XDG_CACHE_HOME to another directory",
    );
    (fallback, Some(note))
}

/// A new directory for this process alone.
fn create_unique_dir(temp_root: &Path, user: Uid) -> PathBuf {
    let names = (0..).map(|n: u64| format!("multibeam-{user}-{}-{n}", std::process::id()));
    let is_taken = |created: &io::Result<()>| {
        created.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::AlreadyExists)
    };
    let mut attempts = names.map(|name| {
        let directory = temp_root.join(name);
        let created = DirBuilder::new().mode(0o700).create(&directory);
        (directory, created)
    });
    // Any error other than `AlreadyExists` also ends the search. The returned directory then does not exist, and
    // nothing gets cached.
    let first_free = attempts.find(|(_, created)| !is_taken(created));
    first_free.map(|(directory, _)| directory).unwrap_or_default()
}

/// Creates a directory, and checks that this user can write to it.
fn ensure_writable(directory: &Path) -> io::Result<()> {
    multibeam_files::create_private_dir(directory)?;
    access(directory, AccessFlags::W_OK | AccessFlags::X_OK).map_err(io::Error::from)
}

/// Creates a directory that only this user can write to. If it already exists, checks its owner and permissions,
/// because another user may have created it in a shared parent such as `/tmp`.
pub fn ensure_private_dir(directory: &Path, user: Uid) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(directory) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let metadata = fs::symlink_metadata(directory)?;
    if !metadata.is_dir() || metadata.uid() != user.as_raw() || metadata.mode() & 0o022 != 0 {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    ensure_writable(directory)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables<'a>(set: &'a [(&'a str, &'a str)]) -> impl Fn(&str) -> Option<OsString> + 'a {
        |name| set.iter().find(|(key, _)| *key == name).map(|(_, value)| value.into())
    }

    #[test]
    fn the_environment_names_the_default_directory() {
        let default_dir = |set: &[(&str, &str)]| xdg_cache_dir(variables(set));
        let at = |path: &str| Some(PathBuf::from(path));
        assert_eq!(default_dir(&[("XDG_CACHE_HOME", "/c"), ("HOME", "/h")]), at("/c/multibeam"));
        assert_eq!(
            default_dir(&[("XDG_CACHE_HOME", ""), ("HOME", "/h")]),
            at("/h/.cache/multibeam")
        );
        assert_eq!(default_dir(&[("XDG_CACHE_HOME", "relative")]), None);
        assert_eq!(default_dir(&[]), None);
    }

    #[test]
    fn an_unusable_cache_falls_back_to_a_temporary_directory() {
        let temp_dir = tempfile::tempdir().unwrap();
        let (user, temp_dir) = (getuid(), temp_dir.path());
        let good = temp_dir.join("cache/multibeam");
        assert_eq!(choose_directory(Some(good.clone()), temp_dir, user), (good.clone(), None));
        assert!(good.is_dir());

        let file = temp_dir.join("file");
        fs::write(&file, "").unwrap();
        let fallback = temp_dir.join(format!("multibeam-{user}"));
        for (default_dir, reason) in
            [(None, "neither"), (Some(file.join("multibeam")), "cannot be used")]
        {
            let (chosen, note) = choose_directory(default_dir, temp_dir, user);
            assert_eq!(chosen, fallback);
            let note = note.unwrap();
            assert!(note.contains(reason) && note.contains(&*fallback.to_string_lossy()), "{note}");
        }
        assert_eq!(fs::metadata(&fallback).unwrap().mode() & 0o777, 0o700);
    }

    #[test]
    fn a_directory_that_others_can_write_to_is_not_trusted() {
        use std::os::unix::fs::PermissionsExt as _;

        let temp_dir = tempfile::tempdir().unwrap();
        let (user, temp_dir) = (getuid(), temp_dir.path());
        let shared = temp_dir.join(format!("multibeam-{user}"));
        fs::create_dir(&shared).unwrap();
        fs::set_permissions(&shared, fs::Permissions::from_mode(0o777)).unwrap();
        let (chosen, note) = choose_directory(None, temp_dir, user);
        assert_ne!(chosen, shared);
        assert_eq!(fs::metadata(&chosen).unwrap().mode() & 0o777, 0o700);
        assert_ne!(
            choose_directory(None, temp_dir, user).0,
            chosen,
            "nor is one that was there before"
        );
        assert!(note.unwrap().contains(&*chosen.to_string_lossy()));
    }
}
