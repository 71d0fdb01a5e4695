//! Saves snapshots of clusters (objects, logs, and node journals), at the end of a run or on demand.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use futures::FutureExt as _;
use futures::future::join_all;
use jiff::Timestamp;
use multibeam_kubernetes::Cluster;
use multibeam_kubernetes::snapshot::{INDEX_FILE, SnapshotSettings};
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_model::secrets::Redactor;
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::request::kubeconfigs::NewKubeconfigs;
use multibeam_runs::request::options::JournalAccess;
use multibeam_runs::secrets::{decrypt_text, encrypt_text};
use multibeam_runs::snapshots::SNAPSHOTS_DIR;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::{MAX_TEXT, read_limited, write_error, write_json};
use multibeam_support::notice::Notices;
use serde::{Deserialize, Serialize};

use crate::addons::plugins::plan::PluginPlan;
use crate::setup::run_file::clusters::open_cluster;
use crate::setup::suites::repo_list::busybox_image;

/// The file in a run's `.multibeam` directory that says which snapshots to take when the run ends.
const PLAN_FILE: &str = "snapshot.json";

/// The format version of [`PLAN_FILE`].
const FORMAT: u32 = 1;

/// How many of the items missing from a snapshot are listed to the user.
const MAX_GAPS_SHOWN: usize = 5;

/// The snapshots to take at the end of a run.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SnapshotPlan {
    format: u32,
    clusters: Vec<ClusterSpec>,
    journals: JournalAccess,
    /// The suite's image registry overrides (`KUBE_TEST_REPO_LIST`), which determine where busybox is pulled from.
    repo_list: Option<String>,
    /// The secret values of suites and plugins, stored encrypted. The plain values may appear anywhere in a cluster,
    /// and must be redacted from the snapshot.
    #[serde(default)]
    secrets: Vec<String>,
}

async fn snapshot_settings(
    journals: &JournalAccess,
    cluster: &Cluster,
    since: Timestamp,
    repo_list: Option<&str>,
) -> SnapshotSettings {
    let journal_image = match journals {
        JournalAccess::KubeletOnly => None,
        JournalAccess::Pod(Some(image)) => Some(image.clone()),
        JournalAccess::Pod(None) => Some(busybox_image(
            cluster.identify().await.ok().and_then(|identity| identity.major_minor()),
            repo_list,
        )),
    };
    SnapshotSettings { since, journal_image, redactor: Redactor::default() }
}

impl SnapshotPlan {
    /// Plans the snapshots of a new run.
    ///
    /// # Errors
    /// When none of the run's clusters has a kubeconfig on this host.
    pub(crate) fn new(
        run: &RunSpec,
        plugins: Option<&PluginPlan>,
        journals: JournalAccess,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let mut clusters = run.clusters.clone();
        clusters.retain(|cluster| cluster.kubeconfig.is_some());
        if clusters.is_empty() {
            return Err(Error::input(
                "--snapshot needs a cluster with a kubeconfig on this machine",
            )
            .hint("`multibeam doctor --snapshot DIR` takes a snapshot without a run"));
        }
        let repo_list = run.targets.iter().find_map(|target| target.suite.images.repo_list.clone());
        let suite_redactors = run.targets.iter().map(|target| Redactor::of(&target.suite));
        let redactors = suite_redactors.chain(plugins.into_iter().flat_map(PluginPlan::redactors));
        let secrets: BTreeSet<_> =
            redactors.flat_map(|redactor| redactor.secrets().to_vec()).collect();
        let secrets = secrets.iter().map(|secret| encrypt_text(secret, notices)).collect();
        Ok(Self { format: FORMAT, clusters, journals, repo_list, secrets })
    }

    /// Saves the plan, because another process may finish the run.
    pub(crate) fn save(&self, run: &RunDirectory) -> Result<(), Error> {
        write_json(&run.internal_dir().join(PLAN_FILE), self)
    }
}

/// Takes the planned snapshots of a finished run. Failures are warnings, and do not change the run's result.
pub(crate) async fn take_planned_snapshots(
    run: &RunDirectory,
    summary: &RunJson,
    stop: impl Future<Output = ()>,
    notices: &Notices,
) {
    let Ok(plan_json) = read_limited(&run.internal_dir().join(PLAN_FILE), MAX_TEXT) else { return };
    if summary.ended.is_none() || summary.cancelled_by.is_some() {
        return;
    }
    let saved_plan = serde_json::from_slice::<SnapshotPlan>(&plan_json)
        .ok()
        .filter(|plan| plan.format == FORMAT);
    let Some(SnapshotPlan { mut clusters, journals, repo_list, secrets, .. }) = saved_plan else {
        return notices.warn("no snapshot was taken: another version has started this run");
    };
    if let Err(error) = NewKubeconfigs::apply_stored(run, &mut clusters) {
        return notices.warn(format_args!("no snapshot was taken: {error}"));
    }
    let redactor = match secrets.iter().map(|secret| decrypt_text(secret)).collect() {
        Ok(secrets) => Redactor::of_values(secrets),
        Err(error) => {
            return notices.warn(format_args!(
                "no snapshot was taken, because it might show a secret of the run: {error}"
            ));
        }
    };
    let since = Timestamp::from_second(summary.started.to_unix().0).unwrap_or_default();
    let directory = run.path().join(SNAPSHOTS_DIR);
    // A resumed run may already have snapshots from the last time it finished.
    let _ = fs::remove_dir_all(&directory);
    let stop = stop.shared();
    let snapshots = clusters.iter().map(|spec| async {
        let preparing = notices.slow_step(&format!("preparing the snapshot of {}", spec.name));
        let cluster = open_cluster(&*spec).await.or_fail(ErrorKind::Environment)?;
        let cluster = cluster.for_worker(&summary.run, "snapshot");
        // An earlier attempt may have been killed while it read journals.
        if let Err(error) = multibeam_kubernetes::sweep(&cluster, None).await {
            notices.warn(format_args!("namespaces of this run may be left: {error}"));
        }
        let settings = snapshot_settings(&journals, &cluster, since, repo_list.as_deref()).await;
        let settings = SnapshotSettings { redactor: redactor.clone(), ..settings };
        drop(preparing);
        snapshot_cluster(&cluster, &directory.join(&spec.name), &settings, stop.clone(), notices)
            .await
    });
    for error in join_all(snapshots).await.into_iter().filter_map(Result::err) {
        notices.warn(format_args!("cannot take a snapshot: {}", error.message()));
    }
}

/// Takes a snapshot of each cluster into `directory`. With `use_subdirs`, each cluster gets its own subdirectory.
/// Journals cover the last hour. Returns `false` if `stop` resolved first.
///
/// # Errors
/// When the directory is not empty, or cannot be written.
pub async fn take_snapshots(
    clusters: &[&Cluster],
    use_subdirs: bool,
    directory: &Path,
    journals: &JournalAccess,
    stop: impl Future<Output = ()>,
    notices: &Notices,
) -> Result<bool, Error> {
    if fs::read_dir(directory).is_ok_and(|mut files| files.next().is_some()) {
        return Err(Error::input(format!("{} is not empty", directory.display()))
            .hint("each snapshot needs its own directory"));
    }
    let since = Timestamp::now() - jiff::SignedDuration::from_hours(1);
    let stop = stop.shared();
    let snapshots = clusters.iter().map(|cluster| async {
        let destination =
            if use_subdirs { directory.join(cluster.name()) } else { directory.to_owned() };
        let settings = snapshot_settings(journals, cluster, since, None).await;
        snapshot_cluster(cluster, &destination, &settings, stop.clone(), notices).await
    });
    join_all(snapshots).await.into_iter().try_for_each(|result| result)?;
    Ok(stop.peek().is_none())
}

async fn snapshot_cluster(
    cluster: &Cluster,
    directory: &Path,
    settings: &SnapshotSettings,
    stop: impl Future<Output = ()>,
    notices: &Notices,
) -> Result<(), Error> {
    let name = cluster.name();
    let path = directory.display();
    let work = multibeam_kubernetes::snapshot::take(cluster, directory, settings, stop);
    let gaps = notices.with_progress(&format!("taking a snapshot of {name}"), work).await;
    let gaps = gaps.map_err(|error| write_error(directory, error))?;
    notices.info(format_args!("the snapshot of {name} is in {path}"));
    for gap in gaps.iter().take(MAX_GAPS_SHOWN) {
        notices.note(format_args!("it lacks {}: {}", gap.what, gap.why));
    }
    if gaps.len() > MAX_GAPS_SHOWN {
        notices.note(format_args!(
            "it lacks {} more, see {path}/{INDEX_FILE}",
            gaps.len() - MAX_GAPS_SHOWN
        ));
    }
    Ok(())
}
