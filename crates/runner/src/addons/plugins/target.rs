//! Runs the Sonobuoy plugins of one target (a group of equivalent clusters) in order, on one of its clusters. While
//! they run, this process holds the cluster's run lock, a Lease that keeps other runs off the cluster.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use futures::future::{OptionFuture, join_all};
use multibeam_kubernetes::plugins::{
    PluginDeployment, PluginPodError, PluginRunSettings, create_namespace,
};
use multibeam_kubernetes::pods::{RunNamespace, RunPods};
use multibeam_kubernetes::{
    Cluster, Identity, LockMember, LockSettings, LockWaitPolicy, RunLock, sweep,
};
use multibeam_model::outcome::Verdict;
use multibeam_reader::plugins::read_plugin_records;
use multibeam_run_format::plugins::{PluginJson, PluginState};
use multibeam_runs::grpc::server::host_name;
use multibeam_runs::plugin_records::write_plugin_record;
use multibeam_support::clock::now_as_go_time;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;
use multibeam_text::release::upstream_release;
use multibeam_text::with_hint;
use tokio::sync::{Mutex, watch};

use super::execute::PluginRun;
use super::plan::{PluginPlan, TargetPlugins};
use crate::setup::run_file::clusters::open_cluster;
use crate::setup::suites::pulls;
use crate::setup::suites::repo_list::busybox_image;

/// How long to wait for a run lock that another run holds.
const RUN_LOCK_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// State shared by the plugin tasks of all targets.
pub(super) struct PluginContext<'a> {
    pub(super) plan: &'a PluginPlan,
    pub(super) run_id: String,
    pub(super) run_dir: PathBuf,
    /// A lock for each cluster, by name, so that targets on the same cluster run one at a time.
    pub(super) cluster_locks: BTreeMap<&'a str, Mutex<()>>,
    pub(super) stop_requested: watch::Receiver<bool>,
    pub(super) notices: &'a Notices,
}

/// Whether the run tried to delete the pods of a target's plugins. A failed deletion is only a warning.
enum PodCleanup {
    Attempted,
    /// The run was stopped before it acquired the run lock.
    NotAttempted,
}

/// Runs a target's unfinished plugins, and deletes all resources that were created for them.
///
/// # Errors
/// When a plugin's record (`plugin.json`) cannot be read or written.
pub(super) async fn run_target_plugins(
    context: &PluginContext<'_>,
    target_number: usize,
    target: &TargetPlugins,
) -> Result<(), Error> {
    let directory = context.run_dir.join(&target.dir);
    let mut stored_records = read_plugin_records(&directory)?;
    let names = target.plugins.iter().map(|plugin| &plugin.definition.config.plugin_name);
    let ordered_records = names.map(|name| {
        Some(stored_records.remove(stored_records.iter().position(|record| record.name == *name)?))
    });
    let mut plugin_records: Vec<PluginJson> =
        ordered_records.collect::<Option<_>>().ok_or_else(|| {
            Error::input(format!("the directory of a plugin is missing in {}", directory.display()))
        })?;
    let result = run_on_cluster(context, target_number, target, &mut plugin_records).await;
    for record in plugin_records.iter_mut().filter(|record| record.state != PluginState::Ended) {
        match &result {
            Ok(PodCleanup::NotAttempted) if record.state == PluginState::Running => {}
            Ok(_) => {
                record.state = PluginState::Stopped;
                record.verdict = None;
            }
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
        record.verdict = Some(Verdict::Environment);
        record.cause = cluster_failure;
    }
    record.state = PluginState::Ended;
    record.ended = Some(now_as_go_time());
}

/// Connects to one of the target's clusters, acquires its run lock, and runs the unfinished plugins. Plugins with the
/// same `order` run concurrently, by default in a namespace that this run creates and owns. Afterwards, deletes the
/// plugins' objects and that namespace, and releases the lock.
async fn run_on_cluster(
    context: &PluginContext<'_>,
    target_number: usize,
    target: &TargetPlugins,
    plugin_records: &mut [PluginJson],
) -> Result<PodCleanup, Error> {
    let PluginContext { run_id: run, notices, .. } = context;
    let connect_and_lock = async {
        let (cluster, identity) =
            connect(target, plugin_records.iter().find_map(|record| record.cluster.as_deref()))
                .await?;
        let guard = context.cluster_locks[cluster.name()].lock().await;
        let member = LockMember {
            run: run.clone(),
            host: host_name(),
            worker: format!("plugins-{target_number}"),
        };
        let policy = LockWaitPolicy::Wait { at_most: Some(RUN_LOCK_TIMEOUT) };
        let mut has_notified = false;
        let on_wait = |holder: &str| {
            if !std::mem::replace(&mut has_notified, true) {
                notices.info(format_args!("{}: its plugins wait for {holder}", target.name));
            }
        };
        let lock =
            RunLock::acquire(&cluster, LockSettings::default(), member, policy, on_wait).await;
        let lock = lock.map(Some).or_else(|error| {
            error.into_permission_warning().map(|warning| {
                notices.warn(warning);
                None
            })
        });
        Ok::<_, Error>((lock.or_fail(ErrorKind::Environment)?, guard, cluster, identity))
    };
    let Some(locked_cluster) = context.unless_stopped(connect_and_lock).await else {
        return Ok(PodCleanup::NotAttempted);
    };
    let (lock, _guard, cluster, identity) = locked_cluster?;
    if let Err(error) = sweep(&cluster.for_worker(run, "plugins"), lock.as_ref()).await {
        notices.warn(format_args!("namespaces of earlier runs may be left: {error}"));
    }
    let namespace = format!("multibeam-{run}-plugins-{target_number}").to_lowercase();
    let run_pods =
        RunPods::new(cluster.clone(), RunNamespace { run: run.clone(), namespace, own: true });
    let needs_namespace = target.plugins.iter().any(|plugin| plugin.namespace.is_none());
    let mut result = Ok(());
    let mut removal_results = Vec::new();
    match prepare_plugin_runs(context, target, &cluster, &identity, run_pods.run_namespace()) {
        Err(error) => result = Err(error),
        Ok(plugin_runs) => {
            let run_plugins = async {
                if needs_namespace
                    && plugin_records.iter().any(|record| record.state != PluginState::Ended)
                {
                    create_namespace(&run_pods).await.or_fail(ErrorKind::Environment)?;
                }
                let mut queue: Vec<_> = plugin_runs.iter().zip(plugin_records.iter_mut()).collect();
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
                outcome = context.unless_stopped(run_plugins) => result = outcome.unwrap_or(result),
                Some(lock_error) = OptionFuture::from(lock.as_ref().map(RunLock::renew_until_lost)) => result = Err(Error::from_source(ErrorKind::Environment, lock_error)),
            }
            // This also deletes resources that a killed process left behind.
            let removals = join_all(
                plugin_runs
                    .iter()
                    .zip(plugin_records.iter())
                    .map(|(plugin_run, record)| plugin_run.delete_resources(&record.pods)),
            );
            removal_results = removals.await;
        }
    }
    if needs_namespace {
        removal_results.push(run_pods.remove(Duration::ZERO).await.map_err(PluginPodError::from));
    }
    if let Some(error) = removal_results.into_iter().find_map(Result::err) {
        notices.warn(with_hint(
            format!("{error}; objects of the plugins may still be there"),
            "`multibeam clean` removes their namespace",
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

/// Builds a `PluginRun` for each plugin of the target. The `position` setting numbers the host-network plugins that run
/// concurrently, so that they use different ports.
fn prepare_plugin_runs<'a>(
    context: &'a PluginContext<'_>,
    target: &'a TargetPlugins,
    cluster: &Cluster,
    identity: &Identity,
    default_namespace: &RunNamespace,
) -> Result<Vec<PluginRun<'a>>, Error> {
    let secret = target.docker_config.as_deref().map(pulls::read_pull_secret).transpose()?;
    let busybox = busybox_image(identity.major_minor(), target.repo_list.as_deref());
    let plugin_runs = target.plugins.iter().enumerate().map(|(index, plugin)| {
        let config = &plugin.definition.config;
        let preceding_plugins = target.plugins[..index].iter().map(|other| &other.definition);
        let on_host_network = preceding_plugins
            .filter(|other| other.config.order == config.order && other.has_host_network());
        let settings = PluginRunSettings {
            target: target.name.clone(),
            release: upstream_release(&identity.git_version)
                .unwrap_or_else(|| identity.git_version.clone()),
            sidecar_image: plugin.sidecar_image.clone().unwrap_or_else(|| busybox.clone()),
            timeout: plugin.timeout,
            position: u16::try_from(on_host_network.count()).unwrap_or_default(),
            secret: secret.clone(),
        };
        let configured_namespace =
            plugin.namespace.as_deref().map(|name| RunNamespace::new(&context.run_id, Some(name)));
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
            target_dir: context.run_dir.join(&target.dir),
            message_prefix: format!("{}: plugin {}", target.name, config.plugin_name),
            notices: context.notices,
        }
    });
    Ok(plugin_runs.collect())
}

/// Runs a plugin unless it has already ended, deletes its pods, and saves its state and verdict in its record.
async fn run_plugin(
    plugin_run: &PluginRun<'_>,
    record: &mut PluginJson,
    cluster: &str,
) -> Result<(), Error> {
    if record.state == PluginState::Ended {
        return Ok(());
    }
    let PluginRun { message_prefix: title, notices, .. } = plugin_run;
    notices.info(format_args!("{title} starts on {cluster}"));
    record.state = PluginState::Running;
    record.cluster = Some(cluster.to_owned());
    record.started.get_or_insert_with(now_as_go_time);
    let execution = async {
        record.pods = plugin_run.plan_pods(&record.pods).await?;
        // Record the pods before creating them, so that a resumed run knows all of them.
        write_plugin_record(&plugin_run.target_dir, record).map_err(|error| error.source)?;
        plugin_run.run(record).await
    };
    let cause = execution.await.err().map(|failure| plugin_run.redact(failure.to_string()));
    // Delete the pods before the next plugins start. Leftovers are reported after the last plugin.
    let _ = plugin_run.delete_resources(&record.pods).await;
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
        let mut stop = self.stop_requested.clone();
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => None,
            done = work => Some(done),
        }
    }
}
