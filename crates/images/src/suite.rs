//! The suite of a release, taken out of the conformance image.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use multibeam_text::version::ClusterVersion;

use crate::cache::E2E_TEST;
use crate::cache::SuiteFiles;
use crate::cache::{Cache, programs};
use crate::error::ImageError;
use crate::extract::Progress;
use crate::extract::take;
use crate::layout::{INDEX_FILE, Layout};
use crate::manifest::{Content, Manifest, Platform, choose};
use crate::names;
use crate::registry::{Registry, RegistryAccess};
use crate::release::{Release, choose_tag, nearest, of_tag};
use crate::scratch::Scratch;
use crate::source::SuiteSource;
use crate::store::Image;

/// How many releases are named instead of one that does not exist.
const NEAREST: usize = 3;

/// Gets the suite of a release, such as v1.36.2, for this machine. If no image has that tag, a vendor's build of the
/// release is taken, such as v1.36.2-acme.1.
///
/// It is kept below `cache`. Once the image with the given tag is there, no network is used.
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
    let wanted = of_tag(release).ok_or_else(|| ImageError::Release(release.to_owned()))?;
    if let Some(folder) = binaries(source) {
        return in_place(folder);
    }
    let cache = Cache::new(cache, wanted);
    let (mut name, mut key) = identify(source, release)?;
    if let Some(folder) = cache.by_name(&key) {
        return Ok(programs(&folder, name, true));
    }
    progress(Progress::Looking);
    let scratch = cache.scratch()?;
    let (registry, layout);
    let (image, manifest) = match source {
        SuiteSource::Registry(_) => {
            let mut reference = names::image(&name)?;
            registry = Registry::open(access, &reference).await?;
            let (mut manifest, mut tags) = (registry.manifest(&reference).await?, Vec::new());
            if manifest.is_none() {
                tags = registry.tags(&reference).await?;
            }
            if let Some((tag, ())) = choose_tag(release, tags.iter().map(|tag| (&**tag, ()))) {
                (name, key) = identify(source, tag)?;
                reference = names::image(&name)?;
                manifest = registry.manifest(&reference).await?;
            }
            let manifest = manifest.ok_or_else(|| missing(&name, wanted, &tags))?;
            (Image::Remote(&registry, reference), manifest)
        }
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => {
            layout = Layout::open(path, scratch.path())?;
            let (own, digest) = layout.suite(release)?;
            if let Some(tag) = names::suite_tag(&own).filter(|tag| *tag != release) {
                (_, key) = identify(source, tag)?;
                name.clone_from(&own);
            }
            (Image::Local(&layout), layout.manifest(digest)?)
        }
    };
    let manifest = for_here(&image, &name, manifest).await?;
    if let Some(folder) = cache.by_name(&key).or_else(|| cache.by_digest(&manifest.digest, &key)) {
        return Ok(programs(&folder, name, true));
    }
    let whole = scratch.path().join("suite");
    take(&image, &name, &manifest, scratch.path(), &whole, &progress).await?;
    let folder = cache.keep(&whole, &manifest.digest, &key)?;
    Ok(programs(&folder, name, false))
}

/// The newest patch of the release that a cluster serves, if the source has no suite of exactly its version.
///
/// # Errors
/// When the source cannot be read.
pub async fn substitute_patch(
    source: &SuiteSource,
    version: &ClusterVersion,
    cache: &Path,
) -> Result<Option<Release>, ImageError> {
    let is_exact = version.tag().is_some();
    let any = version.suite_release().filter(|_| binaries(source).is_none());
    let Some((any, wanted)) = any.as_deref().zip(any.as_deref().and_then(of_tag)) else {
        return Ok(None);
    };
    let (cache, (name, key)) = (Cache::new(cache, wanted), identify(source, any)?);
    if is_exact && cache.by_name(&key).is_some() {
        return Ok(None);
    }
    let tags = match source {
        SuiteSource::Registry(_) => {
            let reference = names::image(&name)?;
            let registry = Registry::open(&RegistryAccess::from_environment(), &reference).await?;
            if is_exact && registry.manifest(&reference).await?.is_some() {
                return Ok(None);
            }
            registry.tags(&reference).await?
        }
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => {
            let scratch = cache.scratch()?;
            Layout::open(path, scratch.path())?
                .suite_tags()
                .map(|(tag, _)| tag.to_owned())
                .collect()
        }
    };
    let releases = Vec::from_iter(tags.iter().filter_map(|tag| of_tag(tag)));
    if is_exact && releases.contains(&wanted) {
        return Ok(None);
    }
    Ok(releases
        .into_iter()
        .filter(|tag| tag.is_final() && tag.release.minor == wanted.release.minor)
        .max())
}

/// The name of the conformance image with a tag in a source. A folder with binaries has none, so the official image
/// stands in.
///
/// # Errors
/// When an archive or a folder cannot be read, or lacks the image.
pub fn suite_image(source: &SuiteSource, tag: &str, cache: &Path) -> Result<String, ImageError> {
    match source {
        SuiteSource::Registry(registry) => Ok(names::suite_name(registry, tag)),
        _ if binaries(source).is_some() => Ok(names::suite_name(names::OFFICIAL, tag)),
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => {
            let scratch = Scratch::new(&cache.join("mirror"))?;
            Ok(Layout::open(path, scratch.path())?.suite(tag)?.0)
        }
    }
}

/// The source's folder, if that has the binaries themselves.
#[must_use]
pub fn binaries(source: &SuiteSource) -> Option<&Path> {
    match source {
        SuiteSource::Directory(folder) if folder.join(E2E_TEST).is_file() => Some(folder),
        _ => None,
    }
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
fn identify(source: &SuiteSource, tag: &str) -> Result<(String, String), ImageError> {
    let path = match source {
        SuiteSource::Registry(registry) => {
            let name = names::suite_name(&names::registry(registry)?, tag);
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
    Ok((path.display().to_string(), format!("{key} {tag}")))
}

/// Why a registry does not have the image of a release.
fn missing(name: &str, wanted: Release, tags: &[String]) -> ImageError {
    let nearest: Vec<String> =
        nearest(wanted, tags, NEAREST).iter().map(ToString::to_string).collect();
    let others = match nearest.as_slice() {
        [] => " (hint: the registry has no conformance image at all)".to_owned(),
        [only] => format!(" (hint: it only has {only})"),
        nearest => format!(" (hint: the nearest releases are {})", nearest.join(", ")),
    };
    ImageError::Missing { image: name.to_owned(), others }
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
