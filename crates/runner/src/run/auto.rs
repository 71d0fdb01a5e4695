//! Tells the user how many specs a cluster with `processes: auto` runs at once at first, and why.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::{join, join_all};
use multibeam_coordinator::plan::Bounds;
use multibeam_kubernetes::doctor::load::{Machines, Nodes, Requested};
use multibeam_model::ClusterId;
use multibeam_model::load::{AUTO, Capacity, Load};
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_text::size;
use multibeam_worker::host_load::processes_on_this_host;

use crate::setup::run_file::clusters::open_cluster;
use crate::support::notice::Notices;

const _: () = assert!(AUTO == multibeam_runfile::AUTO_PROCESSES);

/// How long a cluster may take to say what it has free.
const CAPACITY_TIMEOUT: Duration = Duration::from_secs(5);

/// Looks at this host and at the clusters with `processes: auto`, and says what follows from that. Where a cluster
/// cannot be asked, it is taken to have `assumed`. The workers of a run measure all this again.
pub async fn look_at_auto(
    run: &RunSpec,
    assumed: Option<Capacity>,
    notices: &Notices,
) -> BTreeMap<ClusterId, Load> {
    let auto =
        || (0..).map(ClusterId).zip(&run.clusters).filter(|(_, cluster)| cluster.processes == AUTO);
    let machines = Machines::default();
    let looks = join_all(auto().map(|(_, cluster)| look(cluster, &machines))).await;
    let capacities = looks
        .into_iter()
        .map(|look| look.and_then(|(requested, nodes)| requested.room_on(&nodes, &machines)));
    let workers = auto().map(|(_, cluster)| cluster.workers).sum();
    let here = (run.pods.is_none() && workers > 0).then(|| processes_on_this_host(workers));
    let loads = auto().zip(capacities).map(|((id, cluster), room)| {
        notices.info(first_limit_text(&cluster.name, room, assumed));
        let processes = here.unwrap_or(Load::ASSUMED.processes);
        (id, Load { processes, room: room.or(assumed), ..Load::default() })
    });
    loads.collect()
}

async fn look(cluster: &ClusterSpec, machines: &Machines) -> Option<(Requested, Nodes)> {
    cluster.kubeconfig.as_ref()?;
    let cluster = open_cluster(cluster).await.ok()?;
    let read = join(Requested::read(&cluster), Nodes::read(&cluster, machines));
    let (requested, nodes) = tokio::time::timeout(CAPACITY_TIMEOUT, read).await.ok()?;
    Some((requested.unwrap_or_default(), nodes.ok()?))
}

fn first_limit_text(
    cluster: &str,
    measured: Option<Capacity>,
    assumed: Option<Capacity>,
) -> String {
    let free = measured.or(assumed);
    let why = free.map_or(
        "no usable node is known".to_owned(),
        |Capacity { millicores, memory, pods, .. }| {
            let how = if measured.is_some() { "free" } else { "assumed" };
            let processors = f64::from(millicores) / 1000.0;
            format!("{how}: {processors:.1} processors, {}, {pods} pods", size(memory))
        },
    );
    let first = Bounds::of(free).first;
    format!("{cluster}: at first {first} busy specs at once, or more that mostly wait ({why})")
}
