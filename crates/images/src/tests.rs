//! Tests with images from registries, archives, and directories.

mod build;
mod limits;
mod mirror;
mod registries;
mod server;
mod suite;

pub(crate) async fn fetch_suite_files(
    source: &crate::SuiteSource,
    release: &str,
    cache: &std::path::Path,
    progress: impl Fn(crate::SuiteFetchProgress) + Send + Sync,
) -> Result<crate::SuiteFiles, crate::ImageError> {
    fetch_suite_files_with(
        &crate::RegistryAccess::from_environment(),
        source,
        release,
        cache,
        progress,
    )
    .await
}

pub(crate) async fn fetch_suite_files_with(
    access: &crate::RegistryAccess,
    source: &crate::SuiteSource,
    release: &str,
    cache: &std::path::Path,
    progress: impl Fn(crate::SuiteFetchProgress) + Send + Sync,
) -> Result<crate::SuiteFiles, crate::ImageError> {
    crate::fetch_current_suite(access, source, release, cache, progress, |warning| {
        tracing::warn!("{warning}")
    })
    .await
}
