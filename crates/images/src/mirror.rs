//! Copying images to another registry, to a folder, or to an archive, and back.

mod copy;
mod layout_writer;
mod remote;
mod sources;
mod target;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use crate::error::ImageError;
use crate::layout::{Layout, LayoutImage};
use crate::manifest::Platform;
use crate::names;
use crate::registry::RegistryAccess;
use crate::scratch::LockedTempDir;
use crate::source::SuiteSource;
use copy::copy_image;
use sources::ImageSources;
pub use target::MirrorTarget;
use target::MirrorWriter;

/// What to copy, and where to.
#[derive(Debug)]
pub struct Mirroring<'a> {
    /// The images, by the names that the suite has for them.
    pub images: &'a [String],
    /// A folder or archive that has them. Without one, they come from their registries.
    pub from: Option<&'a Path>,
    /// Where the images go.
    pub to: &'a MirrorTarget,
    /// Only images for these platforms, such as `linux/amd64`. Without any, for all.
    pub platforms: &'a [String],
    /// A folder for blobs on their way between registries.
    pub cache: &'a Path,
}

/// What happens while images are copied.
#[derive(Debug)]
pub enum MirrorEvent<'a> {
    /// An image begins.
    Begun {
        /// The image.
        image: &'a str,
    },
    /// Some of it was copied.
    Copying {
        /// The image.
        image: &'a str,
        /// Bytes that are there.
        done: u64,
        /// Bytes of all its platforms.
        total: u64,
    },
    /// It is there, or it failed.
    Ended {
        /// The result.
        mirrored: &'a MirrorOutcome,
    },
}

/// An image that was copied, or was not.
#[derive(Debug)]
pub struct MirrorOutcome {
    /// The image.
    pub image: String,
    /// Its name in the mirror.
    pub to: String,
    /// How many bytes were sent. What was there already was not sent again.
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

/// Where each image would go.
///
/// # Errors
/// When one is no name of an image, or when two different ones would get the same name.
pub fn plan(images: &[String], to: &MirrorTarget) -> Result<Vec<PlannedCopy>, ImageError> {
    let mut taken: BTreeMap<String, &String> = BTreeMap::new();
    let mut planned = Vec::new();
    for image in images {
        let name = to.mirrored_name(&names::parse_image(image)?);
        match taken.insert(name.clone(), image) {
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

/// Copies images. One that fails does not stop the others, unless the place for all of them cannot be reached.
/// What is there already is not sent again, so the same call goes on where an earlier one stopped.
///
/// # Errors
/// When nothing can be copied at all: a wrong name, or a place that cannot be read or written.
pub async fn mirror(
    request: &Mirroring<'_>,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<MirrorOutcome>, ImageError> {
    mirror_with(&RegistryAccess::from_environment(), request, on_event).await
}

/// Like [`mirror`], with other settings for registries than those of this process.
///
/// # Errors
/// As for [`mirror`].
pub async fn mirror_with(
    access: &RegistryAccess,
    request: &Mirroring<'_>,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<MirrorOutcome>, ImageError> {
    copy_all(access, request, plan(request.images, request.to)?, None, &on_event).await
}

/// Like [`mirror`], for the images of the suite with this tag. They are also looked for in the suite's `source`.
///
/// # Errors
/// As for [`mirror`].
pub async fn mirror_release(
    request: &Mirroring<'_>,
    source: &SuiteSource,
    tag: &str,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<MirrorOutcome>, ImageError> {
    let (access, planned) = (RegistryAccess::from_environment(), plan(request.images, request.to)?);
    copy_all(&access, request, planned, Some((source, tag)), &on_event).await
}

/// Copies images to the names that the caller has chosen, which may be in several registries. `from`, `platforms`,
/// and `cache` are those of [`Mirroring`].
///
/// # Errors
/// As for [`mirror`].
pub async fn mirror_as(
    planned: &[PlannedCopy],
    from: Option<&Path>,
    platforms: &[String],
    cache: &Path,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<MirrorOutcome>, ImageError> {
    let mut by_registry: BTreeMap<String, Vec<PlannedCopy>> = BTreeMap::new();
    let mut taken = BTreeMap::new();
    for entry in planned {
        if let Some(other) =
            taken.insert(&entry.to, &entry.image).filter(|other| **other != entry.image)
        {
            let (first, second, name) = (other.clone(), entry.image.clone(), entry.to.clone());
            return Err(ImageError::SameName { first, second, name });
        }
        let registry = names::parse_image(&entry.to)?.registry().to_owned();
        by_registry.entry(registry).or_default().push(entry.clone());
    }
    let (access, mut outcomes) = (RegistryAccess::from_environment(), Vec::new());
    for (registry, planned) in by_registry {
        let to = MirrorTarget::Registry(registry);
        let request = Mirroring { images: &[], from, to: &to, platforms, cache };
        outcomes.extend(copy_all(&access, &request, planned, None, &on_event).await?);
    }
    Ok(outcomes)
}

async fn copy_all(
    access: &RegistryAccess,
    request: &Mirroring<'_>,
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
        // Nobody wants to wait for it once more for each image.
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

/// The images in a folder or archive, by name.
///
/// # Errors
/// When it cannot be read.
pub fn images_in(path: &Path, cache: &Path) -> Result<Vec<String>, ImageError> {
    let scratch = LockedTempDir::new(&cache.join("mirror"))?;
    let layout = Layout::open(path, scratch.path())?;
    let (names, mut seen) =
        (layout.images().iter().flat_map(LayoutImage::full_names), BTreeSet::new());
    Ok(names.filter(|name| seen.insert(name.clone())).collect())
}

/// The folder in which an archive grows.
fn staging_dir(archive: &Path) -> PathBuf {
    let mut name = archive.as_os_str().to_owned();
    name.push(".partial");
    name.into()
}
