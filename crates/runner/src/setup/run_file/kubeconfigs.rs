//! Kubeconfigs in two special cases: those of an earlier run, whose run file may be gone, and those of a run
//! for a coordinator service, whose workers have their own.

use std::path::Path;

use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_runfile::Code;
use multibeam_worker::agent::check_kubeconfig;

use super::origin::Origin;
use crate::services::limits::Limit;
use crate::support::error::Error;
use crate::support::notice::Notices;

/// Checks the kubeconfigs of an earlier run. No cluster is contacted.
///
/// # Errors
/// When kubeconfigs cannot be used. The error names all of them.
pub(crate) fn check(spec: &RunSpec) -> Result<(), Error> {
    let mistake = |cluster: &ClusterSpec| {
        let kubeconfig = Path::new(cluster.kubeconfig.as_ref()?);
        let found = check_kubeconfig(&cluster.name, kubeconfig, cluster.context.as_deref());
        found.err().map(|mistake| mistake.message)
    };
    let wrong = spec.clusters.iter().filter_map(|cluster| Some((None, mistake(cluster)?)));
    Origin::EarlierRun.refuse(Code::BadKubeconfig, wrong)
}

/// Removes the kubeconfigs from a run for a coordinator service, and warns that they have no effect. This is
/// not an error, because the same run file may also be used for runs on this host.
pub(crate) fn leave_out(spec: &mut RunSpec, origin: Origin<'_>, notices: &Notices) {
    let unused = spec.clusters.iter().filter(|cluster| cluster.kubeconfig.is_some());
    let unused =
        unused.map(|cluster| (origin.kubeconfig(&cluster.name), Limit::Kubeconfig.warning()));
    origin.warn(Code::Unused, unused, notices);
    for cluster in &mut spec.clusters {
        (cluster.kubeconfig, cluster.context) = (None, None);
    }
}
