//! Tells `check` and `deploy` that a run file would be refused, because it runs all of Kubernetes' suite.

use std::path::Path;

use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_images::SuiteSource;
use multibeam_model::run::PodSpec;
use multibeam_runfile::Code;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_worker::discover::file_contains_strings;

use super::discovery::{FIXED_SEED, discover_catalogs, finding_about, warn_of_filters};
use super::images::suite_source;
use super::releases::fetch_release_suites;
use crate::setup::run_file::load::LoadedRunFile;
use crate::setup::run_file::origin::RunOrigin;

/// Fails if a target without a filter selects disruptive specs outside of conformance. With `reads_suites`, suites on
/// this host are asked for their specs, which also checks skips and names. No suite is downloaded: every release has such
/// specs.
///
/// # Errors
/// As a run of the file would.
pub async fn reject_unfiltered_targets(
    file: &LoadedRunFile,
    reads_suites: bool,
    notices: &Notices,
) -> Result<(), Error> {
    if file.plugins.is_alone {
        return Ok(());
    }
    let run = &file.run;
    let origin = RunOrigin::RunFile(file);
    let mut refusals = Vec::new();
    for (index, target) in run.targets.iter().enumerate() {
        let release = file.releases.iter().find(|release| release.target == index);
        let objection = run.disruptive_specs.objection(&target.suite);
        let has_names_or_skips = !target.suite.names.is_empty() || !target.suite.skip.is_empty();
        let is_published = match (&run.pods, release) {
            (Some(pods), _) => pods.suite == PodSpec::default().suite,
            // Workers of services may have any suite.
            (None, Some(release)) if release.release.is_none() && !reads_suites => false,
            (None, Some(release)) => {
                matches!(suite_source(release.registry.as_deref())?, SuiteSource::Registry(_))
            }
            (None, None) => false,
        };
        if is_published {
            if let Some(objection) = objection
                && !target.suite.skip.iter().any(|pattern| pattern.contains("Disruptive"))
                && target.suite.names.skipped.is_empty()
                && file.name_lists.iter().all(|list| list.target != index)
            {
                let reason = objection.after(
                    "it selects [Disruptive] specs outside of conformance, which can damage a cluster, and ",
                );
                refusals.push(finding_about(run, &[index], origin, reason));
            }
        } else if reads_suites && run.pods.is_none() && (objection.is_some() || has_names_or_skips)
        {
            let mut alone = file.clone();
            alone.releases.retain(|release| release.target == index);
            fetch_release_suites(&mut alone, notices).await?;
            alone.run.targets = vec![alone.run.targets.swap_remove(index)];
            let binary = Path::new(&alone.run.targets[0].suite.binary);
            if !target.suite.names.is_empty()
                || file_contains_strings(binary, [KUBERNETES_SUITE]).await == [true]
            {
                let seed = run.seed.unwrap_or(FIXED_SEED);
                let suites = discover_catalogs(&alone.run, seed, origin, notices).await?;
                warn_of_filters(&alone.run, &suites, origin, notices);
            }
        }
    }
    origin.fail_if_any(Code::WholeSuite, refusals)
}
