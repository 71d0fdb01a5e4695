//! Runs the plugins of one target: on one of its clusters, which is reserved meanwhile, and in their order.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use futures::future::{OptionFuture, join_all};
use multibeam_images::release_of;
use multibeam_kubernetes::plugins::{PluginPlace, Settings, Trouble, create_namespace};
use multibeam_kubernetes::pods::{RunPods, Site};
use multibeam_kubernetes::{Cluster, Identity, LockSettings, Member, Policy, RunLock};
use multibeam_model::outcome::Verdict;
use multibeam_reader::plugins::records;
use multibeam_results::plugins::{PluginJson, State};
use tokio::sync::{Mutex, watch};

use super::one::PluginRun;
use super::plan::{Plan, Target};
use super::records::write;
use crate::services::server::host_name;
use crate::setup::run_file::clusters::open_cluster;
use crate::setup::suites::pulls;
use crate::setup::suites::repo_list::busybox;
use crate::support::clock::go_now;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::notice::Notices;

/// How long to wait for a cluster that another run has.
const WAIT_FOR_CLUSTER: Duration = Duration::from_secs(30 * 60);

/// What the targets of a run share.
pub(super) struct Shared<'a> {
    pub(super) plan: &'a Plan,
    pub(super) run: String,
    pub(super) directory: PathBuf,
    /// A lock for each cluster, by its name. Targets that share one take turns.
    pub(super) turns: BTreeMap<&'a str, Mutex<()>>,
    /// Whether the run is to stop.
    pub(super) stop: watch::Receiver<bool>,
    pub(super) notices: &'a Notices,
}

/// What has become of the pods of a target's plugins.
enum Pods {
    Removed,
    /// The run was stopped before it had the cluster.
    Unknown,
}

/// Runs those plugins of a target that do not have all of their results, and removes all that was made for them.
///
/// # Errors
/// When their summaries cannot be read or written.
pub(super) async fn run(shared: &Shared<'_>, number: usize, target: &Target) -> Result<(), Error> {
    let directory = shared.directory.join(&target.dir);
    let mut found = records(&directory)?;
    let names = target.plugins.iter().map(|plugin| &plugin.definition.config.plugin_name);
    let ordered =
        names.map(|name| Some(found.remove(found.iter().position(|record| record.name == *name)?)));
    let mut all: Vec<PluginJson> = ordered.collect::<Option<_>>().ok_or_else(|| {
        Error::input(format!("the directory of a plugin is missing in {}", directory.display()))
    })?;
    let ran = on_cluster(shared, number, target, &mut all).await;
    for record in all.iter_mut().filter(|record| record.state != State::Ended) {
        match &ran {
            Ok(Pods::Unknown) if record.state == State::Running => {}
            Ok(_) => (record.state, record.verdict) = (State::Stopped, None),
            Err(error) => end(record, Some(error.message().to_owned())),
        }
        write(&directory, record)?;
    }
    if let Err(error) = ran {
        shared.notices.warn(format_args!("{}: its plugins cannot run: {error}", target.name));
    }
    Ok(())
}

/// Ends a plugin. With a `cause`, its cluster has failed it.
fn end(record: &mut PluginJson, cause: Option<String>) {
    if cause.is_some() {
        (record.verdict, record.cause) = (Some(Verdict::Environment), cause);
    }
    (record.state, record.ended) = (State::Ended, Some(go_now()));
}

async fn on_cluster(
    shared: &Shared<'_>,
    number: usize,
    target: &Target,
    all: &mut [PluginJson],
) -> Result<Pods, Error> {
    let Shared { run, notices, .. } = shared;
    let reserve = async {
        let (cluster, identity) =
            connect(target, all.iter().find_map(|record| record.cluster.as_deref())).await?;
        let turn = shared.turns[cluster.name()].lock().await;
        let me =
            Member { run: run.clone(), host: host_name(), worker: format!("plugins-{number}") };
        let (policy, mut has_told) = (Policy::Wait { at_most: Some(WAIT_FOR_CLUSTER) }, false);
        let waiting = |holder: &str| {
            if !std::mem::replace(&mut has_told, true) {
                notices.info(format_args!("{}: its plugins wait for {holder}", target.name));
            }
        };
        let lock = RunLock::acquire(&cluster, LockSettings::default(), me, policy, waiting).await;
        let lock = lock.map(Some).or_else(|error| {
            error.into_warning().map(|warning| {
                notices.warn(warning);
                None
            })
        });
        Ok::<_, Error>((lock.or_fail(ErrorKind::Environment)?, turn, cluster, identity))
    };
    let Some(reserved) = shared.unless_stopped(reserve).await else { return Ok(Pods::Unknown) };
    let (lock, _turn, cluster, identity) = reserved?;
    let namespace = format!("multibeam-{run}-plugins-{number}").to_lowercase();
    let own = RunPods::new(cluster.clone(), Site { run: run.clone(), namespace, own: true });
    let has_own = target.plugins.iter().any(|plugin| plugin.namespace.is_none());
    let (mut ran, mut removed) = (Ok(()), Vec::new());
    match places(shared, target, &cluster, &identity, own.site()) {
        Err(error) => ran = Err(error),
        Ok(places) => {
            let work = async {
                if has_own && all.iter().any(|record| record.state != State::Ended) {
                    create_namespace(&own).await.or_fail(ErrorKind::Environment)?;
                }
                let mut open = Vec::from_iter(places.iter().zip(all.iter_mut()));
                let order = |one: &PluginRun<'_>| one.plugin.definition.config.order;
                for group in open.chunk_by_mut(|a, b| order(a.0) == order(b.0)) {
                    let runs =
                        group.iter_mut().map(|(one, record)| run_one(one, record, cluster.name()));
                    join_all(runs).await.into_iter().collect::<Result<(), _>>()?;
                }
                Ok(())
            };
            tokio::select! {
                worked = shared.unless_stopped(work) => ran = worked.unwrap_or(ran),
                Some(lost) = OptionFuture::from(lock.as_ref().map(RunLock::hold)) => ran = Err(Error::from_source(ErrorKind::Environment, lost)),
            }
            // This also finds what a killed program has left.
            let removals = join_all(
                places.iter().zip(all.iter()).map(|(one, record)| one.remove(&record.pods)),
            );
            removed = removals.await;
        }
    }
    if has_own {
        removed.push(own.remove(Duration::ZERO).await.map_err(Trouble::from));
    }
    if let Some(error) = removed.into_iter().find_map(Result::err) {
        notices.warn(format_args!(
            "{error}; objects of the plugins may still be there (hint: `multibeam clean` removes their namespace)"
        ));
    }
    // If this fails, it expires by itself.
    let _ = OptionFuture::from(lock.map(RunLock::release)).await;
    ran.map(|()| Pods::Removed)
}

/// The cluster on which the plugins have begun, or else the first one that answers.
async fn connect(target: &Target, earlier: Option<&str>) -> Result<(Cluster, Identity), Error> {
    let mut first = None;
    for spec in target.clusters.iter().filter(|spec| earlier.is_none_or(|name| spec.name == name)) {
        let asked = async {
            let cluster = open_cluster(spec).await?;
            cluster.identify().await.map(|identity| (cluster, identity))
        };
        match asked.await {
            Ok(found) => return Ok(found),
            Err(error) => {
                _ = first.get_or_insert(Error::from_source(ErrorKind::Environment, error))
            }
        }
    }
    Err(first.unwrap_or_else(|| Error::input("the cluster where they started is not in the run")))
}

fn places<'a>(
    shared: &'a Shared<'_>,
    target: &'a Target,
    cluster: &Cluster,
    identity: &Identity,
    own: &Site,
) -> Result<Vec<PluginRun<'a>>, Error> {
    let secret = target.docker_config.as_deref().map(pulls::secret).transpose()?;
    let busybox = busybox(identity.minor(), target.repo_list.as_deref());
    let places = target.plugins.iter().enumerate().map(|(at, plugin)| {
        let config = &plugin.definition.config;
        let earlier = target.plugins[..at].iter().map(|other| &other.definition);
        let on_host =
            earlier.filter(|other| other.config.order == config.order && other.has_host_network());
        let settings = Settings {
            target: target.name.clone(),
            release: release_of(&identity.git_version)
                .unwrap_or_else(|| identity.git_version.clone()),
            sidecar_image: plugin.sidecar_image.clone().unwrap_or_else(|| busybox.clone()),
            timeout: plugin.timeout,
            position: u16::try_from(on_host.count()).unwrap_or_default(),
            secret: secret.clone(),
        };
        let named = plugin.namespace.as_deref().map(|name| Site::new(&shared.run, Some(name)));
        let site = named.unwrap_or_else(|| own.clone());
        PluginRun {
            plan: shared.plan,
            plugin,
            place: PluginPlace::new(cluster.clone(), site, plugin.definition.clone(), settings),
            target: shared.directory.join(&target.dir),
            title: format!("{}: plugin {}", target.name, config.plugin_name),
            notices: shared.notices,
        }
    });
    Ok(places.collect())
}

async fn run_one(one: &PluginRun<'_>, record: &mut PluginJson, cluster: &str) -> Result<(), Error> {
    if record.state == State::Ended {
        return Ok(());
    }
    let PluginRun { title, notices, .. } = one;
    notices.info(format_args!("{title} starts on {cluster}"));
    (record.state, record.cluster) = (State::Running, Some(cluster.to_owned()));
    record.started.get_or_insert_with(go_now);
    let ran = async {
        record.pods = one.pods(&record.pods).await?;
        // Before any of them exists, so that a resumed run knows them.
        write(&one.target, record).map_err(|error| error.source)?;
        one.run(record).await
    };
    let cause = ran.await.err().map(|trouble| one.without_secrets(trouble.to_string()));
    // The next plugins must not meet its pods. What stays is named after the last one.
    let _ = one.remove(&record.pods).await;
    end(record, cause);
    let PluginJson { passed, failed, skipped, .. } = record;
    let verdict = record.verdict.unwrap_or(Verdict::Incomplete);
    notices.info(format_args!(
        "{title}: {verdict} ({passed} passed, {failed} failed, {skipped} skipped)"
    ));
    Ok(write(&one.target, record)?)
}

impl Shared<'_> {
    async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut stop = self.stop.clone();
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => None,
            done = work => Some(done),
        }
    }
}
