//! Loads OpenAPI descriptions from files, or from clusters whose Kubernetes release has no built-in description.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use multibeam_conformance::MinorRelease;
use multibeam_coverage::operations::{OpenApiDescription, built_in_releases};
use multibeam_model::run::{ClusterSpec, RunSpec};
use tokio::io::AsyncReadExt as _;
use tokio::process::Command;
use tokio::time::timeout;

use crate::setup::run_file::clusters::open_cluster;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files;
use crate::support::notice::Notices;

/// Kubernetes' own description is 5 MB, and thousands of custom resources make it ten times as large.
const MAX_DESCRIPTION_BYTES: usize = 128 << 20;

/// How long a cluster may take to report its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a cluster may take to send its OpenAPI description.
const OPENAPI_TIMEOUT: Duration = Duration::from_secs(60);

/// Reads an OpenAPI description from a file.
///
/// # Errors
/// When the file cannot be read or parsed.
pub fn read(file: &Path) -> Result<OpenApiDescription, Error> {
    let bytes = files::read_limited(file, MAX_DESCRIPTION_BYTES)
        .map_err(|error| files::read_error(ErrorKind::Input, file, error))?;
    let parsed = OpenApiDescription::parse(&bytes).or_fail(ErrorKind::Input);
    parsed.map_err(|error| error.with_context(format!("in {}", file.display())))
}

/// Fetches the OpenAPI description of each cluster whose Kubernetes release has no built-in description. Skips clusters
/// that have no kubeconfig on this host.
pub(super) async fn fetch_missing_openapi(
    spec: &RunSpec,
    notices: &Notices,
) -> BTreeMap<MinorRelease, Vec<u8>> {
    let cluster_releases =
        futures::future::join_all(spec.clusters.iter().map(cluster_release)).await;
    let (built_in, mut descriptions) = (built_in_releases(), BTreeMap::new());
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
