//! Fetches a Kubernetes release's `e2e.test` and `kubectl` from its conformance image, with caching.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::time::Duration;

use multibeam_text::version::ClusterVersion;
use multibeam_text::with_hint;
use oci_spec::distribution::Reference;

use crate::cache::E2E_TEST;
use crate::cache::SuiteFiles;
use crate::cache::{SuiteCache, suite_files_in};
use crate::error::ImageError;
use crate::extract::SuiteFetchProgress;
use crate::extract::extract_binaries;
use crate::layout::{INDEX_FILE, ImageLayout};
use crate::manifest::{Manifest, ManifestContent, Platform, select_platform};
use crate::names;
use crate::registry::{Registry, RegistryAccess};
use crate::release::{Release, choose_tag, nearest_releases, release_from_tag};
use crate::scratch::LockedTempDir;
use crate::source::SuiteSource;
use crate::store::ImageReader;

/// How many releases to suggest if the requested one does not exist.
const MAX_SUGGESTED_RELEASES: usize = 3;

/// How long a registry may take to say whether a cached suite is current.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// Gets the suite of a release, such as v1.36.2, for this machine. If no image has that tag, a vendor's build of the
/// release is taken, such as v1.36.2-acme.1.
///
/// The binaries are cached in `cache`. Kubernetes' own registry never changes a tag, so it is asked only once. Any other
/// is asked whether the cached suite is current; if it does not answer, that suite is used.
/// Calls `warn` if a cached suite may be outdated.
///
/// # Errors
/// If the image does not exist or cannot be read, or the disk fails. No partial files are left behind.
pub async fn fetch_current_suite(
    access: &RegistryAccess,
    source: &SuiteSource,
    release: &str,
    cache: &Path,
    progress: impl Fn(SuiteFetchProgress) + Send + Sync,
    warn: impl Fn(String) + Send + Sync,
) -> Result<SuiteFiles, ImageError> {
    let requested =
        release_from_tag(release).ok_or_else(|| ImageError::Release(release.to_owned()))?;
    if let Some(dir) = binaries_dir(source) {
        return use_in_place(dir);
    }
    let cache = SuiteCache::new(cache, requested);
    let (mut name, mut key) = name_and_cache_key(source, release)?;
    let is_mirror =
        matches!(source, SuiteSource::Registry(registry) if registry != names::OFFICIAL_REGISTRY);
    if !is_mirror && let Some(dir) = cache.by_name(&key) {
        return Ok(suite_files_in(&dir, name, true));
    }
    progress(SuiteFetchProgress::Looking);
    if let Some(cached) = cached_from_registry(source, release, &cache) {
        let check = async {
            let impatient = access.clone().pausing_with(drop);
            let (registry, name, reference, manifest) =
                find_in_registry(&impatient, source, release, requested).await?;
            let manifest =
                host_manifest(&ImageReader::Remote(&registry, reference), &name, manifest).await?;
            Ok::<_, ImageError>(
                cache
                    .by_digest(&manifest.digest, &name)
                    .map(|dir| suite_files_in(&dir, name, true)),
            )
        };
        let reason = match tokio::time::timeout(CHECK_TIMEOUT, check).await {
            Ok(Ok(Some(current))) => return Ok(current),
            // The download asks again, because it may wait for a busy registry.
            Ok(Ok(None)) => None,
            Ok(Err(error)) => Some(error.to_string()),
            Err(_) => {
                Some(format!("its registry gave no answer within {} s", CHECK_TIMEOUT.as_secs()))
            }
        };
        if let Some(reason) = reason {
            warn(format!(
                "using the cached suite of {}, which may be outdated: {reason}",
                cached.image
            ));
            return Ok(cached);
        }
    }
    let scratch = cache.create_scratch_dir()?;
    let (registry, layout);
    let (image, manifest) = match source {
        SuiteSource::Registry(_) => {
            let (reference, manifest);
            (registry, name, reference, manifest) =
                find_in_registry(access, source, release, requested).await?;
            key = name.clone();
            (ImageReader::Remote(&registry, reference), manifest)
        }
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => {
            layout = ImageLayout::open(path, scratch.path())?;
            let (image_name, digest) = layout.find_conformance_image(release)?;
            if let Some(tag) =
                names::conformance_image_tag(&image_name).filter(|tag| *tag != release)
            {
                (_, key) = name_and_cache_key(source, tag)?;
                name.clone_from(&image_name);
            }
            (ImageReader::Local(&layout), layout.manifest(digest)?)
        }
    };
    let manifest = host_manifest(&image, &name, manifest).await?;
    if let Some(dir) = cache.by_digest(&manifest.digest, &key) {
        return Ok(suite_files_in(&dir, name, true));
    }
    let staged = scratch.path().join("suite");
    extract_binaries(&image, &name, &manifest, scratch.path(), &staged, &progress).await?;
    let dir = cache.insert(&staged, &manifest.digest, &key)?;
    Ok(suite_files_in(&dir, name, false))
}

/// Finds the conformance image of a release, or else of a vendor's build of it, in the registry `source`. Also
/// returns the name of that image.
async fn find_in_registry(
    access: &RegistryAccess,
    source: &SuiteSource,
    release: &str,
    requested: Release,
) -> Result<(Registry, String, Reference, Manifest), ImageError> {
    let (mut name, _) = name_and_cache_key(source, release)?;
    let mut reference = names::parse_image(&name)?;
    let registry = Registry::open(access, &reference).await?;
    let mut manifest = registry.manifest(&reference).await?;
    let mut tags = Vec::new();
    if manifest.is_none() {
        tags = registry.tags(&reference).await?;
    }
    if let Some((tag, ())) = choose_tag(release, tags.iter().map(|tag| (&**tag, ()))) {
        (name, _) = name_and_cache_key(source, tag)?;
        reference = names::parse_image(&name)?;
        manifest = registry.manifest(&reference).await?;
    }
    let manifest = manifest.ok_or_else(|| missing_release_error(&name, requested, &tags))?;
    Ok((registry, name, reference, manifest))
}

/// The suite that the registry `source` had for a release when it was last asked.
fn cached_from_registry(
    source: &SuiteSource,
    release: &str,
    cache: &SuiteCache,
) -> Option<SuiteFiles> {
    let SuiteSource::Registry(_) = source else { return None };
    let cached = cache.names();
    let tags = cached.iter().filter_map(|entry| {
        let tag = names::conformance_image_tag(&entry.0)?;
        (name_and_cache_key(source, tag).ok()?.1 == entry.0).then_some((tag, entry))
    });
    choose_tag(release, tags).map(|(_, (name, dir))| suite_files_in(dir, name.clone(), true))
}

/// Returns the newest patch release that `source` has for the cluster's minor version. Returns `None` if there is none,
/// or if `source` has the suite of the cluster's exact version.
///
/// # Errors
/// When the source cannot be read.
pub async fn fallback_patch_release(
    source: &SuiteSource,
    version: &ClusterVersion,
    cache: &Path,
) -> Result<Option<Release>, ImageError> {
    if binaries_dir(source).is_some() {
        return Ok(None);
    }
    let has_exact_version = version.tag().is_some();
    let suite_release = version.suite_release();
    let Some((suite_release, requested)) =
        suite_release.as_deref().zip(suite_release.as_deref().and_then(release_from_tag))
    else {
        return Ok(None);
    };
    let cache = SuiteCache::new(cache, requested);
    let (name, key) = name_and_cache_key(source, suite_release)?;
    if has_exact_version && cache.by_name(&key).is_some() {
        return Ok(None);
    }
    let tags = match source {
        SuiteSource::Registry(_) => {
            let reference = names::parse_image(&name)?;
            let registry = Registry::open(&RegistryAccess::from_environment(), &reference).await?;
            if has_exact_version && registry.manifest(&reference).await?.is_some() {
                return Ok(None);
            }
            registry.tags(&reference).await?
        }
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => {
            let scratch = cache.create_scratch_dir()?;
            ImageLayout::open(path, scratch.path())?
                .suite_tags()
                .map(|(tag, _)| tag.to_owned())
                .collect()
        }
    };
    let releases: Vec<_> = tags.iter().filter_map(|tag| release_from_tag(tag)).collect();
    if has_exact_version && releases.contains(&requested) {
        return Ok(None);
    }
    Ok(releases
        .into_iter()
        .filter(|tag| tag.is_final() && tag.release.minor == requested.release.minor)
        .max())
}

/// The name of the conformance image with `tag` in a source. For a directory of binaries, returns the official image.
///
/// # Errors
/// If an archive or directory cannot be read, or lacks the image.
pub fn suite_image_name(
    source: &SuiteSource,
    tag: &str,
    cache: &Path,
) -> Result<String, ImageError> {
    match source {
        SuiteSource::Registry(registry) => Ok(names::conformance_image_name(registry, tag)),
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => {
            if binaries_dir(source).is_some() {
                return Ok(names::conformance_image_name(names::OFFICIAL_REGISTRY, tag));
            }
            let scratch = LockedTempDir::new(&cache.join("mirror"))?;
            Ok(ImageLayout::open(path, scratch.path())?.find_conformance_image(tag)?.0)
        }
    }
}

/// The source's directory, if it contains the binaries rather than an image.
pub fn binaries_dir(source: &SuiteSource) -> Option<&Path> {
    match source {
        SuiteSource::Directory(dir) if dir.join(E2E_TEST).is_file() => Some(dir),
        _ => None,
    }
}

/// Uses the binaries in a user's directory without copying them.
fn use_in_place(dir: &Path) -> Result<SuiteFiles, ImageError> {
    let dir = fs::canonicalize(dir).map_err(ImageError::reading(dir))?;
    let suite = dir.join(E2E_TEST);
    let mode = fs::metadata(&suite).map_err(ImageError::reading(&suite))?.permissions().mode();
    if mode & 0o111 == 0 {
        let why = with_hint("it is not executable", format!("`chmod +x {}`", suite.display()));
        return Err(ImageError::malformed(suite.display(), why));
    }
    Ok(suite_files_in(&dir, dir.display().to_string(), true))
}

/// Returns the image's name and cache key. A local source's key changes with its size and modification time.
fn name_and_cache_key(source: &SuiteSource, tag: &str) -> Result<(String, String), ImageError> {
    let path = match source {
        SuiteSource::Registry(registry) => {
            let name = names::conformance_image_name(&names::parse_registry(registry)?, tag);
            return Ok((name.clone(), name));
        }
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => path,
    };
    let path = fs::canonicalize(path).map_err(ImageError::reading(path))?;
    let index = if path.is_dir() { path.join(INDEX_FILE) } else { path.clone() };
    let key = match fs::metadata(&index) {
        Ok(file) => {
            format!("{} {} {}.{}", index.display(), file.len(), file.mtime(), file.mtime_nsec())
        }
        // Ignore the error here. It is reported later, when the layout is opened.
        Err(_) => index.display().to_string(),
    };
    Ok((path.display().to_string(), format!("{key} {tag}")))
}

/// The error for a release that the registry lacks, with the nearest ones as a hint.
fn missing_release_error(name: &str, requested: Release, tags: &[String]) -> ImageError {
    let nearest: Vec<String> = nearest_releases(requested, tags, MAX_SUGGESTED_RELEASES)
        .iter()
        .map(ToString::to_string)
        .collect();
    let hint = match nearest.as_slice() {
        [] => "the registry has no conformance image at all".to_owned(),
        [only] => format!("it only has {only}"),
        nearest => format!("the nearest releases are {}", nearest.join(", ")),
    };
    ImageError::Missing { image: name.to_owned(), others: Some(hint) }
}

/// Resolves an index to the manifest for this host's platform.
async fn host_manifest(
    image: &ImageReader<'_>,
    name: &str,
    manifest: Manifest,
) -> Result<Manifest, ImageError> {
    let host = Platform::host();
    match &manifest.content {
        ManifestContent::Image { .. } => Ok(manifest),
        ManifestContent::Index(images) => {
            let selected = image.manifest(&select_platform(name, images, &host)?.digest).await?;
            match selected.content {
                ManifestContent::Image { .. } => Ok(selected),
                ManifestContent::Index(_) => {
                    Err(ImageError::malformed(name, "its list of platforms has another list"))
                }
            }
        }
    }
}
