//! Copies container images between registries, directories, and archives.

mod copy;
mod layout_writer;
mod platforms;
mod remote;
mod sources;
mod target;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use crate::error::ImageError;
use crate::layout::{ImageLayout, LayoutImage};
use crate::manifest::Platform;
use crate::names;
use crate::registry::RegistryAccess;
use crate::scratch::LockedTempDir;
use crate::source::SuiteSource;
use copy::copy_image;
use sources::ImageSources;
pub use target::MirrorTarget;
use target::MirrorWriter;

/// The images to copy, with their source and destination.
#[derive(Debug)]
pub struct MirrorRequest<'a> {
    /// The original references of the images, as the suite lists them.
    pub images: &'a [String],
    /// A directory or archive to copy from. By default, images come from their registries.
    pub from: Option<&'a Path>,
    /// The destination.
    pub to: &'a MirrorTarget,
    /// The platforms to copy, such as `linux/amd64`. Empty means all. The destination keeps its other platforms.
    pub platforms: &'a [String],
    /// A directory for temporary copies of blobs.
    pub cache: &'a Path,
}

/// A progress event while images are copied.
#[derive(Debug)]
pub enum MirrorEvent<'a> {
    /// Copying an image has started.
    Begun {
        /// The image.
        image: &'a str,
    },
    /// Part of an image was copied.
    Copying {
        /// The image.
        image: &'a str,
        /// Bytes copied so far.
        done: u64,
        /// Total bytes, across the image's platforms.
        total: u64,
    },
    /// Copying an image has succeeded or failed.
    Ended {
        /// The result.
        mirrored: &'a MirrorOutcome,
    },
}

/// The result of copying one image.
#[derive(Debug)]
pub struct MirrorOutcome {
    /// The image.
    pub image: String,
    /// Its name in the mirror.
    pub to: String,
    /// The number of bytes sent. Blobs that the mirror already had are not sent.
    pub result: Result<u64, ImageError>,
}

/// An image, and its name in the mirror.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedCopy {
    /// The image.
    pub image: String,
    /// Its name in the mirror.
    pub to: String,
}

/// Computes each image's name in the mirror.
///
/// # Errors
/// If an image reference is invalid, or two different images would get the same name.
pub fn plan_copies(images: &[String], to: &MirrorTarget) -> Result<Vec<PlannedCopy>, ImageError> {
    let mut image_by_mirror_name: BTreeMap<String, &String> = BTreeMap::new();
    let mut planned = Vec::new();
    for image in images {
        let name = to.mirrored_name(&names::parse_image(image)?);
        match image_by_mirror_name.insert(name.clone(), image) {
            Some(other) if other == image => continue,
            Some(other) => {
                return Err(ImageError::SameName {
                    first: other.clone(),
                    second: image.clone(),
                    name,
                });
            }
            None => planned.push(PlannedCopy { image: image.clone(), to: name }),
        }
    }
    Ok(planned)
}

/// Copies images. One failure does not stop the others, unless the destination is unreachable. Existing blobs are
/// skipped, so repeating the call resumes an interrupted copy.
///
/// # Errors
/// If nothing can be copied: a name is invalid, or the source or destination is unusable.
pub async fn mirror(
    request: &MirrorRequest<'_>,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<MirrorOutcome>, ImageError> {
    mirror_with(&RegistryAccess::from_environment(), request, on_event).await
}

/// Like [`mirror`], but takes the registry settings from `access` instead of the environment.
///
/// # Errors
/// As for [`mirror`].
pub(crate) async fn mirror_with(
    access: &RegistryAccess,
    request: &MirrorRequest<'_>,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<MirrorOutcome>, ImageError> {
    copy_all(access, request, plan_copies(request.images, request.to)?, None, &on_event).await
}

/// Like [`mirror`], for the images that the suite with the tag `tag` uses. `source` is the registry, archive, or
/// directory that holds the suite's own image. It is searched for the other images too.
///
/// # Errors
/// As for [`mirror`].
pub async fn mirror_release(
    request: &MirrorRequest<'_>,
    source: &SuiteSource,
    tag: &str,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<MirrorOutcome>, ImageError> {
    let access = RegistryAccess::from_environment();
    let planned = plan_copies(request.images, request.to)?;
    copy_all(&access, request, planned, Some((source, tag)), &on_event).await
}

/// Copies images to the names that the caller has chosen, which may be in several registries. `from`, `platforms`,
/// and `cache` are those of [`MirrorRequest`].
///
/// # Errors
/// As for [`mirror`].
pub async fn mirror_planned(
    planned: &[PlannedCopy],
    from: Option<&Path>,
    platforms: &[String],
    cache: &Path,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<MirrorOutcome>, ImageError> {
    let mut by_registry: BTreeMap<String, Vec<PlannedCopy>> = BTreeMap::new();
    let mut image_by_mirror_name = BTreeMap::new();
    for entry in planned {
        if let Some(other) = image_by_mirror_name
            .insert(&entry.to, &entry.image)
            .filter(|other| **other != entry.image)
        {
            let first = other.clone();
            let second = entry.image.clone();
            let name = entry.to.clone();
            return Err(ImageError::SameName { first, second, name });
        }
        let registry = names::parse_image(&entry.to)?.registry().to_owned();
        by_registry.entry(registry).or_default().push(entry.clone());
    }
    let access = RegistryAccess::from_environment();
    let mut outcomes = Vec::new();
    for (registry, planned) in by_registry {
        let to = MirrorTarget::Registry(registry);
        let request = MirrorRequest { images: &[], from, to: &to, platforms, cache };
        outcomes.extend(copy_all(&access, &request, planned, None, &on_event).await?);
    }
    Ok(outcomes)
}

async fn copy_all(
    access: &RegistryAccess,
    request: &MirrorRequest<'_>,
    planned: Vec<PlannedCopy>,
    suite: Option<(&SuiteSource, &str)>,
    on_event: &(impl Fn(MirrorEvent<'_>) + Send + Sync),
) -> Result<Vec<MirrorOutcome>, ImageError> {
    let platforms = request
        .platforms
        .iter()
        .map(|text| Platform::parse(text).ok_or_else(|| ImageError::NoPlatform(text.clone())));
    let platforms: Vec<Platform> = platforms.collect::<Result<_, _>>()?;
    let scratch = LockedTempDir::new(&request.cache.join("mirror"))?;
    let mut sources = ImageSources::open(access, request.from, suite, scratch.path())?;
    let mut target = MirrorWriter::open(access, request.to)?;
    let mut outcomes = Vec::new();
    for PlannedCopy { image, to } in planned {
        let reference = names::parse_image(&image)?;
        on_event(MirrorEvent::Begun { image: &image });
        let progress = |done, total| on_event(MirrorEvent::Copying { image: &image, done, total });
        let copy_one = async {
            let (source, manifest) = sources.find(&reference).await?;
            let name = names::parse_image(&to)?;
            copy_image(&source, &name, manifest, &platforms, &mut target, scratch.path(), &progress)
                .await
        };
        let result = copy_one.await;
        // If the destination is unreachable, stop now instead of waiting for the same timeout for every image.
        if matches!(&result, Err(ImageError::Unreachable { registry, .. }) if request.to.is_in_registry(registry))
        {
            return result.map(|_| outcomes);
        }
        let mirrored = MirrorOutcome { result, image: image.clone(), to };
        on_event(MirrorEvent::Ended { mirrored: &mirrored });
        outcomes.push(mirrored);
    }
    target.finish(outcomes.iter().all(|mirrored| mirrored.result.is_ok()))?;
    Ok(outcomes)
}

/// The names of the images in a directory or archive.
///
/// # Errors
/// When it cannot be read.
pub fn images_in(path: &Path, cache: &Path) -> Result<Vec<String>, ImageError> {
    let scratch = LockedTempDir::new(&cache.join("mirror"))?;
    let layout = ImageLayout::open(path, scratch.path())?;
    let names = layout.images().iter().flat_map(LayoutImage::full_names);
    let mut seen = BTreeSet::new();
    Ok(names.filter(|name| seen.insert(name.clone())).collect())
}

/// The directory in which an archive is assembled.
fn staging_dir(archive: &Path) -> PathBuf {
    let mut name = archive.as_os_str().to_owned();
    name.push(".partial");
    name.into()
}
