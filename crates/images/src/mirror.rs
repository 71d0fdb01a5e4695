//! Copying images to another registry, to a folder, or to an archive, and back.

mod copy;
mod folder;
mod remote;
mod sources;
mod target;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use crate::error::ImageError;
use crate::layout::{Layout, Listed};
use crate::manifest::Platform;
use crate::names;
use crate::registry::RegistryAccess;
use crate::scratch::Scratch;
use crate::source::SuiteSource;
use copy::copy;
use sources::Sources;
pub use target::MirrorTarget;
use target::Target;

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
        mirrored: &'a Mirrored,
    },
}

/// An image that was copied, or was not.
#[derive(Debug)]
pub struct Mirrored {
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
        let name = to.name(&names::image(image)?);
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
    what: &Mirroring<'_>,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<Mirrored>, ImageError> {
    mirror_with(&RegistryAccess::from_environment(), what, on_event).await
}

/// Like [`mirror`], with other settings for registries than those of this process.
///
/// # Errors
/// As for [`mirror`].
pub async fn mirror_with(
    access: &RegistryAccess,
    what: &Mirroring<'_>,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<Mirrored>, ImageError> {
    copy_all(access, what, plan(what.images, what.to)?, None, &on_event).await
}

/// Like [`mirror`], for the images of the suite with this tag. They are also looked for in the suite's `source`.
///
/// # Errors
/// As for [`mirror`].
pub async fn mirror_release(
    what: &Mirroring<'_>,
    source: &SuiteSource,
    tag: &str,
    on_event: impl Fn(MirrorEvent<'_>) + Send + Sync,
) -> Result<Vec<Mirrored>, ImageError> {
    let (access, planned) = (RegistryAccess::from_environment(), plan(what.images, what.to)?);
    copy_all(&access, what, planned, Some((source, tag)), &on_event).await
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
) -> Result<Vec<Mirrored>, ImageError> {
    let mut by_registry: BTreeMap<String, Vec<PlannedCopy>> = BTreeMap::new();
    let mut taken = BTreeMap::new();
    for one in planned {
        if let Some(other) = taken.insert(&one.to, &one.image).filter(|other| **other != one.image)
        {
            let (first, second, name) = (other.clone(), one.image.clone(), one.to.clone());
            return Err(ImageError::SameName { first, second, name });
        }
        let registry = names::image(&one.to)?.registry().to_owned();
        by_registry.entry(registry).or_default().push(one.clone());
    }
    let (access, mut all) = (RegistryAccess::from_environment(), Vec::new());
    for (registry, planned) in by_registry {
        let to = MirrorTarget::Registry(registry);
        let what = Mirroring { images: &[], from, to: &to, platforms, cache };
        all.extend(copy_all(&access, &what, planned, None, &on_event).await?);
    }
    Ok(all)
}

async fn copy_all(
    access: &RegistryAccess,
    what: &Mirroring<'_>,
    planned: Vec<PlannedCopy>,
    suite: Option<(&SuiteSource, &str)>,
    on_event: &(impl Fn(MirrorEvent<'_>) + Send + Sync),
) -> Result<Vec<Mirrored>, ImageError> {
    let platforms = what
        .platforms
        .iter()
        .map(|text| Platform::parse(text).ok_or_else(|| ImageError::NoPlatform(text.clone())));
    let platforms: Vec<Platform> = platforms.collect::<Result<_, _>>()?;
    let scratch = Scratch::new(&what.cache.join("mirror"))?;
    let mut sources = Sources::open(access, what.from, suite, scratch.path())?;
    let mut target = Target::open(access, what.to)?;
    let mut all = Vec::new();
    for PlannedCopy { image, to } in planned {
        let reference = names::image(&image)?;
        on_event(MirrorEvent::Begun { image: &image });
        let progress = |done, total| on_event(MirrorEvent::Copying { image: &image, done, total });
        let one = async {
            let (found, manifest) = sources.find(&reference).await?;
            let name = names::image(&to)?;
            copy(&found, &name, manifest, &platforms, &mut target, scratch.path(), &progress).await
        };
        let result = one.await;
        // Nobody wants to wait for it once more for each image.
        if matches!(&result, Err(ImageError::Unreachable { registry, .. }) if what.to.is_at(registry))
        {
            return result.map(|_| all);
        }
        let mirrored = Mirrored { result, image: image.clone(), to };
        on_event(MirrorEvent::Ended { mirrored: &mirrored });
        all.push(mirrored);
    }
    target.finish(all.iter().all(|mirrored| mirrored.result.is_ok()))?;
    Ok(all)
}

/// The images in a folder or archive, by name.
///
/// # Errors
/// When it cannot be read.
pub fn images_in(path: &Path, cache: &Path) -> Result<Vec<String>, ImageError> {
    let scratch = Scratch::new(&cache.join("mirror"))?;
    let layout = Layout::open(path, scratch.path())?;
    let (names, mut seen) = (layout.images().iter().flat_map(Listed::whole_names), BTreeSet::new());
    Ok(names.filter(|name| seen.insert(name.clone())).collect())
}

/// The folder in which an archive grows.
fn partial(archive: &Path) -> PathBuf {
    let mut name = archive.as_os_str().to_owned();
    name.push(".partial");
    name.into()
}
