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

    /// Finds a cached suite by image name.
    pub(crate) fn by_name(&self, name: &str) -> Option<PathBuf> {
        let entries = fs::read_dir(&self.dir).ok()?.flatten();
        let mut candidates = entries.filter(|entry| {
            entry.file_name().to_str().is_some_and(|name| name.starts_with(&self.prefix))
        });
        let has_name = |dir: &PathBuf| {
            let names = fs::read_to_string(dir.join(NAMES_FILE)).unwrap_or_default();
            names.lines().any(|line| line == name)
        };
        candidates.find_map(|entry| Some(entry.path()).filter(has_name))
    }

    /// Finds a cached suite by digest, and records `name` as another name for it.
    pub(crate) fn by_digest(&self, digest: &Digest, name: &str) -> Option<PathBuf> {
        let dir = self.entry_path(digest);
        let names = File::options().append(true).open(dir.join(NAMES_FILE));
        // A failed write is harmless: the next lookup by this name misses, and resolves the digest again.
        let _ = names.ok()?.write_all(format!("{name}\n").as_bytes());
        Some(dir)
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
