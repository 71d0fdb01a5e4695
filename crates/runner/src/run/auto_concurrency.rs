//! Estimates the initial concurrency of clusters with `processes: auto`, and explains it to the user.

use std::time::Duration;

use futures::future::{join, join_all};
use multibeam_coordinator::plan::{ConcurrencyBounds, Environment};
use multibeam_kubernetes::doctor::load::{NodeRequests, NodeSnapshot};
use multibeam_model::ClusterId;
use multibeam_model::load::{AUTO, Capacity, HostId, Load};
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_support::notice::Notices;
use multibeam_text::{format_byte_size, join_with_and};
use multibeam_worker::host_load::max_processes_per_worker;
use tokio::time::timeout;

use crate::setup::run_file::clusters::open_cluster;

const _: () = assert!(AUTO == multibeam_runfile::AUTO_PROCESSES);

/// The time limit for reading a cluster's available capacity.
const CAPACITY_TIMEOUT: Duration = Duration::from_secs(5);

/// Inspects this host and the clusters with `processes: auto`, and tells the user how many specs will run concurrently
/// at first. Returns each cluster's `Load`: the processes per worker, and the cluster's free capacity (`room`).
/// `fallback_capacity` is used for a cluster that cannot be queried.
///
/// This is only an estimate, because the run's workers take their own measurements.
pub async fn estimate_auto_concurrency(
    run: &RunSpec,
    fallback_capacity: Option<Capacity>,
    notices: &Notices,
) -> Environment {
    // A rerun keeps the clusters of the targets that it leaves out.
    let is_used = |id: &ClusterId| run.targets.iter().any(|target| target.clusters.contains(&id.0));
    let auto_clusters = || {
        let clusters = (0..).map(ClusterId).zip(&run.clusters);
        clusters.filter(|(id, cluster)| cluster.processes == AUTO && is_used(id))
    };
    let estimates = join_all(auto_clusters().map(|(_, cluster)| inspect_cluster(cluster))).await;
    let workers = auto_clusters().map(|(_, cluster)| cluster.workers).sum();
    let local_processes =
        (run.pods.is_none() && workers > 0).then(|| max_processes_per_worker(workers));
    let processes = local_processes.unwrap_or(Load::ASSUMED.processes);
    let mut environment = Environment::default();
    let mut estimates_by_host: Vec<(CapacityEstimate, Vec<&str>)> = Vec::new();
    for ((id, cluster), estimate) in auto_clusters().zip(estimates) {
        let estimate = estimate.unwrap_or_default();
        let load =
            Load { processes, room: estimate.available.or(fallback_capacity), ..Load::default() };
        let limit = ConcurrencyBounds::for_cluster(load.room).first;
        environment.loads.insert(id, load);
        environment.hosts.extend(estimate.host.clone().map(|host| (id, host)));
        match estimates_by_host
            .iter_mut()
            .find(|(other, _)| estimate.host.is_some() && other.host == estimate.host)
        {
            Some((combined, names)) => {
                names.push(&cluster.name);
                if let Some((total, added)) = combined.available.as_mut().zip(estimate.available) {
                    total.pods += added.pods;
                }
                combined.limit += limit;
            }
            None => estimates_by_host
                .push((CapacityEstimate { limit, ..estimate }, vec![&cluster.name])),
        }
    }
    for (estimate, names) in estimates_by_host {
        notices.info(initial_limit_message(&names, &estimate, fallback_capacity));
    }
    environment
}

/// A cluster's available capacity. `host` is set if all of its nodes run on one machine, as in a kind cluster.
#[derive(Default)]
struct CapacityEstimate {
    available: Option<Capacity>,
    are_pods_unknown: bool,
    host: Option<HostId>,
    /// The initial concurrency limit, summed over the clusters that share the host.
    limit: u32,
}

async fn inspect_cluster(cluster: &ClusterSpec) -> Option<CapacityEstimate> {
    cluster.kubeconfig.as_ref()?;
    let cluster = open_cluster(cluster).await.ok()?;
    let (requested, nodes) = join(
        timeout(CAPACITY_TIMEOUT, NodeRequests::read(&cluster)),
        timeout(CAPACITY_TIMEOUT, NodeSnapshot::read(&cluster)),
    )
    .await;
    let requested = requested.ok().and_then(Result::ok);
    let nodes = nodes.ok()?.ok()?;
    Some(CapacityEstimate {
        available: nodes.free_capacity(requested.as_ref()),
        are_pods_unknown: requested.is_none(),
        host: nodes.shared_host(),
        limit: 0,
    })
}

/// The message for one cluster, or for all clusters on one host.
fn initial_limit_message(
    clusters: &[&str],
    estimate: &CapacityEstimate,
    fallback_capacity: Option<Capacity>,
) -> String {
    let measured = estimate.available;
    let free = measured.or(fallback_capacity);
    let basis = free.map_or(
        "the free capacity is not known".to_owned(),
        |Capacity { millicores, memory, pods, .. }| {
            let qualifier = match measured {
                Some(_) if estimate.are_pods_unknown => "assumed, because its pods cannot be read",
                Some(_) => "available",
                None => "assumed",
            };
            let cpus = f64::from(millicores) / 1000.0;
            format!("{cpus:.1} CPUs, {}, and {pods} pods {qualifier}", format_byte_size(memory))
        },
    );
    let names = join_with_and(clusters);
    let limit = estimate.limit.min(ConcurrencyBounds::for_host(free).first);
    let shared = if clusters.len() > 1 { " share a host" } else { "" };
    format!(
        "{names}{shared}: starting with {limit} concurrent specs, more if they are mostly idle ({basis})"
    )
}
