//! An on-disk cache of the suite binaries extracted from images.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use crate::error::ImageError;
use crate::manifest::{Digest, Platform};
use crate::release::Release;
use crate::scratch::LockedTempDir;

/// The file that lists a cache entry's image names, one per line.
const NAMES_FILE: &str = "images";

/// The file name of the suite's binary.
pub(crate) const E2E_TEST: &str = "e2e.test";

pub(crate) const KUBECTL: &str = "kubectl";

/// The binaries of a suite.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SuiteFiles {
    /// The path of the suite's binary, `e2e.test`.
    pub e2e_test: PathBuf,
    /// The `kubectl` of the same release, which some specs start.
    pub kubectl: Option<PathBuf>,
    /// Where the files are from: the name of the image, or a path.
    pub image: String,
    /// Whether the files already existed, so that nothing was downloaded or unpacked.
    pub cached: bool,
}

/// The cached suites of one release for this architecture: one directory per image, named by its digest.
pub(crate) struct SuiteCache {
    dir: PathBuf,
    prefix: String,
}

impl SuiteCache {
    pub(crate) fn new(cache: &Path, release: Release) -> Self {
        let prefix = format!("{release}-{}-", Platform::host().architecture);
        Self { dir: cache.join("suites"), prefix }
    }

    /// Creates a temporary directory on the cache's file system.
    pub(crate) fn create_scratch_dir(&self) -> Result<LockedTempDir, ImageError> {
        LockedTempDir::new(&self.dir)
    }

    /// The image names of all cached suites, each with its directory.
    pub(crate) fn names(&self) -> Vec<(String, PathBuf)> {
        let entries = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        let entries = entries.filter(|entry| {
            entry.file_name().to_str().is_some_and(|name| name.starts_with(&self.prefix))
        });
        let names_in = |dir: PathBuf| {
            let names = fs::read_to_string(dir.join(NAMES_FILE)).unwrap_or_default();
            names.lines().map(|name| (name.to_owned(), dir.clone())).collect::<Vec<_>>()
        };
        entries.flat_map(|entry| names_in(entry.path())).collect()
    }

    /// Finds a cached suite by image name.
    pub(crate) fn by_name(&self, name: &str) -> Option<PathBuf> {
        self.names().into_iter().find_map(|(other, dir)| (other == name).then_some(dir))
    }

    /// Finds a cached suite by digest, and moves `name` to it.
    pub(crate) fn by_digest(&self, digest: &Digest, name: &str) -> Option<PathBuf> {
        let dir = Some(self.entry_path(digest)).filter(|dir| dir.join(NAMES_FILE).is_file())?;
        // A name is needed only without a connection, so a cache that cannot be written still works.
        let _ = self.move_name(name, &dir);
        Some(dir)
    }

    /// Makes `name` a name of the suite in `dir`, and of no other one. A tag can be pushed again.
    fn move_name(&self, name: &str, dir: &Path) -> io::Result<()> {
        let names = self.names();
        if !names.iter().any(|(other, other_dir)| other == name && other_dir == dir) {
            File::options()
                .append(true)
                .open(dir.join(NAMES_FILE))?
                .write_all(format!("{name}\n").as_bytes())?;
        }
        for (_, outdated) in
            names.iter().filter(|(other, other_dir)| other == name && other_dir != dir)
        {
            let kept =
                names.iter().filter(|(other, other_dir)| other != name && other_dir == outdated);
            fs::write(
                outdated.join(NAMES_FILE),
                kept.map(|(name, _)| format!("{name}\n")).collect::<String>(),
            )?;
        }
        Ok(())
    }

    /// Atomically moves a directory with a complete suite into the cache.
    pub(crate) fn insert(
        &self,
        staged: &Path,
        digest: &Digest,
        name: &str,
    ) -> Result<PathBuf, ImageError> {
        let destination = self.entry_path(digest);
        let names = staged.join(NAMES_FILE);
        fs::write(&names, format!("{name}\n")).map_err(ImageError::writing(&names))?;
        let commit = || -> io::Result<()> {
            for entry in fs::read_dir(staged)? {
                File::open(entry?.path())?.sync_all()?;
            }
            File::open(staged)?.sync_all()?;
            match fs::rename(staged, &destination) {
                // Another process has cached the same suite in the meantime.
                Err(_) if destination.join(NAMES_FILE).is_file() => Ok(()),
                renamed => renamed.and_then(|()| File::open(&self.dir)?.sync_all()),
            }
        };
        commit().map_err(ImageError::writing(&destination))?;
        let _ = self.move_name(name, &destination);
        Ok(destination)
    }

    fn entry_path(&self, digest: &Digest) -> PathBuf {
        self.dir.join(format!("{}{}", self.prefix, &digest.hex()[..16]))
    }
}

pub(crate) fn suite_files_in(dir: &Path, image: String, cached: bool) -> SuiteFiles {
    let kubectl = dir.join(KUBECTL);
    SuiteFiles {
        e2e_test: dir.join(E2E_TEST),
        kubectl: kubectl.is_file().then_some(kubectl),
        image,
        cached,
    }
}
