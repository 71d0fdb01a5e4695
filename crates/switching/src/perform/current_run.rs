//! Tracks the current run of a cluster: the run that commands such as `sonobuoy status` refer to.
//!
//! Sonobuoy and Hydrophone store that state in the cluster. Multibeam keeps a symlink in the user's state directory, so
//! that commands find the run from any working directory. The link is keyed by the API server's address, which a new
//! cluster may reuse, so the run also records its cluster's UID.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use multibeam_kubernetes::kubeconfig::resolve_context;
use multibeam_kubernetes::{Cluster, ClusterAccess, ClusterError, Identity, Timeouts};
use multibeam_reader::OwnRun;

use multibeam_reader::plugins::read_plugin_records;
use multibeam_run_format::TargetJson;
use multibeam_run_format::export::ExportMetadata;
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::plugins::{PLUGINS, PluginJson};
use multibeam_runner::run_file::clusters::strip_cluster_prefix;
use multibeam_runs::access::RunAccess;
use multibeam_runs::conclusion::{is_run_active, wait_for_run_files};
use multibeam_runs::export::sonobuoy_archive;
use multibeam_runs::open::{Depth, OpenedRun, open_run};
use multibeam_runs::paste::{RunAt, format_command};
use multibeam_runs::snapshots::SNAPSHOTS_DIR;
use multibeam_support::cache;
use multibeam_support::error::Error;
use multibeam_support::files::{read_limited, read_text, write_error, write_file};
use multibeam_support::notice::Notices;
use multibeam_text::version::ClusterVersion;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::native::NativeCommand;
use crate::request::{CurrentRunScope, Tool};

/// The timeout for requests that identify a cluster.
const IDENTITY_TIMEOUT: Duration = Duration::from_secs(10);

/// The file that holds the UID of a run's cluster, in the run's internal directory.
const CLUSTER_UID_FILE: &str = "cluster-uid";

/// A marker file in a run's internal directory: the run was started without the `systemd-logs` plugin. The run's
/// archive must then omit that plugin. Otherwise a script that looks for the status `passed` could mistake the plugin's
/// status for the result of the tests.
pub(super) const NO_SYSTEMD_LOGS_MARKER: &str = "no-systemd-logs";

/// The namespace list in a cluster snapshot, and the size limit for reading it.
const NAMESPACES_FILE: &str = "resources/cluster/core_v1_namespaces.json";
const MAX_NAMESPACES_BYTES: usize = 64 << 20;

/// The symlink to the current run for one tool, cluster, and namespace.
pub(super) struct CurrentRunLink {
    link: PathBuf,
    /// The directory for new runs. It is not `./results`, which scripts create for their own use.
    pub(super) results_dir: PathBuf,
    pub(super) tool: Tool,
    pub(super) namespace: String,
    pub(super) notices: Notices,
}

/// The run that a [`CurrentRunLink`] points to.
pub(super) struct CurrentRun {
    pub(super) directory: RunDirectory,
    notices: Notices,
}

pub(super) fn cluster_access(scope: &CurrentRunScope) -> ClusterAccess {
    let kubeconfig = scope.kubeconfig.as_ref().map(PathBuf::from);
    ClusterAccess { cluster: String::new(), kubeconfig, context: scope.context.clone() }
}

pub(super) async fn open_cluster(scope: &CurrentRunScope) -> Result<Cluster, ClusterError> {
    let timeouts = Timeouts { request: IDENTITY_TIMEOUT, ..Timeouts::default() };
    Cluster::open(&cluster_access(scope), timeouts).await
}

pub(super) async fn connect(
    scope: &CurrentRunScope,
) -> Result<(Cluster, Identity, ClusterVersion), ClusterError> {
    let cluster = open_cluster(scope).await?;
    let (identity, version) = cluster.identify_with_version().await?;
    Ok((cluster, identity, version))
}

pub(super) fn cluster_error(error: &ClusterError) -> Error {
    Error::environment(strip_cluster_prefix(error, ""))
}

/// Removes the link to the current run of `scope`, unless that run is in progress.
pub(crate) fn forget_ended_run(scope: &CurrentRunScope, notices: &Notices) {
    let Ok(current) = CurrentRunLink::at_address(scope, notices) else { return };
    let Some(run) = current.linked_run().filter(|run| !run.is_in_progress()) else { return };
    match current.forget() {
        Ok(()) => notices.note(format_args!(
            "the last run is no longer the current one; its results stay in {}",
            run.directory.path().display()
        )),
        Err(error) => notices.warn(error),
    }
}

impl CurrentRunLink {
    /// Finds the link, and contacts the cluster to validate it. If the linked run tested an earlier cluster at the same
    /// address, the link is removed. If the cluster is down, the link is kept.
    pub(super) async fn for_cluster(
        scope: &CurrentRunScope,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let current = Self::at_address(scope, notices)?;
        let connected = connect(scope).await;
        let Some(run) = current.linked_run() else {
            return connected.map(|_| current).map_err(|error| cluster_error(&error));
        };
        match connected {
            Ok((_, cluster, _)) => current.forget_if_other_cluster(&cluster)?,
            Err(error) if error.is_transient() || run.is_in_progress() => {
                let error = cluster_error(&error);
                notices
                    .warn(format_args!("this is the last run at the cluster's address: {error}"));
            }
            // The cluster may have been recreated, and now reject the old kubeconfig.
            Err(error) => {
                let path = run.directory.path().display();
                return Err(cluster_error(&error)
                    .hint(format!("the results of the last run at this address are in {path}")));
            }
        }
        Ok(current)
    }

    /// Forgets the run if it has tested another cluster.
    pub(super) fn forget_if_other_cluster(&self, cluster: &Identity) -> Result<(), Error> {
        let Some(run) = self.linked_run() else { return Ok(()) };
        let path = run.directory.path().display();
        match run.cluster_uid() {
            Some(uid) if uid == cluster.uid => {}
            Some(_) => {
                self.forget()?;
                self.notices.note(format_args!(
                    "the run in {path} belongs to an earlier cluster at this address"
                ));
            }
            None => self.notices.warn(format_args!(
                "cannot tell whether the run in {path} belongs to this cluster, or to an earlier one at its address"
            )),
        }
        Ok(())
    }

    /// Finds the link by the cluster's address alone, without contacting the cluster.
    pub(super) fn at_address(scope: &CurrentRunScope, notices: &Notices) -> Result<Self, Error> {
        let name = link_name(scope)?;
        let path_from_env =
            |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        let state_dir = path_from_env("XDG_STATE_HOME")
            .or_else(|| Some(path_from_env("HOME")?.join(".local/state")));
        let state_dir = state_dir.map(|dir| dir.join("multibeam")).filter(|dir| dir.is_absolute());
        // In many containers the user has no home.
        let state_dir = state_dir.filter(|dir| fs::create_dir_all(dir).is_ok());
        let state_dir = state_dir.unwrap_or_else(|| cache::directory(notices));
        let results =
            path_from_env("MULTIBEAM_RESULTS").and_then(|dir| std::path::absolute(dir).ok());
        Ok(Self {
            link: state_dir.join("current").join(name),
            results_dir: results.unwrap_or_else(|| state_dir.join("results")),
            tool: scope.tool,
            namespace: scope.namespace.clone(),
            notices: notices.clone(),
        })
    }

    pub(super) fn linked_run(&self) -> Option<CurrentRun> {
        let path = fs::read_link(&self.link).ok().filter(|path| path.is_dir())?;
        Some(CurrentRun { directory: RunDirectory::at(&path), notices: self.notices.clone() })
    }

    pub(super) fn require_run(&self) -> Result<CurrentRun, Error> {
        self.linked_run().ok_or_else(|| {
            Error::input("there is no run for this cluster and namespace")
                .hint("only the machine and the user that have started a run know it")
        })
    }

    pub(super) fn link_to(&self, run: &RunDirectory, cluster: &Identity) -> Result<(), Error> {
        write_file(&run.internal_dir().join(CLUSTER_UID_FILE), cluster.uid.as_bytes())?;
        let created = self.link.parent().map_or(Ok(()), fs::create_dir_all);
        let linked = created.and_then(|()| symlink(run.path(), &self.link));
        linked.map_err(|error| write_error(&self.link, error))
    }

    /// The path of a finished run's archive, and the name that Sonobuoy would give it. The archive is created on first use.
    pub(super) fn ensure_archive(&self, results: &OwnRun) -> Result<(PathBuf, String), Error> {
        let target = only_target(results)?;
        let directory = results.files.directory.join("sonobuoy");
        let path = directory.join(format!("{}.tar.gz", target.dir));
        let modified_at = |path: &Path| fs::metadata(path).and_then(|file| file.modified()).ok();
        // Also recreate an archive that is older than `run.json`, as after a resume.
        if modified_at(&path)
            <= modified_at(&RunDirectory::at(&results.files.directory).run_json_path())
        {
            let has_journals = !RunDirectory::at(&results.files.directory)
                .internal_dir()
                .join(NO_SYSTEMD_LOGS_MARKER)
                .exists();
            sonobuoy_archive(
                &results.files,
                target,
                None,
                has_journals,
                &self.namespace,
                &directory,
            )?;
        }
        Ok((path, archive_name(results)?))
    }

    /// Removes the link. The results of the run stay.
    pub(super) fn forget(&self) -> Result<(), Error> {
        match fs::remove_file(&self.link) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(write_error(&self.link, error))
            }
            _ => Ok(()),
        }
    }
}

impl CurrentRun {
    /// The UID of the `kube-system` namespace, which identifies the run's cluster. Older versions of Multibeam wrote no
    /// [`CLUSTER_UID_FILE`], so the fallback is the run's cluster snapshot.
    fn cluster_uid(&self) -> Option<String> {
        read_text(&self.directory.internal_dir().join(CLUSTER_UID_FILE)).ok().or_else(|| {
            let mut snapshots = fs::read_dir(self.directory.path().join(SNAPSHOTS_DIR)).ok()?;
            let file = snapshots.next()?.ok()?.path().join(NAMESPACES_FILE);
            let list: Value =
                serde_json::from_slice(&read_limited(&file, MAX_NAMESPACES_BYTES).ok()?).ok()?;
            let mut namespaces = list["items"].as_array()?.iter().map(|item| &item["metadata"]);
            namespaces.find(|namespace| namespace["name"] == "kube-system")?["uid"]
                .as_str()
                .map(str::to_owned)
        })
    }

    /// A `multibeam` command line about this run.
    pub(super) fn native_command(&self, command: &str) -> NativeCommand {
        let results = self.directory.results().to_string_lossy();
        NativeCommand::new(&[command, &self.directory.name(), "--results", &results])
    }

    /// Whether a process is working on the run.
    pub(super) fn is_in_progress(&self) -> bool {
        is_run_active(&self.directory)
    }

    pub(super) async fn wait_until_finished(&self) {
        wait_for_run_files(&self.directory).await;
    }

    /// The run as it is now. If it cannot be opened, the user is warned.
    pub(super) async fn open(&self) -> Option<OpenedRun> {
        let opened = async {
            let access = RunAccess::in_directory(self.directory.clone(), &self.notices).await?;
            open_run(access, Depth::Glance, &self.notices).await
        };
        opened.await.map_err(|error| self.notices.warn(error)).ok()
    }

    /// The run's plugins as they are now, each with its directory.
    pub(super) fn plugins(&self) -> Vec<(PathBuf, PluginJson)> {
        let targets = fs::read_dir(self.directory.path()).into_iter().flatten().flatten();
        let target_plugins = |target: PathBuf| {
            let plugins = read_plugin_records(&target).unwrap_or_default().into_iter();
            plugins.map(move |plugin| (target.join(PLUGINS).join(&plugin.name), plugin))
        };
        targets.map(|entry| entry.path()).flat_map(target_plugins).collect()
    }

    /// The results of the run. Fails if the run has not ended, or its files are damaged.
    pub(super) fn results(&self) -> Result<OwnRun, Error> {
        let results = OwnRun::find(self.directory.path())?;
        results.filter(|results| results.record.ended.is_some()).ok_or_else(|| {
            let location = RunAt::Here(self.directory.results());
            let resume = format_command(&["run", "--resume", &self.directory.name()], location);
            Error::environment("the run has stopped before its end")
                .hint(format!("`{resume}` continues it"))
        })
    }
}

fn only_target(results: &OwnRun) -> Result<&TargetJson, Error> {
    results.files.summary.targets.first().ok_or_else(|| Error::input("the run has no target"))
}

/// The name that Sonobuoy would give the archive of a finished run.
pub(super) fn archive_name(results: &OwnRun) -> Result<String, Error> {
    let metadata = ExportMetadata::of_any(&results.files.summary, only_target(results)?);
    let started = jiff::Timestamp::from_second(metadata.started).unwrap_or_default();
    let uuid = multibeam_run_format::export::sonobuoy::uuid(&metadata);
    Ok(format!("{}_sonobuoy_{uuid}.tar.gz", started.strftime("%Y%m%d%H%M")))
}

/// The file name of a scope's link. Links outlive upgrades, so it must not change.
fn link_name(scope: &CurrentRunScope) -> Result<String, Error> {
    let entry = resolve_context(&cluster_access(scope))
        .map_err(|error| Error::input(strip_cluster_prefix(&error, "")))?;
    let key = format!("{:?} {} {}", scope.tool, entry.server.url(), scope.namespace);
    Ok(hex::encode(&Sha256::digest(key)[..16]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_named_after_the_whole_url() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("kubeconfig");
        let kubeconfig = "current-context: c\n\
            contexts: [{name: c, context: {cluster: c, user: u}}]\n\
            clusters: [{name: c, cluster: {server: 'https://gateway?cluster=east'}}]\n\
            users: [{name: u, user: {token: t}}]\n";
        fs::write(&path, kubeconfig).unwrap();
        let scope = CurrentRunScope {
            tool: Tool::Sonobuoy,
            kubeconfig: path.to_str().map(str::to_owned),
            context: None,
            namespace: "sonobuoy".to_owned(),
        };
        assert_eq!(link_name(&scope).unwrap(), "26926832dce416d60159219399f52fb0");
    }
}
