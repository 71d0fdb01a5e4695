//! The suite of a release, and the images that a suite uses.

use std::io;
use std::path::{Path, PathBuf};

use multibeam_conformance::Minor;
use multibeam_images::internal::{OFFICIAL, binaries, suite_image, suite_name, suite_tag};
use multibeam_images::{ImageError, Progress, SuiteFiles, SuiteSource, release_of, stays, suite};
use multibeam_text::clean;
use multibeam_text::size;

use super::questions::ask;
use super::{cache, required};
use crate::support::error::Error;
use crate::support::notice::{Notice, Notices};

/// The images that a suite uses.
pub struct Needed {
    /// The images that the specs pull, in order.
    pub images: Vec<String>,
    /// The images that the suite expects to be missing or private.
    pub untouched: Vec<String>,
}

/// The place that the environment names for suites. It counts where no flag or run file names one.
pub(super) fn registry_variable() -> Option<String> {
    std::env::var("MULTIBEAM_REGISTRY").ok().filter(|registry| !registry.is_empty())
}

/// Where suites come from: the place that is named, or else the usual one.
///
/// # Errors
/// When that is neither a registry nor a path.
pub fn source(named: Option<&str>) -> Result<SuiteSource, ImageError> {
    SuiteSource::parse(named.or(registry_variable().as_deref()).unwrap_or(OFFICIAL))
}

/// Gets the suite of a release, and shows how far it is.
///
/// # Errors
/// When the suite cannot be downloaded or unpacked.
pub async fn download(
    source: &SuiteSource,
    release: &str,
    notices: &Notices,
) -> Result<SuiteFiles, Error> {
    get(source, release, notices).await.map_err(with_hint)
}

/// Gets the suite of a release. Unlike [`download`], its errors have no advice about `--registry`.
///
/// # Errors
/// When the suite cannot be downloaded or unpacked.
pub async fn get(
    source: &SuiteSource,
    release: &str,
    notices: &Notices,
) -> Result<SuiteFiles, ImageError> {
    let shown = |step| {
        notices.send(Notice::Progress(&match step {
            Progress::Looking => format!("looking for the suite of {release}"),
            Progress::Downloading { done, total } => {
                format!("downloading the suite of {release}: {} of {}", size(done), size(total))
            }
            Progress::Unpacking => format!("unpacking the suite of {release}"),
        }));
    };
    let found = suite(source, release, &cache::directory(notices), shown).await;
    notices.send(Notice::ProgressEnded);
    let found = found?;
    if !found.cached {
        notices.info(format_args!("got the suite of {release} from {}", clean(&found.image)));
    }
    if suite_tag(&found.image).is_none_or(|tag| tag == release) {
        // Binaries in a user's folder can change at any time.
        let was_seen = found.cached && binaries(source).is_none();
        required::keep(&found.e2e_test, release, is_official(&found, release), was_seen, notices)
            .await;
    }
    Ok(found)
}

/// Whether a suite is from Kubernetes' own registry. What any other place has may be a vendor's build.
pub(crate) fn is_official(files: &SuiteFiles, release: &str) -> bool {
    files.image == suite_name(OFFICIAL, release)
}

/// A suite whose images are listed or copied.
#[doc(hidden)]
#[derive(Debug)]
pub struct ImagesSuite {
    /// Its binary.
    pub binary: PathBuf,
    /// Where its conformance image is, and the tag of that. `None` if its release is unknown.
    pub origin: Option<(SuiteSource, String)>,
}

impl ImagesSuite {
    /// A suite on this host.
    ///
    /// # Errors
    /// When it cannot be started, or `registry` is neither a registry nor a path.
    pub async fn local(binary: &Path, registry: &str) -> Result<Self, Error> {
        let origin = match release(binary).await? {
            Some(tag) => Some((SuiteSource::parse(registry)?, tag)),
            None => None,
        };
        Ok(Self { binary: binary.to_owned(), origin })
    }

    /// The suite with a tag. `from` takes the place of the official registry if it has the suite.
    ///
    /// # Errors
    /// When it cannot be fetched, or is of another release.
    pub async fn fetch(
        tag: &str,
        registry: &str,
        from: Option<&Path>,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let near = from.filter(|path| registry == OFFICIAL && path.exists());
        let near = near.and_then(|path| SuiteSource::parse(path.to_str()?).ok());
        let found = match near {
            Some(near) => match get(&near, tag, notices).await {
                Ok(files) => Some((near, files)),
                Err(ImageError::Missing { .. } | ImageError::NoSuite(_)) => None,
                Err(error) => return Err(with_hint(error)),
            },
            None => None,
        };
        let (source, files) = if let Some(found) = found {
            found
        } else {
            let source = SuiteSource::parse(registry)?;
            let files = download(&source, tag, notices).await?;
            (source, files)
        };
        // A tag can be wrong, and a folder with binaries or a single image without a tag is taken for any release.
        let own = release(&files.e2e_test).await?;
        if let Some(own) = own.filter(|own| Minor::parse(own) != Minor::parse(tag)) {
            let place = clean(&files.image);
            return Err(Error::input(format!(
                "expected the suite of {tag}, but {place} has that of {own}"
            )));
        }
        let tag = suite_tag(&files.image).unwrap_or(tag).to_owned();
        Ok(Self { binary: files.e2e_test, origin: Some((source, tag)) })
    }

    /// The name of its conformance image.
    ///
    /// # Errors
    /// When an archive or a directory lacks it.
    pub fn image(&self, cache: &Path) -> Result<Option<String>, ImageError> {
        self.origin.as_ref().map(|(source, tag)| suite_image(source, tag, cache)).transpose()
    }
}

/// Says what else a user can do if a suite cannot be downloaded.
fn with_hint(error: ImageError) -> Error {
    let hint = match &error {
        ImageError::Unreachable { why, .. } if !why.contains("(hint: ") => {
            "set HTTPS_PROXY, or name a mirror or an image archive with --registry"
        }
        ImageError::Disk { source, .. } if source.kind() == io::ErrorKind::StorageFull => {
            "free disk space, or set XDG_CACHE_HOME to a directory on another disk"
        }
        _ => return error.into(),
    };
    Error::from(error).hint(hint)
}

/// Asks a suite which images it uses.
///
/// # Errors
/// When it does not tell.
pub async fn needed(suite: &Path) -> Result<Needed, Error> {
    let output = ask(suite, "--list-images").await?;
    let text = String::from_utf8_lossy(&output.bytes);
    let is_image = |line: &&str| line.contains('/') && !line.contains(char::is_whitespace);
    let mut images: Vec<String> = text.lines().filter(is_image).map(str::to_owned).collect();
    if images.is_empty() || !output.is_success {
        let what = format!("{} does not list images", clean(&suite.to_string_lossy()));
        return Err(Error::input(what).hint("only Kubernetes' e2e.test does"));
    }
    images.sort();
    images.dedup();
    let (untouched, images) = images.into_iter().partition(|image| stays(image));
    Ok(Needed { images, untouched })
}

/// The release that a suite is from, if it knows.
///
/// # Errors
/// When it cannot be started.
pub async fn release(suite: &Path) -> Result<Option<String>, Error> {
    if !multibeam_worker::discover::may_be_asked(suite).await {
        return Ok(None);
    }
    let output = ask(suite, "--version").await?;
    Ok(String::from_utf8_lossy(&output.bytes).lines().find_map(release_of))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_registry_that_cannot_be_reached_gets_a_hint() {
        let (registry, why) = ("lab".to_owned(), "Connection refused".to_owned());
        let told = format!("{:?}", with_hint(ImageError::Unreachable { registry, why }));
        assert!(told.contains("an image archive with --registry"), "{told}");
    }
}
