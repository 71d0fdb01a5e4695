//! Runs the Sonobuoy plugins of one target (a group of equivalent clusters) in order, on one of its clusters. While
//! they run, this process holds the cluster's run lock, a Lease that keeps other runs off the cluster.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use futures::future::{OptionFuture, join_all};
use multibeam_images::release_of;
use multibeam_kubernetes::plugins::{PluginDeployment, PluginPodError, Settings, create_namespace};
use multibeam_kubernetes::pods::{RunNamespace, RunPods};
use multibeam_kubernetes::{Cluster, Identity, LockSettings, Member, Policy, RunLock};
use multibeam_model::outcome::Verdict;
use multibeam_reader::plugins::records;
use multibeam_results::plugins::{PluginJson, State};
use tokio::sync::{Mutex, watch};

use super::execute::PluginRun;
use super::plan::{PluginPlan, TargetPlugins};
use super::records::write_plugin_record;
use crate::services::server::host_name;
use crate::setup::run_file::clusters::open_cluster;
use crate::setup::suites::pulls;
use crate::setup::suites::repo_list::busybox_image;
use crate::support::clock::now_as_go_time;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::notice::Notices;

/// How long to wait for a run lock that another run holds.
const RUN_LOCK_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// State shared by the plugin tasks of all targets.
pub(super) struct PluginContext<'a> {
    pub(super) plan: &'a PluginPlan,
    pub(super) run: String,
    pub(super) directory: PathBuf,
    /// A lock for each cluster, by name, so that targets on the same cluster run one at a time.
    pub(super) cluster_locks: BTreeMap<&'a str, Mutex<()>>,
    /// Whether a stop was requested.
    pub(super) stop: watch::Receiver<bool>,
    pub(super) notices: &'a Notices,
}

/// Whether the run tried to delete the pods of a target's plugins. A failed deletion is only a warning.
enum PodCleanup {
    Attempted,
    /// The run was stopped before it acquired the run lock.
    Unknown,
}

/// Runs a target's unfinished plugins, and deletes all resources that were created for them.
///
/// # Errors
/// When their records cannot be read or written.
pub(super) async fn run_target_plugins(
    context: &PluginContext<'_>,
    target_number: usize,
    target: &TargetPlugins,
) -> Result<(), Error> {
    let directory = context.directory.join(&target.dir);
    let mut stored_records = records(&directory)?;
    let names = target.plugins.iter().map(|plugin| &plugin.definition.config.plugin_name);
    let ordered_records = names.map(|name| {
        Some(stored_records.remove(stored_records.iter().position(|record| record.name == *name)?))
    });
    let mut plugin_records: Vec<PluginJson> =
        ordered_records.collect::<Option<_>>().ok_or_else(|| {
            Error::input(format!("the directory of a plugin is missing in {}", directory.display()))
        })?;
    let result = run_on_cluster(context, target_number, target, &mut plugin_records).await;
    for record in plugin_records.iter_mut().filter(|record| record.state != State::Ended) {
        match &result {
            Ok(PodCleanup::Unknown) if record.state == State::Running => {}
            Ok(_) => (record.state, record.verdict) = (State::Stopped, None),
            Err(error) => mark_ended(record, Some(error.message().to_owned())),
        }
        write_plugin_record(&directory, record)?;
    }
    if let Err(error) = result {
        context.notices.warn(format_args!("{}: its plugins cannot run: {error}", target.name));
    }
    Ok(())
}

/// Marks a plugin as ended. If `cluster_failure` is given, the verdict becomes `Environment`.
fn mark_ended(record: &mut PluginJson, cluster_failure: Option<String>) {
    if cluster_failure.is_some() {
        (record.verdict, record.cause) = (Some(Verdict::Environment), cluster_failure);
    }
    (record.state, record.ended) = (State::Ended, Some(now_as_go_time()));
}

async fn run_on_cluster(
    context: &PluginContext<'_>,
    target_number: usize,
    target: &TargetPlugins,
    plugin_records: &mut [PluginJson],
) -> Result<PodCleanup, Error> {
    let PluginContext { run, notices, .. } = context;
    let reserve = async {
        let (cluster, identity) =
            connect(target, plugin_records.iter().find_map(|record| record.cluster.as_deref()))
                .await?;
        let guard = context.cluster_locks[cluster.name()].lock().await;
        let member = Member {
            run: run.clone(),
            host: host_name(),
            worker: format!("plugins-{target_number}"),
        };
        let (policy, mut has_notified) = (Policy::Wait { at_most: Some(RUN_LOCK_TIMEOUT) }, false);
        let on_wait = |holder: &str| {
            if !std::mem::replace(&mut has_notified, true) {
                notices.info(format_args!("{}: its plugins wait for {holder}", target.name));
            }
        };
        let lock =
            RunLock::acquire(&cluster, LockSettings::default(), member, policy, on_wait).await;
        let lock = lock.map(Some).or_else(|error| {
            error.into_warning().map(|warning| {
                notices.warn(warning);
                None
            })
        });
        Ok::<_, Error>((lock.or_fail(ErrorKind::Environment)?, guard, cluster, identity))
    };
    let Some(reserved) = context.unless_stopped(reserve).await else {
        return Ok(PodCleanup::Unknown);
    };
    let (lock, _guard, cluster, identity) = reserved?;
    let namespace = format!("multibeam-{run}-plugins-{target_number}").to_lowercase();
    let run_pods =
        RunPods::new(cluster.clone(), RunNamespace { run: run.clone(), namespace, own: true });
    let needs_namespace = target.plugins.iter().any(|plugin| plugin.namespace.is_none());
    let (mut result, mut removal_results) = (Ok(()), Vec::new());
    match prepare_plugin_runs(context, target, &cluster, &identity, run_pods.run_namespace()) {
        Err(error) => result = Err(error),
        Ok(plugin_runs) => {
            let work = async {
                if needs_namespace
                    && plugin_records.iter().any(|record| record.state != State::Ended)
                {
                    create_namespace(&run_pods).await.or_fail(ErrorKind::Environment)?;
                }
                let mut queue = Vec::from_iter(plugin_runs.iter().zip(plugin_records.iter_mut()));
                let order = |plugin_run: &PluginRun<'_>| plugin_run.plugin.definition.config.order;
                for group in queue.chunk_by_mut(|a, b| order(a.0) == order(b.0)) {
                    let runs = group
                        .iter_mut()
                        .map(|(plugin_run, record)| run_plugin(plugin_run, record, cluster.name()));
                    join_all(runs).await.into_iter().collect::<Result<(), _>>()?;
                }
                Ok(())
            };
            tokio::select! {
                outcome = context.unless_stopped(work) => result = outcome.unwrap_or(result),
                Some(lock_error) = OptionFuture::from(lock.as_ref().map(RunLock::hold)) => result = Err(Error::from_source(ErrorKind::Environment, lock_error)),
            }
            // This also deletes resources that a killed process left behind.
            let removals = join_all(
                plugin_runs
                    .iter()
                    .zip(plugin_records.iter())
                    .map(|(plugin_run, record)| plugin_run.remove(&record.pods)),
            );
            removal_results = removals.await;
        }
    }
    if needs_namespace {
        removal_results.push(run_pods.remove(Duration::ZERO).await.map_err(PluginPodError::from));
    }
    if let Some(error) = removal_results.into_iter().find_map(Result::err) {
        notices.warn(format_args!(
            "{error}; objects of the plugins may still be there (hint: `multibeam clean` removes their namespace)"
        ));
    }
    // If the release fails, the lock expires by itself.
    let _ = OptionFuture::from(lock.map(RunLock::release)).await;
    result.map(|()| PodCleanup::Attempted)
}

/// Connects to `previous_cluster`, where an earlier attempt started the plugins, or else to the first cluster that
/// responds.
async fn connect(
    target: &TargetPlugins,
    previous_cluster: Option<&str>,
) -> Result<(Cluster, Identity), Error> {
    let mut first_error = None;
    for spec in
        target.clusters.iter().filter(|spec| previous_cluster.is_none_or(|name| spec.name == name))
    {
        let attempt = async {
            let cluster = open_cluster(spec).await?;
            cluster.identify().await.map(|identity| (cluster, identity))
        };
        match attempt.await {
            Ok(connection) => return Ok(connection),
            Err(error) => {
                _ = first_error.get_or_insert(Error::from_source(ErrorKind::Environment, error))
            }
        }
    }
    Err(first_error
        .unwrap_or_else(|| Error::input("the cluster where they started is not in the run")))
}

fn prepare_plugin_runs<'a>(
    context: &'a PluginContext<'_>,
    target: &'a TargetPlugins,
    cluster: &Cluster,
    identity: &Identity,
    default_namespace: &RunNamespace,
) -> Result<Vec<PluginRun<'a>>, Error> {
    let secret = target.docker_config.as_deref().map(pulls::secret).transpose()?;
    let busybox = busybox_image(identity.minor(), target.repo_list.as_deref());
    let plugin_runs = target.plugins.iter().enumerate().map(|(index, plugin)| {
        let config = &plugin.definition.config;
        let preceding_plugins = target.plugins[..index].iter().map(|other| &other.definition);
        let on_host_network = preceding_plugins
            .filter(|other| other.config.order == config.order && other.has_host_network());
        let settings = Settings {
            target: target.name.clone(),
            release: release_of(&identity.git_version)
                .unwrap_or_else(|| identity.git_version.clone()),
            sidecar_image: plugin.sidecar_image.clone().unwrap_or_else(|| busybox.clone()),
            timeout: plugin.timeout,
            position: u16::try_from(on_host_network.count()).unwrap_or_default(),
            secret: secret.clone(),
        };
        let configured_namespace =
            plugin.namespace.as_deref().map(|name| RunNamespace::new(&context.run, Some(name)));
        let namespace = configured_namespace.unwrap_or_else(|| default_namespace.clone());
        PluginRun {
            plan: context.plan,
            plugin,
            deployment: PluginDeployment::new(
                cluster.clone(),
                namespace,
                plugin.definition.clone(),
                settings,
            ),
            target_dir: context.directory.join(&target.dir),
            title: format!("{}: plugin {}", target.name, config.plugin_name),
            notices: context.notices,
        }
    });
    Ok(plugin_runs.collect())
}

async fn run_plugin(
    plugin_run: &PluginRun<'_>,
    record: &mut PluginJson,
    cluster: &str,
) -> Result<(), Error> {
    if record.state == State::Ended {
        return Ok(());
    }
    let PluginRun { title, notices, .. } = plugin_run;
    notices.info(format_args!("{title} starts on {cluster}"));
    (record.state, record.cluster) = (State::Running, Some(cluster.to_owned()));
    record.started.get_or_insert_with(now_as_go_time);
    let execution = async {
        record.pods = plugin_run.pods(&record.pods).await?;
        // Record the pods before creating them, so that a resumed run knows all of them.
        write_plugin_record(&plugin_run.target_dir, record).map_err(|error| error.source)?;
        plugin_run.run(record).await
    };
    let cause = execution.await.err().map(|failure| plugin_run.redact(failure.to_string()));
    // Delete the pods before the next plugins start. Leftovers are reported after the last plugin.
    let _ = plugin_run.remove(&record.pods).await;
    mark_ended(record, cause);
    let PluginJson { passed, failed, skipped, .. } = record;
    let verdict = record.verdict.unwrap_or(Verdict::Incomplete);
    notices.info(format_args!(
        "{title}: {verdict} ({passed} passed, {failed} failed, {skipped} skipped)"
    ));
    Ok(write_plugin_record(&plugin_run.target_dir, record)?)
}

impl PluginContext<'_> {
    async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut stop = self.stop.clone();
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => None,
            done = work => Some(done),
        }
    }
}
