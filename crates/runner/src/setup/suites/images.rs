//! Downloads the suite of a Kubernetes release, and lists the images that a suite uses.

use std::io;
use std::path::{Path, PathBuf};

use multibeam_conformance::MinorRelease;
use multibeam_images::{
    ImageError, OFFICIAL_REGISTRY, RegistryAccess, SuiteFetchProgress, SuiteFiles, SuiteSource,
    binaries_dir, conformance_image_name, conformance_image_tag, fetch_current_suite,
    must_not_be_mirrored, suite_image_name,
};
use multibeam_support::cache;
use multibeam_support::error::Error;
use multibeam_support::notice::{Notice, Notices};
use multibeam_text::release::upstream_release;
use multibeam_text::{format_byte_size, sanitize_line};

use super::query::query_suite;
use super::required;

/// The images that a suite uses.
pub struct SuiteImageList {
    /// The images that the specs pull, sorted.
    pub images: Vec<String>,
    /// The images that must not be mirrored, because the suite expects them to be missing or private.
    pub untouched: Vec<String>,
}

/// The suite source in `MULTIBEAM_REGISTRY`. A flag or a run file takes precedence.
pub(super) fn registry_from_env() -> Option<String> {
    std::env::var("MULTIBEAM_REGISTRY").ok().filter(|registry| !registry.is_empty())
}

/// The source of suites: `registry`, or else `MULTIBEAM_REGISTRY`, or else the official registry.
///
/// # Errors
/// When the chosen value is neither a registry nor a path.
pub fn suite_source(registry: Option<&str>) -> Result<SuiteSource, ImageError> {
    SuiteSource::parse(registry.or(registry_from_env().as_deref()).unwrap_or(OFFICIAL_REGISTRY))
}

/// Downloads the suite of a release, and reports progress.
///
/// # Errors
/// When the suite cannot be downloaded or unpacked.
pub(crate) async fn download_suite(
    source: &SuiteSource,
    release: &str,
    notices: &Notices,
) -> Result<SuiteFiles, Error> {
    fetch_suite(source, release, notices).await.map_err(explain_download_error)
}

/// Gets the suite of a release. Unlike `download_suite`, its errors have no advice about `--registry`.
///
/// # Errors
/// When the suite cannot be downloaded or unpacked.
pub async fn fetch_suite(
    source: &SuiteSource,
    release: &str,
    notices: &Notices,
) -> Result<SuiteFiles, ImageError> {
    let on_progress = |step| {
        notices.send(Notice::Progress(&match step {
            SuiteFetchProgress::Looking => format!("looking for the suite of {release}"),
            SuiteFetchProgress::Downloading { done, total } => {
                format!(
                    "downloading the suite of {release}: {} of {}",
                    format_byte_size(done),
                    format_byte_size(total)
                )
            }
            SuiteFetchProgress::Unpacking => format!("unpacking the suite of {release}"),
        }));
    };
    let access = RegistryAccess::from_environment();
    let cache = cache::directory(notices);
    let warn = |warning: String| notices.warn(sanitize_line(&warning));
    let files = fetch_current_suite(&access, source, release, &cache, on_progress, warn).await;
    notices.send(Notice::ProgressEnded);
    let files = files?;
    if !files.cached {
        notices
            .info(format_args!("got the suite of {release} from {}", sanitize_line(&files.image)));
    }
    if conformance_image_tag(&files.image).is_none_or(|tag| tag == release) {
        // A cache hit means that the suite is unchanged, unless the source is a directory of binaries, which the user
        // can modify at any time.
        let is_unchanged = files.cached && binaries_dir(source).is_none();
        required::cache_required_tests(
            &files.e2e_test,
            release,
            is_official_suite(&files, release),
            is_unchanged,
            notices,
        )
        .await;
    }
    Ok(files)
}

/// Whether a suite is from Kubernetes' own registry. Any other source may hold a vendor's build.
pub(crate) fn is_official_suite(files: &SuiteFiles, release: &str) -> bool {
    files.image == conformance_image_name(OFFICIAL_REGISTRY, release)
}

/// A suite binary and the conformance image that contains it, for commands that list or copy images.
#[derive(Debug)]
pub struct SuiteWithOrigin {
    /// The path of the suite binary.
    pub binary: PathBuf,
    /// The source and tag of the suite's conformance image. `None` if its release is unknown.
    pub origin: Option<(SuiteSource, String)>,
}

impl SuiteWithOrigin {
    /// A suite on this host.
    ///
    /// # Errors
    /// When it cannot be started, or `registry` is neither a registry nor a path.
    pub async fn local(binary: &Path, registry: &str) -> Result<Self, Error> {
        let origin = match query_suite_release(binary).await? {
            Some(tag) => Some((SuiteSource::parse(registry)?, tag)),
            None => None,
        };
        Ok(Self { binary: binary.to_owned(), origin })
    }

    /// Fetches the suite of release `tag` from `registry`. If `registry` is the official registry, the local archive or
    /// directory `from` is tried first.
    ///
    /// # Errors
    /// When the suite cannot be fetched, or belongs to a different minor release.
    pub async fn fetch(
        tag: &str,
        registry: &str,
        from: Option<&Path>,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let local = from.filter(|path| registry == OFFICIAL_REGISTRY && path.exists());
        let local = local.and_then(|path| SuiteSource::parse(path.to_str()?).ok());
        let local_suite = match local {
            Some(local) => match fetch_suite(&local, tag, notices).await {
                Ok(files) => Some((local, files)),
                Err(ImageError::Missing { .. } | ImageError::NoSuite(_)) => None,
                Err(error) => return Err(explain_download_error(error)),
            },
            None => None,
        };
        let (source, files) = if let Some(local_suite) = local_suite {
            local_suite
        } else {
            let source = SuiteSource::parse(registry)?;
            let files = download_suite(&source, tag, notices).await?;
            (source, files)
        };
        // Ask the binary for its release. An image's tag can be wrong, and the fetch cannot check the release of a
        // directory of binaries or an untagged image.
        let actual = query_suite_release(&files.e2e_test).await?;
        if let Some(actual) =
            actual.filter(|actual| MinorRelease::parse(actual) != MinorRelease::parse(tag))
        {
            let image = sanitize_line(&files.image);
            return Err(Error::input(format!(
                "expected the suite of {tag}, but {image} has that of {actual}"
            )));
        }
        let tag = conformance_image_tag(&files.image).unwrap_or(tag).to_owned();
        Ok(Self { binary: files.e2e_test, origin: Some((source, tag)) })
    }

    /// The name of the suite's conformance image.
    ///
    /// # Errors
    /// When the source is an archive or a directory that lacks the image.
    pub fn image(&self, cache: &Path) -> Result<Option<String>, ImageError> {
        self.origin.as_ref().map(|(source, tag)| suite_image_name(source, tag, cache)).transpose()
    }
}

/// Whether the network is why the registry is unreachable.
pub(crate) fn needs_network_hint(error: &ImageError) -> bool {
    matches!(error, ImageError::Unreachable { is_tls_failure: false, .. })
}

/// Adds a hint to a download error.
fn explain_download_error(error: ImageError) -> Error {
    let hint = if needs_network_hint(&error) {
        "set HTTPS_PROXY, or name a mirror or an image archive with --registry"
    } else if let ImageError::Disk { source, .. } = &error
        && source.kind() == io::ErrorKind::StorageFull
    {
        "free disk space, or set XDG_CACHE_HOME to a directory on another disk"
    } else {
        return error.into();
    };
    Error::from(error).hint(hint)
}

/// Asks a suite which images it uses.
///
/// # Errors
/// When the suite does not list any.
pub async fn list_suite_images(suite: &Path) -> Result<SuiteImageList, Error> {
    let output = query_suite(suite, "--list-images").await?;
    let text = String::from_utf8_lossy(&output.stdout);
    let is_image = |line: &&str| line.contains('/') && !line.contains(char::is_whitespace);
    let mut images: Vec<String> = text.lines().filter(is_image).map(str::to_owned).collect();
    if images.is_empty() || !output.is_success {
        let message = format!("{} does not list images", sanitize_line(&suite.to_string_lossy()));
        return Err(Error::input(message).hint("only Kubernetes' e2e.test does"));
    }
    images.sort();
    images.dedup();
    let (untouched, images) = images.into_iter().partition(|image| must_not_be_mirrored(image));
    Ok(SuiteImageList { images, untouched })
}

/// The Kubernetes release that a suite reports with `--version`, if any.
///
/// # Errors
/// When it cannot be started.
pub async fn query_suite_release(suite: &Path) -> Result<Option<String>, Error> {
    if !multibeam_worker::discover::tolerates_unknown_flags(suite).await {
        return Ok(None);
    }
    let output = query_suite(suite, "--version").await?;
    Ok(String::from_utf8_lossy(&output.stdout).lines().find_map(upstream_release))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_registry_that_cannot_be_reached_gets_a_hint() {
        let (registry, why) = ("lab".to_owned(), "Connection refused".to_owned());
        let message = format!(
            "{:?}",
            explain_download_error(ImageError::Unreachable {
                registry,
                why,
                is_tls_failure: false
            })
        );
        assert!(message.contains("an image archive with --registry"), "{message}");
    }
}
