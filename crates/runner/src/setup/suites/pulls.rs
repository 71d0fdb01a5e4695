//! Determines the images that a cluster's nodes must pull for the conformance specs.

use std::collections::BTreeSet;
use std::path::Path;

use multibeam_images::{MirrorTarget, SuiteSource, plan_copies};
use multibeam_kubernetes::PullSecret;
use multibeam_support::error::Error;
use multibeam_support::files::read_text;
use multibeam_support::notice::Notices;
use multibeam_text::release::upstream_release;
use multibeam_text::version::ClusterVersion;

use super::conformance::conformance_images;
use super::images::{download_suite, suite_source};
use super::release_choice::choose_suite_release;
use super::releases::fetch_release_suites;
use crate::setup::run_file::load::LoadedRunFile;

/// How many images a file may name. All suites of Kubernetes together have about a hundred.
const MAX_IMAGES: usize = 1000;

/// Collects the images from the command line: `images`, the conformance images of `suite`, and the lines of the file
/// `list`.
///
/// # Errors
/// When a suite does not list its images, or a file has none.
pub async fn images_from_flags(
    images: &[String],
    suite: Option<&Path>,
    list: Option<&Path>,
) -> Result<Vec<String>, Error> {
    let mut images: BTreeSet<String> = images.iter().cloned().collect();
    if let Some(suite) = suite {
        images.extend(conformance_images(suite).await?);
    }
    if let Some(file) = list {
        let text = read_text(file)?;
        let lines = text.lines().map(str::trim);
        images.extend(
            lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned),
        );
        if images.is_empty() || images.len() > MAX_IMAGES {
            let file = file.display();
            let actual = if images.is_empty() { "none" } else { "more" };
            return Err(Error::input(format!("expected images to pull in {file}, got {actual}"))
                .hint(format!("one in each line, at most {MAX_IMAGES}")));
        }
    }
    Ok(images.into_iter().collect())
}

/// The images that each cluster needs. They come from the cluster's suites in the run file, or else from the suite of
/// the cluster's release. `versions` has each cluster's version, or `None` for an unreachable cluster.
///
/// # Errors
/// When a suite cannot be fetched, or does not list its images.
pub(crate) async fn images_by_cluster(
    release: Option<&str>,
    registry: Option<&str>,
    mut run_file: Option<&mut LoadedRunFile>,
    versions: &[Option<&str>],
    notices: &Notices,
) -> Result<Vec<Vec<String>>, Error> {
    if let Some(run_file) = &mut run_file {
        fetch_release_suites(run_file, notices).await?;
    }
    // Use the given release only if it includes a patch number, because conformance images are tagged with full
    // versions.
    let explicit_release = release.filter(|release| release.split('.').count() > 2);
    let mut images = Vec::new();
    for (index, version) in (0..).zip(versions) {
        images.push(match (*version, &run_file) {
            (None, _) => Vec::new(),
            (Some(_), Some(run_file)) => run_file_images(run_file, index).await?,
            (Some(version), None) => {
                let release = match explicit_release {
                    Some(explicit_release) => upstream_release(explicit_release),
                    None => {
                        choose_suite_release(
                            &ClusterVersion::parse(version),
                            &suite_source(registry)?,
                            notices,
                        )
                        .await
                    }
                };
                release_images(
                    release.as_deref().or(explicit_release).unwrap_or(version),
                    registry,
                    notices,
                )
                .await?
            }
        });
    }
    Ok(images)
}

/// The images for the cluster with this index in a run file, whose suites have been fetched.
///
/// # Errors
/// When a suite does not list its images.
async fn run_file_images(run_file: &LoadedRunFile, cluster: u32) -> Result<Vec<String>, Error> {
    let targets = run_file.run.targets.iter().filter(|target| target.clusters.contains(&cluster));
    let suites: BTreeSet<&str> = targets.map(|target| target.suite.binary.as_str()).collect();
    let mut images = BTreeSet::new();
    for suite in suites {
        images.extend(conformance_images(Path::new(suite)).await?);
    }
    names_in_mirror(images.into_iter().collect(), run_file.mirror.as_deref())
}

/// The images for a Kubernetes release. `registry` supplies the suite and, unless it is a local path, also mirrors the
/// images.
///
/// # Errors
/// When the suite cannot be fetched.
async fn release_images(
    release: &str,
    registry: Option<&str>,
    notices: &Notices,
) -> Result<Vec<String>, Error> {
    let source = suite_source(registry)?;
    let files = download_suite(&source, release, notices).await?;
    let mirror = if matches!(source, SuiteSource::Registry(_)) { registry } else { None };
    names_in_mirror(conformance_images(&files.e2e_test).await?, mirror)
}

/// Rewrites image names to their names in `mirror`, if a mirror is set.
fn names_in_mirror(images: Vec<String>, mirror: Option<&str>) -> Result<Vec<String>, Error> {
    let Some(mirror) = mirror else { return Ok(images) };
    let planned = plan_copies(&images, &MirrorTarget::parse(mirror)?)?;
    Ok(planned.into_iter().map(|image| image.to).collect())
}

/// The registry credentials of the first target in a run file that has any.
///
/// # Errors
/// When their file cannot be used.
pub(crate) fn pull_secret_of_run_file(
    run_file: Option<&LoadedRunFile>,
) -> Result<Option<PullSecret>, Error> {
    let mut targets = run_file.iter().flat_map(|run_file| &run_file.run.targets);
    let config = targets.find_map(|target| target.suite.images.docker_config.as_deref());
    config.map(read_pull_secret).transpose()
}

/// Reads the file of `images.dockerConfig`.
///
/// # Errors
/// When the file cannot be read, or has no credentials.
pub(crate) fn read_pull_secret(path: &str) -> Result<PullSecret, Error> {
    PullSecret::parse(&read_text(Path::new(path))?).ok_or_else(|| {
        Error::input(format!("expected JSON with `auths` in {path}"))
            .hint("`docker login` writes such a file if it has no credential store")
    })
}
