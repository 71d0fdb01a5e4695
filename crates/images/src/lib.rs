//! Extracts a Kubernetes release's test suite from its container image, and mirrors the images that its specs use.
//!
//! This crate writes only inside the directories that it is given.
//!
//! No container runtime is needed. Images come from a registry, an archive, or a directory, and all content is verified
//! against its digest. Results are written atomically, and the next process removes a killed one's temporary files.

mod cache;
mod compat;
mod error;
mod extract;
mod files;
mod fuzzing;
mod layers;
mod layout;
mod limits;
mod manifest;
mod mirror;
mod names;
mod registry;
mod release;
mod scratch;
mod source;
mod store;
mod suite;
mod unpack;

#[cfg(test)]
mod tests;

pub use cache::SuiteFiles;
pub use error::ImageError;
pub use extract::Progress;
#[doc(hidden)]
pub use fuzzing::read_as_anything;
pub use mirror::{
    MirrorEvent, MirrorOutcome, MirrorTarget, Mirroring, PlannedCopy, images_in, mirror, mirror_as,
    mirror_with, plan,
};
pub use names::{in_repo_list, must_not_be_mirrored, repo_list, usual_repo_list};
pub use registry::RegistryAccess;
pub use release::release_of;
pub use source::SuiteSource;
pub use suite::{suite, suite_with};

pub use crate::compat::root_names::*;

/// For the other crates of Multibeam. It may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::mirror::mirror_release;
    pub use crate::names::{OFFICIAL_REGISTRY, conformance_image_name, suite_tag};
    pub use crate::registry::web::download_small_file;
    pub use crate::scratch::LockedTempDir;
    pub use crate::suite::{binaries_dir, fallback_patch_release, suite_image};
}
