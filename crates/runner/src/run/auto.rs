//! What `processes: auto` begins with, and why.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use multibeam_coordinator::plan::Bounds;
use multibeam_kubernetes::doctor::load::Requested;
use multibeam_kubernetes::{Access, Cluster, Timeouts};
use multibeam_model::ClusterId;
use multibeam_model::load::{AUTO, Load, Room};
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_text::{count, size};
use multibeam_worker::host_load::processes_on_this_host;

use crate::notice::Notices;

const _: () = assert!(AUTO == multibeam_runfile::AUTO_PROCESSES);

/// How long a cluster may take to say what it has free.
const CAPACITY_TIMEOUT: Duration = Duration::from_secs(5);

/// Looks at this host and at the clusters with `processes: auto`, and says what follows from that. Where a cluster
/// cannot be asked, it is taken to have `assumed`. The workers of a run measure all this again.
pub async fn look_at_auto(
    run: &RunSpec,
    assumed: Option<Room>,
    notices: &Notices,
) -> BTreeMap<ClusterId, Load> {
    let auto =
        || (0..).map(ClusterId).zip(&run.clusters).filter(|(_, cluster)| cluster.processes == AUTO);
    let rooms = join_all(auto().map(|(_, cluster)| room(cluster))).await;
    let workers = auto().map(|(_, cluster)| cluster.workers).sum();
    let here = (run.pods.is_none() && workers > 0).then(|| processes_on_this_host(workers));
    let loads = auto().zip(rooms).map(|((id, cluster), room)| {
        notices.info(words(cluster, room, assumed, here));
        let processes = here.unwrap_or(Load::ASSUMED.processes);
        (id, Load { processes, room: room.or(assumed), ..Load::default() })
    });
    loads.collect()
}

async fn room(cluster: &ClusterSpec) -> Option<Room> {
    cluster.kubeconfig.as_ref()?;
    // A login may ask the user, so it gets its usual time.
    let cluster = Cluster::open(&Access::from(cluster), Timeouts::default()).await.ok()?;
    let read = async { Requested::read(&cluster).await.unwrap_or_default().room(&cluster).await };
    tokio::time::timeout(CAPACITY_TIMEOUT, read).await.ok()?.ok()?
}

fn words(
    cluster: &ClusterSpec,
    room: Option<Room>,
    assumed: Option<Room>,
    here: Option<u32>,
) -> String {
    let free = |Room { nodes, millicores, memory, pods }| {
        let (nodes, processors) = (count(nodes as usize, "node"), f64::from(millicores) / 1000.0);
        format!("{nodes} with {processors:.1} processors, {}, and {pods} pods free", size(memory))
    };
    let why = match (room, assumed) {
        (Some(room), _) => format!("it has {}", free(room)),
        (None, Some(assumed)) => format!("assuming {}", free(assumed)),
        (None, None) => "no nodes are known".to_owned(),
    };
    let processes = match here.map(|each| count((each * cluster.workers) as usize, "process")) {
        Some(processes) => format!("this host's memory allows it up to {processes}"),
        None => "the memory of its worker pods limits the processes".to_owned(),
    };
    let (name, first) = (&cluster.name, Bounds::of(room.or(assumed)).first);
    format!(
        "{name}: processes: auto begins with {first} specs at once, besides those that only wait ({why}); {processes}"
    )
}
