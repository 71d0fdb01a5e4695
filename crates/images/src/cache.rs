//! The suites that were taken out of images, kept for later runs.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use crate::error::ImageError;
use crate::manifest::{Digest, Platform};
use crate::release::Release;
use crate::scratch::Scratch;

/// The file with the names that an image was found under, one per line.
const NAMES: &str = "images";

/// The programs of a suite.
pub(crate) const E2E_TEST: &str = "e2e.test";

pub(crate) const KUBECTL: &str = "kubectl";

/// The programs of a suite.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SuiteFiles {
    /// The suite.
    pub e2e_test: PathBuf,
    /// The `kubectl` of the same release, which some specs start.
    pub kubectl: Option<PathBuf>,
    /// Where the files are from: the name of the image, or a path.
    pub image: String,
    /// Whether the files were there before, so that nothing was downloaded or unpacked.
    pub cached: bool,
}

/// The suites of one release for this machine: a folder for each image, named by its digest.
pub(crate) struct Cache {
    folder: PathBuf,
    prefix: String,
}

impl Cache {
    pub(crate) fn new(cache: &Path, release: Release) -> Self {
        let prefix = format!("{release}-{}-", Platform::here().architecture);
        Self { folder: cache.join("suites"), prefix }
    }

    /// A place for unfinished files on the same disk.
    pub(crate) fn scratch(&self) -> Result<Scratch, ImageError> {
        Scratch::new(&self.folder)
    }

    /// The suite that was found under a name before.
    pub(crate) fn by_name(&self, name: &str) -> Option<PathBuf> {
        let entries = fs::read_dir(&self.folder).ok()?.flatten();
        let mut ours = entries.filter(|entry| {
            entry.file_name().to_str().is_some_and(|name| name.starts_with(&self.prefix))
        });
        let knows = |folder: &PathBuf| {
            let names = fs::read_to_string(folder.join(NAMES)).unwrap_or_default();
            names.lines().any(|known| known == name)
        };
        ours.find_map(|entry| Some(entry.path()).filter(knows))
    }

    /// The suite of an image, which gets another name.
    pub(crate) fn by_digest(&self, digest: &Digest, name: &str) -> Option<PathBuf> {
        let folder = self.place(digest);
        let names = File::options().append(true).open(folder.join(NAMES));
        // If the name cannot be added, the registry is asked again next time.
        let _ = names.ok()?.write_all(format!("{name}\n").as_bytes());
        Some(folder)
    }

    /// Keeps a folder with a suite. It is either there as a whole, or not at all.
    pub(crate) fn keep(
        &self,
        whole: &Path,
        digest: &Digest,
        name: &str,
    ) -> Result<PathBuf, ImageError> {
        let place = self.place(digest);
        let names = whole.join(NAMES);
        fs::write(&names, format!("{name}\n")).map_err(ImageError::write(&names))?;
        let keep = || -> io::Result<()> {
            for entry in fs::read_dir(whole)? {
                File::open(entry?.path())?.sync_all()?;
            }
            File::open(whole)?.sync_all()?;
            match fs::rename(whole, &place) {
                // Another process was faster.
                Err(_) if place.join(NAMES).is_file() => Ok(()),
                renamed => renamed.and_then(|()| File::open(&self.folder)?.sync_all()),
            }
        };
        keep().map_err(ImageError::write(&place))?;
        Ok(place)
    }

    fn place(&self, digest: &Digest) -> PathBuf {
        self.folder.join(format!("{}{}", self.prefix, &digest.hex()[..16]))
    }
}

/// The programs in a folder.
pub(crate) fn programs(folder: &Path, image: String, cached: bool) -> SuiteFiles {
    let kubectl = folder.join(KUBECTL);
    SuiteFiles {
        e2e_test: folder.join(E2E_TEST),
        kubectl: kubectl.is_file().then_some(kubectl),
        image,
        cached,
    }
}
