//! Extracts a Kubernetes release's test suite from its container image, and mirrors the images that its specs use.
//!
//! This crate writes only inside the directories that it is given.
//!
//! No container runtime is needed. Images come from a registry, an archive, or a directory, and all content is verified
//! against its digest. Results are written atomically, and the next process removes a killed one's temporary files.

mod cache;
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
pub use extract::SuiteFetchProgress;
pub use fuzzing::read_as_anything;
pub use mirror::{
    MirrorEvent, MirrorOutcome, MirrorRequest, MirrorTarget, PlannedCopy, images_in, mirror,
    mirror_planned, plan_copies,
};
pub use names::{apply_repo_list, default_repo_list, must_not_be_mirrored, repo_list_for_mirror};
pub use registry::RegistryAccess;
pub use source::SuiteSource;

pub use mirror::mirror_release;
pub use names::{OFFICIAL_REGISTRY, conformance_image_name, conformance_image_tag};
pub use registry::web::download_small_file;
pub use scratch::LockedTempDir;
pub use suite::{binaries_dir, fallback_patch_release, fetch_current_suite, suite_image_name};
