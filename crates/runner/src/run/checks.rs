//! What is checked before a run: whether its clusters are ready, and whether its suites can be used.

use std::collections::BTreeSet;
use std::path::Path;

use futures::future::join_all;
use multibeam_ginkgo::argv::given::{REPORT_FLAGS, take};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_kubernetes::{Access, Diagnosis, Severity, Wanted};
use multibeam_model::compat::run_as_ginkgo;
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_worker::agent::host::missing_programs;

use super::adapt::{expect_suites, fit_into_pods};
use super::auto::look_at_environment;
use super::certifiable::warn_of_gaps;
use crate::addons::shards::names::ChangingNames;
use crate::setup::doctor::open_and_diagnose;
use crate::setup::run_file::kubeconfigs;
use crate::setup::run_file::origin::Origin;
use crate::setup::suites::discovery::catalogs;
use crate::setup::suites::releases::{of_cluster, of_targets};
use crate::support::error::Error;
use crate::support::notice::{Notice, Notices};

/// Checks a run that is to run in this process, and fills in its seed and the digests of its suites. For a shard,
/// it returns the specs whose names change.
pub(super) async fn for_this_process(
    spec: &mut RunSpec,
    origin: Origin<'_>,
    keeps_arguments: bool,
    notices: &Notices,
) -> Result<ChangingNames, Error> {
    if let Origin::EarlierRun = origin {
        kubeconfigs::check(spec)?;
    }
    fit_into_pods(spec)?;
    settle_arguments(spec, keeps_arguments);
    let seed = *spec.seed.get_or_insert_with(multibeam_coordinator::random_seed);
    let clusters = async {
        if !keeps_arguments {
            look_at_clusters(spec, notices).await;
        }
        look_at_environment(spec, None, notices).await;
    };
    if spec.pods.is_some() {
        clusters.await;
        // This host needs no suite. The coordinator compares those of the pods.
        return Ok(ChangingNames::default());
    }
    let ((), suites) = tokio::join!(clusters, catalogs(spec, seed, origin, notices));
    let suites = suites?;
    let changing = ChangingNames::find(spec, &suites, notices).await?;
    warn_of_gaps(spec, &suites, notices);
    warn_of_host(spec, &suites, notices);
    for (targets, suite) in suites {
        for target in targets {
            spec.targets[target].suite_digest = Some(suite.suite_digest.clone());
        }
    }
    Ok(changing)
}

/// Checks a run for a coordinator service, whose workers have their own kubeconfigs and suites.
pub(super) fn for_services(
    spec: &mut RunSpec,
    origin: Origin<'_>,
    keeps_arguments: bool,
    notices: &Notices,
) {
    kubeconfigs::leave_out(spec, origin, notices);
    settle_arguments(spec, keeps_arguments);
    spec.pods = None;
    expect_suites(spec);
}

fn settle_arguments(spec: &mut RunSpec, keeps_arguments: bool) {
    for suite in spec.targets.iter_mut().map(|target| &mut target.suite) {
        if keeps_arguments {
            run_as_ginkgo(suite);
        } else {
            // A run that repeats failures of `multibeam ginkgo` must not overwrite its reports.
            take(&mut suite.args, &REPORT_FLAGS);
        }
    }
}

/// Says what may cost the certificate of a certified run. The run starts in any case: its workers wait for a cluster
/// that may still be starting.
async fn look_at_clusters(spec: &RunSpec, notices: &Notices) {
    if !spec.certified || spec.clusters.iter().all(|cluster| cluster.kubeconfig.is_none()) {
        return;
    }
    let releases = of_targets(spec).await;
    notices.info("checking the clusters");
    let looks = (0_u32..).zip(&spec.clusters).map(|(index, cluster)| {
        look(cluster, Wanted { release: of_cluster(spec, &releases, index), certified: true })
    });
    let found: Vec<Option<Diagnosis>> = join_all(looks).await;
    let shown = spec.clusters.iter().zip(found).filter_map(worth_showing);
    notices.send(Notice::Clusters(shown.collect()));
}

/// Names the programs that specs would miss on this host. Each suite comes with the indices of its targets.
fn warn_of_host(spec: &RunSpec, suites: &[(Vec<usize>, Catalog)], notices: &Notices) {
    if spec.clusters.iter().all(|cluster| cluster.kubeconfig.is_none()) {
        return;
    }
    let missing = suites.iter().flat_map(|(targets, catalog)| {
        let suite = &spec.targets[targets[0]].suite;
        missing_programs(suite, Path::new(&suite.binary), catalog)
    });
    missing.collect::<BTreeSet<_>>().into_iter().for_each(|text| notices.warn(text));
}

/// The state of a cluster. One that does not answer is reported by its worker, which waits for it.
async fn look(cluster: &ClusterSpec, wanted: Wanted) -> Option<Diagnosis> {
    cluster.kubeconfig.as_ref()?;
    let found = open_and_diagnose(&Access::from(cluster), &wanted).await;
    let found = found.inspect_err(|error| tracing::warn!(%error, "cannot check a cluster"));
    found.ok().map(|(_, diagnosis)| diagnosis)
}

fn worth_showing(
    (cluster, found): (&ClusterSpec, Option<Diagnosis>),
) -> Option<(String, Diagnosis)> {
    let mut diagnosis = found?;
    diagnosis.findings.retain(|finding| finding.severity != Severity::Info);
    (!diagnosis.findings.is_empty()).then(|| (cluster.name.clone(), diagnosis))
}
