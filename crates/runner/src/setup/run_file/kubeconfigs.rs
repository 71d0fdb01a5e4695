//! Handles kubeconfigs in two special cases: an earlier run, whose run file may no longer exist, and a run on services,
//! whose workers have their own kubeconfigs.

use std::path::Path;

use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_runfile::Code;
use multibeam_runs::grpc::limitations::ServiceLimitation;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_worker::agent::check_kubeconfig;

use super::origin::RunOrigin;

/// Checks the kubeconfigs of an earlier run. No cluster is contacted.
///
/// # Errors
/// When kubeconfigs cannot be used. The error names all of them.
pub(crate) fn check(spec: &RunSpec) -> Result<(), Error> {
    let problem = |cluster: &ClusterSpec| {
        let kubeconfig = Path::new(cluster.kubeconfig.as_ref()?);
        let result = check_kubeconfig(&cluster.name, kubeconfig, cluster.context.as_deref());
        result.err().map(|problem| problem.message)
    };
    let errors = spec.clusters.iter().filter_map(|cluster| Some((None, problem(cluster)?)));
    RunOrigin::EarlierRun.fail_if_any(Code::BadKubeconfig, errors)
}

/// Removes the kubeconfigs from a run for a coordinator service, and warns that they have no effect. This is
/// not an error, because the same run file may also be used for runs on this host. A kubeconfig that this host does
/// not have gets no warning: a site's nightly job has only a copy of the run file.
pub(crate) fn remove_for_services(spec: &mut RunSpec, origin: RunOrigin<'_>, notices: &Notices) {
    let exists = |path: &String| Path::new(path).exists();
    let unused =
        spec.clusters.iter().filter(|cluster| cluster.kubeconfig.as_ref().is_some_and(exists));
    let unused = unused.map(|cluster| {
        (origin.kubeconfig_position(&cluster.name), ServiceLimitation::Kubeconfig.into_warning())
    });
    origin.warn(Code::Unused, unused, notices);
    for cluster in &mut spec.clusters {
        cluster.kubeconfig = None;
        cluster.context = None;
    }
}
