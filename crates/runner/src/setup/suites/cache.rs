//! The directory in which discovery caches what it finds, for all runs of a user.

use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use nix::unistd::{AccessFlags, Uid, access, getuid};

use crate::support::notice::Notices;

static FOUND: OnceLock<PathBuf> = OnceLock::new();

/// The cache directory. If the usual one cannot be used, it is a temporary directory, and a note is sent
/// once. Discovery is then only repeated after a restart of the host.
pub fn directory(notices: &Notices) -> PathBuf {
    let find = || {
        let usual = usual(|name| std::env::var_os(name));
        let (directory, instead) = choose(usual, &std::env::temp_dir(), getuid());
        if let Some(instead) = instead {
            notices.note(instead);
        }
        directory
    };
    FOUND.get_or_init(find).clone()
}

/// The cache directory for a command that only reads: nothing is created, and no note is sent.
pub(crate) fn for_reading() -> Option<PathBuf> {
    FOUND.get().cloned().or_else(|| usual(|name| std::env::var_os(name)))
}

/// The cache directory of the XDG base directory specification.
fn usual(variable: impl Fn(&str) -> Option<OsString>) -> Option<PathBuf> {
    // The specification says to ignore relative paths.
    let path = |name| variable(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let base = path("XDG_CACHE_HOME").or_else(|| Some(path("HOME")?.join(".cache")))?;
    Some(base.join("multibeam"))
}

/// The usual directory if it is writable; else a directory in `temporary`, and a note about it.
fn choose(usual: Option<PathBuf>, temporary: &Path, user: Uid) -> (PathBuf, Option<String>) {
    let reason = match usual {
        Some(usual) => match writable(&usual) {
            Ok(()) => return (usual, None),
            Err(error) => {
                format!("the cache directory {} cannot be used ({error})", usual.display())
            }
        },
        None => "neither XDG_CACHE_HOME nor HOME is set to an absolute path".to_owned(),
    };
    let instead = temporary.join(format!("multibeam-{user}"));
    let instead = match own(&instead, user) {
        Ok(()) => instead,
        // It belongs to somebody else, so it cannot be trusted.
        Err(_) => fresh(temporary, user),
    };
    let note = format!(
        "{reason}; using {} (hint: set XDG_CACHE_HOME to another directory)",
        instead.display()
    );
    (instead, Some(note))
}

/// A new directory for this process alone.
fn fresh(temporary: &Path, user: Uid) -> PathBuf {
    let names = (0..).map(|n: u64| format!("multibeam-{user}-{}-{n}", std::process::id()));
    let taken = |made: &io::Result<()>| {
        made.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::AlreadyExists)
    };
    let mut tried = names.map(|name| {
        let directory = temporary.join(name);
        let made = DirBuilder::new().mode(0o700).create(&directory);
        (directory, made)
    });
    // If no directory can be made, nothing is cached.
    let found = tried.find(|(_, made)| !taken(made));
    found.map(|(directory, _)| directory).unwrap_or_default()
}

/// Makes a directory, and checks that this user can write to it.
fn writable(directory: &Path) -> io::Result<()> {
    multibeam_files::create_private_dir(directory)?;
    access(directory, AccessFlags::W_OK | AccessFlags::X_OK).map_err(io::Error::from)
}

/// Makes a directory that only this user can write to, or checks that an existing one is like that: in a
/// directory for everybody, somebody else may have made it.
pub(crate) fn own(directory: &Path, user: Uid) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(directory) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let found = fs::symlink_metadata(directory)?;
    if !found.is_dir() || found.uid() != user.as_raw() || found.mode() & 0o022 != 0 {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    writable(directory)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables<'a>(set: &'a [(&'a str, &'a str)]) -> impl Fn(&str) -> Option<OsString> + 'a {
        |name| set.iter().find(|(known, _)| *known == name).map(|(_, value)| value.into())
    }

    #[test]
    fn the_environment_names_the_usual_place() {
        let usual = |set: &[(&str, &str)]| usual(variables(set));
        let at = |path: &str| Some(PathBuf::from(path));
        assert_eq!(usual(&[("XDG_CACHE_HOME", "/c"), ("HOME", "/h")]), at("/c/multibeam"));
        assert_eq!(usual(&[("XDG_CACHE_HOME", ""), ("HOME", "/h")]), at("/h/.cache/multibeam"));
        assert_eq!(usual(&[("XDG_CACHE_HOME", "relative")]), None);
        assert_eq!(usual(&[]), None);
    }

    #[test]
    fn without_a_usable_place_the_temporary_files_are_one() {
        let here = tempfile::tempdir().unwrap();
        let (user, here) = (getuid(), here.path());
        let good = here.join("cache/multibeam");
        assert_eq!(choose(Some(good.clone()), here, user), (good.clone(), None));
        assert!(good.is_dir());

        let file = here.join("file");
        fs::write(&file, "").unwrap();
        let instead = here.join(format!("multibeam-{user}"));
        for (usual, reason) in [(None, "neither"), (Some(file.join("multibeam")), "cannot be used")]
        {
            let (found, note) = choose(usual, here, user);
            assert_eq!(found, instead);
            let note = note.unwrap();
            assert!(note.contains(reason) && note.contains(&*instead.to_string_lossy()), "{note}");
        }
        assert_eq!(fs::metadata(&instead).unwrap().mode() & 0o777, 0o700);
    }

    #[test]
    fn a_directory_that_others_can_write_to_is_not_trusted() {
        use std::os::unix::fs::PermissionsExt as _;

        let here = tempfile::tempdir().unwrap();
        let (user, here) = (getuid(), here.path());
        let shared = here.join(format!("multibeam-{user}"));
        fs::create_dir(&shared).unwrap();
        fs::set_permissions(&shared, fs::Permissions::from_mode(0o777)).unwrap();
        let (found, note) = choose(None, here, user);
        assert_ne!(found, shared);
        assert_eq!(fs::metadata(&found).unwrap().mode() & 0o777, 0o700);
        assert_ne!(choose(None, here, user).0, found, "nor is one that was there before");
        assert!(note.unwrap().contains(&*found.to_string_lossy()));
    }
}
