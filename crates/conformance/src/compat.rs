//! What earlier releases offered, in terms of what has replaced it.

use std::path::PathBuf;

use crate::catalog::Lists;

impl Lists {
    /// The file in which to keep the list that a suite of this version prints. `None` if it is built in or kept
    /// already, or if the version is not exactly a release: a vendor's build may have other tests.
    #[must_use]
    pub fn place_for(&self, version: &str) -> Option<PathBuf> {
        self.slot(version, false).filter(|(_, kept)| kept.is_none()).map(|(path, _)| path)
    }
}
