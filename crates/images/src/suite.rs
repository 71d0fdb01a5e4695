//! The suite of a release, taken out of the conformance image.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use crate::cache::E2E_TEST;
use crate::cache::SuiteFiles;
use crate::cache::{Cache, programs};
use crate::error::ImageError;
use crate::extract::Progress;
use crate::extract::take;
use crate::layout::{INDEX_FILE, Layout, Listed};
use crate::manifest::{Content, Manifest, Platform, choose};
use crate::names;
use crate::registry::{Registry, RegistryAccess};
use crate::release::{Release, nearest};
use crate::source::SuiteSource;
use crate::store::Image;

/// How many releases are named instead of one that does not exist.
const NEAREST: usize = 3;

/// Gets the suite of a release, such as v1.36.2, for this machine.
///
/// It is kept below `cache`. Once it is there, no network is used.
///
/// # Errors
/// When there is no such image, it cannot be read, or the disk fails. Then nothing is left behind.
pub async fn suite(
    source: &SuiteSource,
    release: &str,
    cache: &Path,
    progress: impl Fn(Progress) + Send + Sync,
) -> Result<SuiteFiles, ImageError> {
    suite_with(&RegistryAccess::from_environment(), source, release, cache, progress).await
}

/// Like [`suite`], with other settings for registries than those of this process.
///
/// # Errors
/// As for [`suite`].
pub async fn suite_with(
    access: &RegistryAccess,
    source: &SuiteSource,
    release: &str,
    cache: &Path,
    progress: impl Fn(Progress) + Send + Sync,
) -> Result<SuiteFiles, ImageError> {
    let wanted = Release::exact(release).ok_or_else(|| ImageError::Release(release.to_owned()))?;
    if let SuiteSource::Directory(folder) = source
        && folder.join(E2E_TEST).is_file()
    {
        return in_place(folder);
    }
    let cache = Cache::new(cache, wanted);
    let (name, key) = identify(source, wanted)?;
    if let Some(folder) = cache.by_name(&key) {
        return Ok(programs(&folder, name, true));
    }
    progress(Progress::Looking);
    let scratch = cache.scratch()?;
    let (registry, layout);
    let (image, manifest) = match source {
        SuiteSource::Registry(_) => {
            let reference = names::image(&name)?;
            registry = Registry::open(access, &reference).await?;
            let manifest = match registry.manifest(&reference).await? {
                Some(manifest) => manifest,
                None => return Err(missing(&registry, &name, wanted).await?),
            };
            (Image::Remote(&registry, reference), manifest)
        }
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => {
            layout = Layout::open(path, scratch.path())?;
            let found = conformance(&layout, &name, wanted)?;
            let manifest = layout.manifest(&found.digest)?;
            (Image::Local(&layout), manifest)
        }
    };
    let manifest = for_here(&image, &name, manifest).await?;
    if let Some(folder) = cache.by_digest(&manifest.digest, &key) {
        return Ok(programs(&folder, name, true));
    }
    let whole = scratch.path().join("suite");
    take(&image, &name, &manifest, scratch.path(), &whole, &progress).await?;
    let folder = cache.keep(&whole, &manifest.digest, &key)?;
    Ok(programs(&folder, name, false))
}

/// The programs that a user put into a folder. They are used where they are.
fn in_place(folder: &Path) -> Result<SuiteFiles, ImageError> {
    let folder = fs::canonicalize(folder).map_err(ImageError::read(folder))?;
    let suite = folder.join(E2E_TEST);
    let mode = fs::metadata(&suite).map_err(ImageError::read(&suite))?.permissions().mode();
    if mode & 0o111 == 0 {
        let why = format!("it is not executable (hint: `chmod +x {}`)", suite.display());
        return Err(ImageError::malformed(suite.display(), why));
    }
    Ok(programs(&folder, folder.display().to_string(), true))
}

/// The name of the image, and what it is known by in the cache. A file that changes is another one.
fn identify(source: &SuiteSource, release: Release) -> Result<(String, String), ImageError> {
    let path = match source {
        SuiteSource::Registry(registry) => {
            let name = format!("{}/conformance:{release}", names::registry(registry)?);
            return Ok((name.clone(), name));
        }
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => path,
    };
    let path = fs::canonicalize(path).map_err(ImageError::read(path))?;
    let index = if path.is_dir() { path.join(INDEX_FILE) } else { path.clone() };
    let key = match fs::metadata(&index) {
        Ok(file) => {
            format!("{} {} {}.{}", index.display(), file.len(), file.mtime(), file.mtime_nsec())
        }
        // What is wrong with the folder is told when it is opened.
        Err(_) => index.display().to_string(),
    };
    Ok((path.display().to_string(), key))
}

/// Why a registry does not have the image of a release.
async fn missing(
    registry: &Registry,
    name: &str,
    wanted: Release,
) -> Result<ImageError, ImageError> {
    let tags = registry.tags(&names::image(name)?).await?;
    let nearest: Vec<String> =
        nearest(wanted, &tags, NEAREST).iter().map(ToString::to_string).collect();
    let others = match nearest.as_slice() {
        [] => " (hint: the registry has no conformance image at all)".to_owned(),
        [only] => format!(" (hint: it only has {only})"),
        nearest => format!(" (hint: the nearest releases are {})", nearest.join(", ")),
    };
    Ok(ImageError::Missing { image: name.to_owned(), others })
}

/// The conformance image of a release among those of a layout. A single image without a release in its name is
/// taken for it.
fn conformance<'a>(
    layout: &'a Layout,
    path: &str,
    release: Release,
) -> Result<&'a Listed, ImageError> {
    let release = release.to_string();
    let is_wanted = |name: &String| {
        let tag = name.rsplit([':', '/']).next().unwrap_or_default();
        let last = name.rsplit('/').next().unwrap_or_default();
        tag == release && (last.starts_with("conformance") || last == release)
    };
    let images = layout.images();
    if let Some(found) = images.iter().find(|image| image.names.iter().any(is_wanted)) {
        return Ok(found);
    }
    let has_release = |name: &String| {
        name.rsplit([':', '/']).next().is_some_and(|tag| Release::exact(tag).is_some())
    };
    match images {
        [only] if !only.names.iter().any(has_release) => Ok(only),
        _ => {
            let names: Vec<&str> =
                images.iter().flat_map(|image| &image.names).map(String::as_str).collect();
            let others = match names.as_slice() {
                [] => " (hint: its images have no names)".to_owned(),
                [.., _] if names.len() > NEAREST => {
                    format!(" (hint: it has {} other images)", names.len())
                }
                names => format!(" (hint: it has {})", names.join(", ")),
            };
            Err(ImageError::Missing { image: format!("conformance:{release} in {path}"), others })
        }
    }
}

/// The manifest of an image for this machine.
async fn for_here(
    image: &Image<'_>,
    name: &str,
    manifest: Manifest,
) -> Result<Manifest, ImageError> {
    let here = Platform::here();
    match &manifest.content {
        Content::Image { .. } => Ok(manifest),
        Content::Index(images) => {
            let found = image.manifest(&choose(name, images, &here)?.digest).await?;
            match found.content {
                Content::Image { .. } => Ok(found),
                Content::Index(_) => {
                    Err(ImageError::malformed(name, "its list of platforms has another list"))
                }
            }
        }
    }
}
