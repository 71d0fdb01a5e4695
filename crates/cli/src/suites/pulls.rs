//! What the nodes of a cluster have to pull for the conformance specs.

use std::collections::BTreeSet;
use std::path::Path;

use multibeam_images::{MirrorTarget, SuiteSource, plan, release_of};
use multibeam_kubernetes::PullSecret;

use super::conformance::conformance_images;
use super::images::download;
use super::releases::OFFICIAL;
use crate::error::CliError;
use crate::files::read_text;
use crate::run_file::load::Loaded;

/// The images for the cluster with this index in a run file, whose suites have been fetched.
///
/// # Errors
/// When a suite does not list its images.
pub(crate) async fn of_run(loaded: &Loaded, cluster: u32) -> Result<Vec<String>, CliError> {
    let targets = loaded.run.targets.iter().filter(|it| it.clusters.contains(&cluster));
    let suites: BTreeSet<&str> = targets.map(|it| it.suite.binary.as_str()).collect();
    let mut images = BTreeSet::new();
    for suite in suites {
        images.extend(conformance_images(Path::new(suite)).await?);
    }
    mirrored(images.into_iter().collect(), loaded.mirror.as_deref())
}

/// The images for a version of Kubernetes. `registry` has its suite, and if it is no file, the images as well.
///
/// # Errors
/// When the suite cannot be had.
pub(crate) async fn of_version(
    version: &str,
    registry: Option<&str>,
) -> Result<Vec<String>, CliError> {
    let source = SuiteSource::parse(registry.unwrap_or(OFFICIAL))?;
    let files = download(&source, release_of(version).as_deref().unwrap_or(version)).await?;
    let mirror = registry.filter(|_| matches!(source, SuiteSource::Registry(_)));
    mirrored(conformance_images(&files.e2e_test).await?, mirror)
}

/// The names that specs use for images if there is a mirror.
fn mirrored(images: Vec<String>, mirror: Option<&str>) -> Result<Vec<String>, CliError> {
    let Some(mirror) = mirror else { return Ok(images) };
    let planned = plan(&images, &MirrorTarget::parse(mirror)?)?;
    Ok(planned.into_iter().map(|image| image.to).collect())
}

/// Reads the file of `images.dockerConfig`.
///
/// # Errors
/// When it cannot be read, or has no logins.
pub(crate) fn secret(path: &str) -> Result<PullSecret, CliError> {
    PullSecret::parse(&read_text(Path::new(path))?).ok_or_else(|| {
        CliError::input(format!("expected JSON with `auths` in {path}"))
            .hint("`docker login` writes such a file if it has no credential store")
    })
}
