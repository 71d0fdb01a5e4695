//! Checks where a new run gets audit events, and fetches the OpenAPI descriptions of releases that are not built in.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use multibeam_conformance::MinorRelease;
use multibeam_coverage::operations::{OpenApiDescription, built_in_releases};
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_runfile::{CLUSTER_NAME_PLACEHOLDER, Coverage};
use multibeam_runs::coverage::openapi::MAX_DESCRIPTION_BYTES;
use multibeam_runs::coverage::sources::AuditSources;
use multibeam_runs::grpc::limitations::ServiceLimitation;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use tokio::io::AsyncReadExt as _;
use tokio::process::Command;
use tokio::time::timeout;

use super::webhook::bind;
use crate::setup::run_file::clusters::open_cluster;

/// How long a cluster may take to report its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a cluster may take to send its OpenAPI description.
const OPENAPI_TIMEOUT: Duration = Duration::from_secs(60);

/// Resolves and checks the sources of a new run. A webhook requires `is_attached`, which means that a process on
/// this host waits for the run to finish.
///
/// # Errors
/// When the webhook could not listen.
pub(crate) async fn resolve_audit_sources(
    coverage: &Coverage,
    spec: &RunSpec,
    is_attached: bool,
    notices: &Notices,
) -> Result<AuditSources, Error> {
    let path =
        |name: &String| (name.clone(), coverage.path.replace(CLUSTER_NAME_PLACEHOLDER, name));
    let paths: BTreeMap<String, String> =
        spec.clusters.iter().map(|cluster| path(&cluster.name)).collect();
    match coverage.listen {
        Some(address) if is_attached => drop(bind(address).await?),
        Some(_) => return Err(ServiceLimitation::DetachedAuditWebhook.into_error()),
        // An unreadable log is only a warning, because the user may copy the log from the cluster later.
        None => {
            for path in paths.values() {
                if let Err(error) = fs::File::open(path) {
                    notices.warn(format_args!("coverage.audit: cannot read {path} yet: {error}"));
                }
            }
        }
    }
    Ok(AuditSources {
        webhook_address: coverage.listen,
        paths,
        descriptions: fetch_missing_openapi(spec, notices).await,
    })
}

/// Fetches the OpenAPI description of each cluster whose Kubernetes release has no built-in description. Skips clusters
/// that have no kubeconfig on this host.
async fn fetch_missing_openapi(
    spec: &RunSpec,
    notices: &Notices,
) -> BTreeMap<MinorRelease, Vec<u8>> {
    let cluster_releases =
        futures::future::join_all(spec.clusters.iter().map(cluster_release)).await;
    let built_in = built_in_releases();
    let mut descriptions = BTreeMap::new();
    for (cluster, release) in spec.clusters.iter().zip(cluster_releases) {
        let is_missing =
            |minor: &MinorRelease| !built_in.contains(minor) && !descriptions.contains_key(minor);
        let Some(release) = release.filter(is_missing) else { continue };
        match timeout(OPENAPI_TIMEOUT, fetch_openapi(kubectl_path(spec), cluster)).await.ok().flatten() {
            Some(bytes) => drop(descriptions.insert(release, bytes)),
            None => notices.warn(format_args!(
                "the operations of {release} are not built in, and `kubectl get --raw /openapi/v2` does not get them from cluster {}",
                cluster.name
            )),
        }
    }
    descriptions
}

/// Asks a cluster for its minor release. Errors are dropped, because the run reports them itself.
async fn cluster_release(cluster: &ClusterSpec) -> Option<MinorRelease> {
    cluster.kubeconfig.as_ref()?;
    let cluster = open_cluster(cluster).await.ok()?;
    timeout(VERSION_TIMEOUT, cluster.version()).await.ok()?.ok()?.api_release()
}

/// The kubectl binary from a suite's `--kubectl-path` argument if that file exists, or else `kubectl` from `PATH`.
fn kubectl_path(spec: &RunSpec) -> &str {
    let mut args = spec.targets.iter().flat_map(|target| &target.suite.args);
    let configured = args.find_map(|arg| arg.trim_start_matches('-').strip_prefix("kubectl-path="));
    configured.filter(|path| Path::new(path).is_file()).unwrap_or("kubectl")
}

async fn fetch_openapi(kubectl: &str, cluster: &ClusterSpec) -> Option<Vec<u8>> {
    let mut command = Command::new(kubectl);
    command.args(["get", "--raw", "/openapi/v2"]);
    command.arg(format!("--kubeconfig={}", cluster.kubeconfig.as_ref()?));
    command.args(cluster.context.iter().map(|context| format!("--context={context}")));
    // Stderr is discarded, because kubectl's message about a failed login may contain a secret.
    command.stdin(Stdio::null()).stderr(Stdio::null()).stdout(Stdio::piped());
    let mut child = command.kill_on_drop(true).spawn().ok()?;
    let mut bytes = Vec::new();
    child.stdout.take()?.take(MAX_DESCRIPTION_BYTES as u64).read_to_end(&mut bytes).await.ok()?;
    OpenApiDescription::parse(&bytes).is_ok().then_some(bytes)
}
