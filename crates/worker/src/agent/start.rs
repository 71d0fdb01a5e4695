//! Starts a suite process: binds its Ginkgo protocol server, and builds its arguments and environment.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use multibeam_ginkgo::argv::given::{REPORT_FLAGS, last_flag_value};
use multibeam_ginkgo::argv::{ArgvError, ProcessSettings};
use multibeam_ginkgo::catalog::{Catalog, SerialIndex};
use multibeam_ginkgo::protocol::MessageError;
use multibeam_kubernetes::SuiteMark;
use multibeam_kubernetes::host::{EMPTY_KUBERC, is_user_preference_var};
use multibeam_model::link::{StartProcess, WorkerMessage};
use multibeam_model::{GroupId, ProcessId, RunId};
use multibeam_rt::tasks::TaskGroup;
use tokio::sync::{mpsc, watch};

use super::cluster::ClusterConnection;
use super::coverage_profiles;
use super::end_reports::EndReports;
use super::evidence::ClusterObserver;
use super::files::FileUploader;
use super::host::needs_kuberc_off;
use super::ledger_upload::LedgerUploader;
use super::notify::NoticeSender;
use super::probe::ProbeScheduler;
use super::process::idle_waits::IdleWaitSkipper;
use super::progress::ProgressResponder;
use super::raw_output::UnredactedOutput;
use super::target::{PreparedTarget, REPO_LIST_VARIABLE};
use crate::guard::clock::BootMillis;
use crate::memory::MemoryWatch;
use crate::suite::crash_output;
use crate::suite::process::{self, GuardProgram, Launch, SuiteProcessHandle};
use crate::suite::server::{IncomingRequest, Protocol, Server};

/// The environment variable that holds the target's name. The run file can override it.
const TARGET_VARIABLE: &str = "MULTIBEAM_TARGET";

/// The environment variable that holds the cluster's name. The run file can override it.
const CLUSTER_VARIABLE: &str = "MULTIBEAM_CLUSTER";

/// The settings of Go's runtime.
const GODEBUG: &str = "GODEBUG";

/// Everything a process needs from its worker.
#[derive(Debug)]
pub(super) struct ProcessContext {
    pub(super) run: RunId,
    pub(super) process: ProcessId,
    pub(super) target: Arc<PreparedTarget>,
    pub(super) start_order: StartProcess,
    pub(super) guard: GuardProgram,
    pub(super) memory: MemoryWatch,
    /// The process's own directory, for its output and reports.
    pub(super) directory: PathBuf,
    pub(super) lease_deadline: watch::Receiver<BootMillis>,
    pub(super) ledger_uploader: LedgerUploader,
    pub(super) uploader: FileUploader,
    /// Sends warnings to the users who follow the run.
    pub(super) notices: NoticeSender,
    /// Schedules cluster checks with test pods.
    pub(super) probes: ProbeScheduler,
    pub(super) progress: ProgressResponder,
    /// The state for `--skip-idle-waits`.
    pub(super) idle_wait_skipper: IdleWaitSkipper,
    pub(super) end_reports: Arc<EndReports>,
    /// The cluster's name in run files.
    pub(super) cluster_name: String,
    pub(super) cluster: Option<Arc<ClusterConnection>>,
    /// The id with which the process tags everything that it creates in the cluster.
    pub(super) mark: Option<SuiteMark>,
    pub(super) observer: Option<ClusterObserver>,
    /// A locked file that stays open as long as any suite process is alive.
    pub(super) liveness_file: Option<Arc<File>>,
    pub(super) events: mpsc::Sender<WorkerMessage>,
}

/// A process that was started.
pub(super) struct StartedProcess {
    pub(super) handle: SuiteProcessHandle,
    pub(super) requests: mpsc::Receiver<IncomingRequest>,
    /// Errors for invalid protocol messages from the process.
    pub(super) message_errors: mpsc::Receiver<MessageError>,
    pub(super) raw_output: UnredactedOutput,
    /// Dropping this ends the server.
    _server: TaskGroup,
}

/// Why a suite process was not started.
#[derive(Debug, thiserror::Error)]
pub(super) enum StartError {
    #[error("cannot create {0}, or a temporary directory: {1}")]
    Directory(PathBuf, #[source] io::Error),
    #[error("cannot open a port on the loopback interface: {0}")]
    Port(#[source] io::Error),
    #[error("cannot write {0}: {1}")]
    Write(PathBuf, #[source] io::Error),
    #[error(transparent)]
    Arguments(#[from] ArgvError),
    #[error(transparent)]
    Spawn(#[from] process::SpawnError),
    #[error("it was stopped before it began")]
    Stopped,
}

/// Binds the process's server and starts the process.
pub(super) async fn start_suite_process(
    context: &ProcessContext,
    node_flags: Vec<String>,
) -> Result<StartedProcess, StartError> {
    let directory = &context.directory;
    let has_secrets = !context.target.redactor.current_redactor().secrets().is_empty();
    // The third argument says whether `directory` is inside the results directory. That is true for the workers
    // embedded in `multibeam run`, which are the only ones with a liveness file.
    let raw_output =
        UnredactedOutput::create(directory, has_secrets, context.liveness_file.is_some());
    let raw_output = raw_output.map_err(|error| StartError::Directory(directory.clone(), error))?;
    let reports = &raw_output.reports;
    let server = Server::bind().await.map_err(StartError::Port)?;
    let mut server =
        server.with_secrets(context.target.redactor.scanning_output_file(&raw_output.output));
    let message_errors = server.subscribe_message_errors();
    let host = server.expect_process(context.process.number.0, context.target.protocol);
    let mut args = arguments(context, &host, &reports.to_string_lossy())?;
    // Insert first, because the user's arguments may end flag parsing.
    args.splice(..0, node_flags);
    let target = &context.target;
    let is_kuberc_off = target.catalog.is_kubernetes() && needs_kuberc_off(target).await;
    let lease = *context.lease_deadline.borrow();
    let mut launch =
        Launch::new(&target.binary, &target.directory, &raw_output.output, lease).args(args);
    launch = launch.env(Protocol::ENV_VARIABLE, target.protocol.name());
    launch.spool_limit = target.limits.spool;
    launch.name = program_name(context).map(Into::into);
    launch.alive = context.liveness_file.clone();
    launch = launch.env(TARGET_VARIABLE, &target.name).env(CLUSTER_VARIABLE, &context.cluster_name);
    if let Some(cluster) = &context.cluster {
        launch = launch.env("KUBECONFIG", cluster.kubeconfig());
    }
    let write = |name: &str, text: &str| {
        let path = directory.join(name);
        let written = std::fs::write(&path, text).and_then(|()| std::path::absolute(&path));
        written.map_err(|error| StartError::Write(path, error))
    };
    if let Some(list) = &target.suite.images.repo_list {
        launch = launch.env(REPO_LIST_VARIABLE, write("repo-list.yaml", list)?);
    }
    let mut removed_variables = Vec::new();
    if target.catalog.is_kubernetes() {
        removed_variables.extend(
            std::env::vars_os().map(|(name, _)| name).filter(|name| is_user_preference_var(name)),
        );
        let kuberc = if is_kuberc_off { "off".into() } else { write("kuberc", EMPTY_KUBERC)? };
        launch = launch.env("KUBERC", kuberc);
    }
    for (name, value) in &target.suite.env {
        launch = launch.env(name, value);
    }
    let user_godebug =
        target.suite.env.get(GODEBUG).map(Into::into).or_else(|| std::env::var_os(GODEBUG));
    launch = launch.env(GODEBUG, crash_output::godebug_value(user_godebug));
    let handle = process::spawn_without_env(&context.guard, launch, &removed_variables).await?;
    let (requests_tx, requests) = mpsc::channel(16);
    let tasks = TaskGroup::new();
    let name = format!("server of {}", context.process);
    tasks.spawner().spawn(name, server.run(requests_tx, std::future::pending()));
    Ok(StartedProcess { handle, requests, message_errors, raw_output, _server: tasks })
}

/// The `argv[0]` of a process, if it differs from the path of its binary. It normally includes the process's mark:
/// client-go derives its field manager from `argv[0]`, which tags every object that the process creates. However, some
/// suites use `argv[0]` to re-execute themselves or to find their files. So a run without clean-up, such as
/// `multibeam ginkgo`, adds the mark only if there is a cluster or the suite is Kubernetes'.
fn program_name(context: &ProcessContext) -> Option<PathBuf> {
    let target = &context.target;
    let marked = context.mark.as_ref()?.argv0(&target.binary);
    if target.limits.cleanup {
        Some(marked.into())
    } else if context.cluster.is_some() || target.catalog.is_kubernetes() {
        Some(target.binary.with_file_name(marked))
    } else {
        // The path as given, with symlinks unresolved.
        Some(PathBuf::from(&target.suite.binary))
            .filter(|path| path.is_absolute() && path.is_file())
    }
}

/// Builds the command line. Process 1 gets skip patterns (`not_here`) for all serial groups that are not assigned to it
/// (its `serial_share`).
fn arguments(
    context: &ProcessContext,
    host: &str,
    reports: &str,
) -> Result<Vec<String>, StartError> {
    let target = &context.target;
    let catalog = &target.catalog;
    let is_first = context.process.number.is_first();
    let serial_skips = if is_first {
        let assigned = context.start_order.serial_share.iter();
        let assigned = assigned.filter_map(|group| serial_index(catalog, *group)).collect();
        catalog.skip_all_serial_but(&assigned)?
    } else {
        Vec::new()
    };
    let options = target
        .options
        .with_profile_suffix(&coverage_profiles::profile_suffix(&context.run, context.process));
    let mut args = options.process_args(&ProcessSettings {
        process: context.process.number.0,
        total: context.start_order.total,
        host,
        seed: catalog.seed,
        randomize_all: catalog.randomize_all,
        filters: &catalog.filters,
        not_here: &serial_skips,
        output_directory: Some(reports),
    });
    for flag in REPORT_FLAGS {
        args.splice(
            ..0,
            last_flag_value(&target.suite.args, flag).map(|path| format!("--{flag}={path}")),
        );
    }
    if let Some(config) = &target.suite.images.docker_config {
        // Insert first, because the user's arguments may end flag parsing.
        args.insert(0, format!("--e2e-docker-config-file={config}"));
    }
    Ok(args)
}

/// A group's index among the serial groups, whose ids follow those of the parallel groups. `None` for a parallel group.
pub(super) fn serial_index(catalog: &Catalog, group: GroupId) -> Option<SerialIndex> {
    let parallel = u32::try_from(catalog.groups.len()).ok()?;
    group.0.checked_sub(parallel).map(SerialIndex)
}
