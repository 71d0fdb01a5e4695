//! Workers that run as pods of the clusters under test. This program starts them, connects to them through the
//! API servers, replaces those that are lost, and removes them in the end.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use multibeam_kubernetes::PullSecret;
use multibeam_kubernetes::pods::objects::{CREDENTIALS, DIRECTORY, PORT, RUN};
use multibeam_kubernetes::pods::state::{Progress, newest};
use multibeam_kubernetes::pods::{PodError, Program, RunPods, Site, WorkerPod};
use multibeam_model::ClusterId;
use multibeam_model::event::Phase;
use multibeam_model::load::AUTO;
use multibeam_model::run::{ClusterSpec, PodSpec, RunSpec};
use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::StatusRequest;
use multibeam_rt::identity::{Identity, Role};
use multibeam_rt::reverse::{Open, Opener};
use multibeam_rt::tasks::{Spawner, Task};
use multibeam_text::count;
use tokio::io::DuplexStream;
use tokio::sync::RwLock;
use tokio::task::JoinSet;

use super::inputs::{self, Inputs};
use super::served::Served;
use crate::setup::run_file::clusters::open_cluster;
use crate::setup::suites::pulls;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _, both};
use crate::support::notice::Notices;

/// How often to check whether serial specs begin while a pod starts.
const PHASE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The worker pods of a run.
#[derive(Debug)]
pub(crate) struct Pods {
    places: Vec<RunPods>,
    connections: Vec<Task>,
    common: Arc<Common>,
    /// Whether everything was removed.
    is_removed: AtomicBool,
}

/// What the pods of all clusters have in common.
#[derive(Debug)]
struct Common {
    run: String,
    settings: PodSpec,
    program: Program,
    inputs: Inputs,
    secret: Option<PullSecret>,
    grace: Duration,
    /// Where something may have been created.
    places: Mutex<Vec<RunPods>>,
    /// Whether the pods are being removed, and must not be replaced. Locked while one is created.
    is_ending: RwLock<bool>,
    notices: Notices,
}

/// One worker, whichever pod it is in.
#[derive(Debug)]
struct Member {
    place: RunPods,
    worker: WorkerPod,
    common: Arc<Common>,
    /// The index of its cluster in the run.
    cluster: ClusterId,
    /// The name of its pod, and how many it has had.
    pod: String,
    starts: u32,
    /// Whether the program runs in it.
    is_ready: bool,
    served: Served,
}

/// Why there is no connection to a worker.
#[derive(Debug, thiserror::Error)]
enum Unconnected {
    #[error(transparent)]
    Pod(#[from] PodError),
    #[error(
        "its pod no longer exists ({0}), and a new one would disturb the serial specs on its cluster"
    )]
    NotNow(String),
}

// === impl Pods ===

impl Pods {
    /// Starts the workers of a run, or finds those that an earlier program has left, and connects to them.
    /// `served` is the run. On failure, nothing is left.
    ///
    /// # Errors
    /// When a target has no cluster in which they start.
    pub(super) async fn start(
        spec: &RunSpec,
        settings: &PodSpec,
        served: &Served,
        opener: &Opener,
        spawner: &Spawner,
        interrupted: impl Future<Output = Error>,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let named = settings.program.as_deref().map(Path::new);
        let program = named.map_or_else(Program::running, Program::at).or_fail(ErrorKind::Input)?;
        let grace = spec.limits.teardown();
        let common = Arc::new(Common {
            run: served.run.clone(),
            settings: settings.clone(),
            program,
            inputs: inputs::read_all(spec)?,
            secret: settings.docker_config.as_deref().map(pulls::secret).transpose()?,
            grace,
            places: Mutex::default(),
            is_ending: RwLock::default(),
            notices: notices.clone(),
        });
        let begun = tokio::select! {
            begun = begin_all(spec, &common, served) => begun,
            _ = interrupted => {
                Err(Error::new(ErrorKind::Interrupted, "interrupted while the worker pods started"))
            }
        };
        let places = common.places.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let is_removed = AtomicBool::new(false);
        let mut this = Self { places, connections: Vec::new(), common, is_removed };
        match begun {
            Ok(members) => {
                let connections = members.into_iter().map(|member| member.keep(opener, spawner));
                this.connections = connections.collect();
                Ok(this)
            }
            Err(error) => {
                let error = notices.announce(error);
                this.remove().await;
                Err(error)
            }
        }
    }

    /// Removes everything that was created for the run, once. Running specs are interrupted, so that they clean up.
    /// What stays is named.
    pub(super) async fn remove(&self) {
        if self.is_removed.load(Ordering::Relaxed) {
            return;
        }
        *self.common.is_ending.write().await = true;
        let mut removals = JoinSet::new();
        for place in self.places.clone() {
            let grace = self.common.grace;
            removals.spawn(async move { (place.remove(grace).await, place) });
        }
        while let Some(removed) = removals.join_next().await {
            let Ok((Err(error), place)) = removed else { continue };
            let Site { run, namespace, own } = place.site();
            let what = if *own {
                format!("namespace {namespace}")
            } else {
                format!("pods -n {namespace} -l {RUN}={run}")
            };
            self.common.notices.warn(format_args!(
                "{error}; the worker pods in the namespace {namespace} may still be there (hint: `kubectl delete {what}` removes them)"
            ));
        }
        // Not before: a worker may need another connection to report what it has interrupted.
        for connection in &self.connections {
            connection.abort();
            connection.ended().await;
        }
        self.is_removed.store(true, Ordering::Relaxed);
    }
}

/// Starts the workers of all clusters. A run continues without those that fail, if each target has another one.
async fn begin_all(
    spec: &RunSpec,
    common: &Arc<Common>,
    served: &Served,
) -> Result<Vec<Member>, Error> {
    let mut starts = JoinSet::new();
    for (id, cluster) in (0..).map(ClusterId).zip(&spec.clusters) {
        let (cluster, common, served) = (cluster.clone(), Arc::clone(common), served.clone());
        starts.spawn(async move { begin(id, &cluster, common, served).await });
    }
    let (mut members, mut all) = (Vec::new(), Ok(()));
    while let Some(begun) = starts.join_next().await {
        let begun = begun.or_fail(ErrorKind::Environment).flatten();
        all = both(all, begun.map(|more| members.extend(more)));
    }
    let Err(error) = all else { return Ok(members) };
    let has_workers =
        |index: &u32| members.iter().any(|member: &Member| member.cluster.0 == *index);
    if !spec.targets.iter().all(|target| target.clusters.iter().any(has_workers)) {
        return Err(error);
    }
    let notices = &common.notices;
    let _ = notices.announce(error);
    let places = common.places.lock().unwrap_or_else(PoisonError::into_inner).clone();
    for (_, cluster) in (0..).zip(&spec.clusters).filter(|(index, _)| !has_workers(index)) {
        notices.warn(format_args!("the run continues without {}", cluster.name));
        if let Some(place) = places.iter().find(|place| place.name() == cluster.name) {
            // What stays is named when the run ends.
            let _ = place.remove(Duration::ZERO).await;
        }
    }
    Ok(members)
}

/// Starts the workers of a cluster.
async fn begin(
    id: ClusterId,
    cluster: &ClusterSpec,
    common: Arc<Common>,
    served: Served,
) -> Result<Vec<Member>, Error> {
    let (name, notices) = (&cluster.name, &common.notices);
    if cluster.kubeconfig.is_none() {
        return Err(Error::input(format!("cluster {name} has no kubeconfig"))
            .hint("worker pods are created with it: set `kubeconfig` in the run file"));
    }
    let server = open_cluster(cluster).await.or_fail(ErrorKind::Environment)?;
    let version = server.version().await.or_fail(ErrorKind::Environment)?;
    let release = version.suite_release().unwrap_or_else(|| version.to_string());
    let image = common.settings.image_for(common.settings.releases.get(name).unwrap_or(&release));
    let site = Site::new(&common.run, common.settings.namespace.as_deref());
    let place = RunPods::new(server, site);
    common.places.lock().unwrap_or_else(PoisonError::into_inner).push(place.clone());
    place.prepare().await.map_err(refused)?;
    let left = place.pods().await.or_fail(ErrorKind::Environment)?;
    let pods = count(cluster.workers as usize, "worker pod");
    let architecture = common.program.architecture;
    notices.info(format_args!("{name}: {pods} from {image}, on nodes with {architecture}"));
    let mut members = Vec::new();
    for number in 1..=cluster.workers {
        let worker = WorkerPod {
            number,
            image: image.clone(),
            architecture,
            arguments: arguments(cluster, &common.settings),
            grace: common.grace,
            settings: common.settings.clone(),
            secret: common.secret.clone(),
        };
        let (pod, starts) = match newest(&left, number) {
            Some(found) if found.is_alive && worker.secret.is_none() => (found.name, found.start),
            found => {
                // A pod that is there stays, and gets its Secret if that is missing.
                let starts = found.map_or(1, |found| found.start + u32::from(!found.is_alive));
                (place.create(&worker, starts).await.or_fail(ErrorKind::Environment)?, starts)
            }
        };
        members.push(Member {
            place: place.clone(),
            worker,
            common: Arc::clone(&common),
            cluster: id,
            pod,
            starts,
            is_ready: false,
            served: served.clone(),
        });
    }
    for member in &mut members {
        let pod = member.pod.clone();
        let node = member.prepare(|why| notices.info(format_args!("{name}: {pod}: {why}"))).await;
        notices.info(format_args!("{name}: {pod} runs on node {}", node.map_err(refused)?));
        member.is_ready = true;
    }
    Ok(members)
}

fn refused(error: PodError) -> Error {
    Error::from_source(ErrorKind::input_if(matches!(error, PodError::NotPrepared { .. })), error)
}

/// The arguments of the program in a pod.
fn arguments(cluster: &ClusterSpec, settings: &PodSpec) -> Vec<String> {
    let number = (cluster.processes != AUTO).then(|| cluster.processes.to_string());
    vec![
        "worker".to_owned(),
        format!("--cluster={}", cluster.name),
        format!("--processes={}", number.as_deref().unwrap_or("auto")),
        format!("--suite={}", settings.suite),
        format!("--data={DIRECTORY}/data"),
        format!("--service-account={CREDENTIALS}"),
        format!("--accept={PORT}"),
        format!("--patience={}", settings.patience.as_secs()),
    ]
}

// === impl Member ===

impl Member {
    /// Waits until the pod runs, and starts the program in it. Returns the name of its node.
    async fn prepare(&self, tell: impl FnMut(&str)) -> Result<String, PodError> {
        let node = self.place.started(&self.pod, tell).await?;
        let Common { program, inputs, .. } = &*self.common;
        self.place.install_with(&self.pod, &self.worker.image, program, inputs).await?;
        Ok(node)
    }

    /// Waits until a new pod runs. One that does not start, or not before the serial specs, is deleted: those of
    /// the scheduler wait for every pending pod, and fail.
    async fn start_or_withdraw(&self) -> Result<(), Unconnected> {
        let too_late = async {
            loop {
                tokio::time::sleep(PHASE_POLL_INTERVAL).await;
                if matches!(self.may_start().await, Ok(false)) {
                    return;
                }
            }
        };
        let error = tokio::select! {
            started = self.place.started(&self.pod, |_| {}) => match started {
                Err(error @ PodError::NotStarted { .. }) => error.into(),
                other => return Ok(other.map(drop)?),
            },
            () = too_late => Unconnected::NotNow("it did not start in time".to_owned()),
        };
        self.place.withdraw(&self.pod).await.map_err(PodError::from)?;
        Err(error)
    }

    /// Whether a pod of this worker may be starting now.
    async fn may_start(&self) -> Result<bool, PodError> {
        let number = self.worker.number;
        let pods = self.place.pods().await?;
        let others = pods.iter().any(|pod| pod.is_alive && pod.worker != number);
        Ok(may_replace(number, others, self.is_serial().await))
    }

    /// Keeps the worker connected, until the task is aborted.
    fn keep(self, opener: &Opener, spawner: &Spawner) -> Task {
        let name = self.place.name().to_owned();
        let client = Identity { role: Role::Worker, name: name.clone() };
        let number = self.worker.number;
        let connected = opener.clone().keep_open(client, self);
        spawner.spawn_until_drain(format!("worker pod {name} {number}"), connected)
    }

    /// Whether serial specs run on the cluster, or may do so soon.
    async fn is_serial(&self) -> bool {
        let request = StatusRequest { run: self.served.run.clone() };
        let Ok(status) = self.served.coordinator.clone().status(request).await else { return true };
        let status = serde_json::from_slice::<RunStatus>(&status.into_inner().status_json);
        let mut sessions = status.iter().flat_map(|status| status.sessions.values());
        sessions.any(|session| {
            session.cluster == self.cluster
                && matches!(session.phase, Phase::Draining | Phase::Serial)
        })
    }
}

impl Open for Member {
    type Io = DuplexStream;
    type Error = Unconnected;

    /// Connects to the worker. If its pod is gone, it gets another one first.
    async fn open(&mut self) -> Result<DuplexStream, Unconnected> {
        let progress = self.place.look(&self.pod).await.map_err(PodError::from)?;
        if let Progress::Over(why) = progress
            && let is_ending = self.common.is_ending.read().await
            && !*is_ending
        {
            if !self.may_start().await? {
                return Err(Unconnected::NotNow(why));
            }
            tracing::warn!(pod = self.pod, why, "replacing a worker pod");
            // Its namespace may be gone as well, if nobody was connected for long.
            self.place.prepare().await?;
            let pod = self.place.create(&self.worker, self.starts + 1).await;
            self.pod = pod.map_err(PodError::from)?;
            self.starts += 1;
            self.is_ready = false;
        }
        if !self.is_ready {
            self.start_or_withdraw().await?;
            self.prepare(|_| {}).await?;
            self.is_ready = true;
        }
        Ok(self.place.connect(&self.pod).await.map_err(PodError::from)?)
    }
}

/// Whether a lost worker may get a new pod. A pod that is starting disturbs serial specs that look at the whole
/// cluster. Without any worker there are none.
fn may_replace(number: u32, others: bool, serial: bool) -> bool {
    !serial || (!others && number == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_pod_starts_during_serial_specs() {
        assert!(may_replace(1, true, false) && may_replace(2, false, false));
        assert!(!may_replace(1, true, true), "another worker runs them");
        assert!(may_replace(1, false, true), "nobody is left to run them");
        assert!(!may_replace(2, false, true), "one is enough");
    }
}
