//! Preflight checks: whether a run's clusters are ready, and whether its suites can be used.

use std::collections::BTreeSet;
use std::path::Path;

use futures::future::join_all;
use multibeam_ginkgo::argv::given::{REPORT_FLAGS, take_flag_values};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_kubernetes::{ClusterAccess, Diagnosis, RunRequirements, Severity};
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_support::error::Error;
use multibeam_support::notice::{Notice, Notices};
use multibeam_worker::agent::host::missing_programs;

use super::adapt::{adapt_to_pods, pin_suite_digests};
use super::auto_concurrency::estimate_auto_concurrency;
use super::certifiable::warn_if_not_certifiable;
use crate::addons::shards::changing_names::ChangingSpecNames;
use crate::setup::doctor::open_and_diagnose;
use crate::setup::run_file::kubeconfigs;
use crate::setup::run_file::origin::RunOrigin;
use crate::setup::suites::discovery::{discover_catalogs, warn_of_filters};
use crate::setup::suites::releases::{suite_release_for_cluster, target_releases};

/// Checks a run that will execute in this process, and fills in its seed and its suite digests. `acts_as_ginkgo` is set
/// for `multibeam ginkgo`, which stands in for the Ginkgo CLI.
///
/// If the run is a shard, returns the specs whose names differ each time the suite starts, because those cannot be
/// assigned to shards by name.
pub(super) async fn preflight_local_run(
    spec: &mut RunSpec,
    origin: RunOrigin<'_>,
    acts_as_ginkgo: bool,
    notices: &Notices,
) -> Result<ChangingSpecNames, Error> {
    if let RunOrigin::EarlierRun = origin {
        kubeconfigs::check(spec)?;
    }
    adapt_to_pods(spec)?;
    adjust_arguments(spec, acts_as_ginkgo);
    spec.has_checked_filters = spec.pods.is_none();
    let seed = *spec.seed.get_or_insert_with(multibeam_coordinator::random_seed);
    let cluster_checks = async {
        if !acts_as_ginkgo {
            diagnose_clusters(spec, notices).await;
        }
        estimate_auto_concurrency(spec, None, notices).await;
    };
    if spec.pods.is_some() {
        cluster_checks.await;
        // This host needs no suite binary. The coordinator checks that the pods' binaries match.
        return Ok(ChangingSpecNames::default());
    }
    let ((), suites) = tokio::join!(cluster_checks, discover_catalogs(spec, seed, origin, notices));
    let suites = suites?;
    let changing_names = ChangingSpecNames::detect(spec, &suites, notices).await?;
    if !acts_as_ginkgo {
        warn_of_filters(spec, &suites, origin, notices);
    }
    warn_if_not_certifiable(spec, &suites, notices);
    warn_of_missing_executables(spec, &suites, notices);
    for (targets, suite) in suites {
        for target in targets {
            spec.targets[target].suite_digest = Some(suite.suite_digest.clone());
        }
    }
    Ok(changing_names)
}

/// Checks a run for a coordinator service, whose workers have their own kubeconfigs and suites.
pub(super) fn preflight_service_run(
    spec: &mut RunSpec,
    origin: RunOrigin<'_>,
    acts_as_ginkgo: bool,
    notices: &Notices,
) {
    kubeconfigs::remove_for_services(spec, origin, notices);
    adjust_arguments(spec, acts_as_ginkgo);
    spec.pods = None;
    spec.has_checked_filters = false;
    pin_suite_digests(spec);
}

fn adjust_arguments(spec: &mut RunSpec, acts_as_ginkgo: bool) {
    for suite in spec.targets.iter_mut().map(|target| &mut target.suite) {
        if acts_as_ginkgo {
            suite.worker.runs_as_ginkgo = true;
        } else {
            // Remove Ginkgo's report flags. A rerun inherits them from an earlier `multibeam ginkgo` run, and would
            // overwrite that run's reports.
            take_flag_values(&mut suite.args, &REPORT_FLAGS);
        }
    }
}

/// For a certified run, reports cluster problems that may prevent certification. The run starts regardless, because its
/// workers wait for a cluster that may still be starting.
async fn diagnose_clusters(spec: &RunSpec, notices: &Notices) {
    if !spec.certified || spec.clusters.iter().all(|cluster| cluster.kubeconfig.is_none()) {
        return;
    }
    let releases = target_releases(spec).await;
    notices.info("checking the clusters");
    let checks = (0_u32..).zip(&spec.clusters).map(|(index, cluster)| {
        diagnose_cluster(
            cluster,
            RunRequirements {
                release: suite_release_for_cluster(spec, &releases, index),
                certified: true,
            },
        )
    });
    let diagnoses: Vec<Option<Diagnosis>> = join_all(checks).await;
    let problems = spec.clusters.iter().zip(diagnoses).filter_map(without_info_findings);
    notices.send(Notice::Clusters(problems.collect()));
}

/// Warns about executables that specs need and this host lacks. `suites` has each suite's target indexes and spec list.
fn warn_of_missing_executables(
    spec: &RunSpec,
    suites: &[(Vec<usize>, Catalog)],
    notices: &Notices,
) {
    if spec.clusters.iter().all(|cluster| cluster.kubeconfig.is_none()) {
        return;
    }
    let missing = suites.iter().flat_map(|(targets, catalog)| {
        let suite = &spec.targets[targets[0]].suite;
        missing_programs(suite, Path::new(&suite.binary), catalog)
    });
    missing.collect::<BTreeSet<_>>().into_iter().for_each(|text| notices.warn(text));
}

/// Diagnoses a cluster. Returns `None` if the cluster is unreachable: its worker will report that, and wait for the
/// cluster.
async fn diagnose_cluster(
    cluster: &ClusterSpec,
    requirements: RunRequirements,
) -> Option<Diagnosis> {
    cluster.kubeconfig.as_ref()?;
    let result = open_and_diagnose(&ClusterAccess::from(cluster), &requirements).await;
    let result = result.inspect_err(|error| tracing::warn!(%error, "cannot check a cluster"));
    result.ok().map(|(_, diagnosis)| diagnosis)
}

fn without_info_findings(
    (cluster, result): (&ClusterSpec, Option<Diagnosis>),
) -> Option<(String, Diagnosis)> {
    let mut diagnosis = result?;
    diagnosis.findings.retain(|finding| finding.severity != Severity::Info);
    (!diagnosis.findings.is_empty()).then(|| (cluster.name.clone(), diagnosis))
}
