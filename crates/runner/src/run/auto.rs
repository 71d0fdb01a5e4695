//! Tells the user how many specs a cluster with `processes: auto` runs at once at first, and why.

use std::time::Duration;

use futures::future::{join, join_all};
use multibeam_coordinator::plan::{Bounds, Environment};
use multibeam_kubernetes::doctor::load::{Nodes, Requested};
use multibeam_model::ClusterId;
use multibeam_model::load::{AUTO, Capacity, HostId, Load};
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_text::{list, size};
use multibeam_worker::host_load::processes_on_this_host;

use crate::setup::run_file::clusters::open_cluster;
use crate::support::notice::Notices;

const _: () = assert!(AUTO == multibeam_runfile::AUTO_PROCESSES);

/// How long a cluster may take to say what it has free.
const CAPACITY_TIMEOUT: Duration = Duration::from_secs(5);

/// Looks at this host and at the clusters with `processes: auto`, and says what follows from that. Where a cluster
/// cannot be asked, it is taken to have `assumed`. The workers of a run measure all this again.
#[doc(hidden)]
pub async fn look_at_environment(
    run: &RunSpec,
    assumed: Option<Capacity>,
    notices: &Notices,
) -> Environment {
    let auto =
        || (0..).map(ClusterId).zip(&run.clusters).filter(|(_, cluster)| cluster.processes == AUTO);
    let looks = join_all(auto().map(|(_, cluster)| look(cluster))).await;
    let workers = auto().map(|(_, cluster)| cluster.workers).sum();
    let here = (run.pods.is_none() && workers > 0).then(|| processes_on_this_host(workers));
    let processes = here.unwrap_or(Load::ASSUMED.processes);
    let mut environment = Environment::default();
    let mut lines: Vec<(Look, Vec<&str>)> = Vec::new();
    for ((id, cluster), look) in auto().zip(looks) {
        let look = look.unwrap_or_default();
        let load = Load { processes, room: look.room.or(assumed), ..Load::default() };
        let limit = Bounds::of(load.room).first;
        environment.loads.insert(id, load);
        environment.hosts.extend(look.host.clone().map(|host| (id, host)));
        match lines.iter_mut().find(|(other, _)| look.host.is_some() && other.host == look.host) {
            Some((first, names)) => {
                names.push(&cluster.name);
                if let Some((all, own)) = first.room.as_mut().zip(look.room) {
                    all.pods += own.pods;
                }
                first.limit += limit;
            }
            None => lines.push((Look { limit, ..look }, vec![&cluster.name])),
        }
    }
    for (look, names) in lines {
        notices.info(first_limit_text(&names, &look, assumed));
    }
    environment
}

/// What a cluster has free, and where its nodes are.
#[derive(Default)]
struct Look {
    room: Option<Capacity>,
    host: Option<HostId>,
    /// Its first limit, and that of the other clusters in its line.
    limit: u32,
}

async fn look(cluster: &ClusterSpec) -> Option<Look> {
    cluster.kubeconfig.as_ref()?;
    let cluster = open_cluster(cluster).await.ok()?;
    let read = join(Requested::read(&cluster), Nodes::read(&cluster));
    let (requested, nodes) = tokio::time::timeout(CAPACITY_TIMEOUT, read).await.ok()?;
    let nodes = nodes.ok()?;
    Some(Look { room: requested.unwrap_or_default().room_on(&nodes), host: nodes.host(), limit: 0 })
}

/// The line for a cluster, or for those of one host.
fn first_limit_text(clusters: &[&str], look: &Look, assumed: Option<Capacity>) -> String {
    let measured = look.room;
    let free = measured.or(assumed);
    let why = free.map_or(
        "no usable node is known".to_owned(),
        |Capacity { millicores, memory, pods, .. }| {
            let how = if measured.is_some() { "available" } else { "assumed" };
            let processors = f64::from(millicores) / 1000.0;
            format!("{processors:.1} CPUs, {}, and {pods} pods {how}", size(memory))
        },
    );
    let (who, first) = (list(clusters), look.limit.min(Bounds::of_host(free).first));
    let shared = if clusters.len() > 1 { " share a host" } else { "" };
    format!(
        "{who}{shared}: starting with {first} concurrent specs, more if they are mostly idle ({why})"
    )
}
