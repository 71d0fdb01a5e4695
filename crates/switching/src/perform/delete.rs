//! `sonobuoy delete` and `hydrophone --cleanup`: cancels the current run, and deletes its namespaces.

use std::io::Write;
use std::time::Duration;

use multibeam_kubernetes::pods::ManagedNamespace;
use multibeam_kubernetes::{Cluster, ClusterError};
use multibeam_run_format::layout::is_single_path_component;
use multibeam_runner::dry_runs_dir;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_text::{join_with_and, with_hint};
use tokio::time::{Instant, sleep, timeout};

use super::child_process::{echo_and_run, print_escaped};
use super::current_run::{CurrentRunLink, cluster_error, connect};
use crate::native::NativeCommand;
use crate::request::{CurrentRunScope, Tool, WaitOptions};

/// How often to check for terminating namespaces.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Ends the current run, deletes its namespaces, and stops tracking it. With `all` (the flag `--all`), also runs
/// `multibeam clean`.
pub(super) async fn delete(
    scope: &CurrentRunScope,
    all: bool,
    wait: Option<WaitOptions>,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let run_link = CurrentRunLink::at_address(scope, notices)?;
    let run = run_link.linked_run();
    let started = Instant::now();
    let limit = wait.as_ref().map_or(Duration::MAX, |wait| wait.limit);
    // Cancel first, because the run is a process of this machine, which must also end if its cluster is gone.
    if let Some(run) = run.as_ref().filter(|run| run.is_in_progress())
        && !echo_and_run(&run.native_command("cancel"), notices).await?
        && run.is_in_progress()
    {
        return Ok(false);
    }
    let (cluster, ..) = connect(scope).await.map_err(|error| cluster_error(&error))?;
    if let Some(run) = &run {
        timeout(limit, run.wait_until_finished()).await.map_err(|_| {
            Error::environment("timed out waiting, and the cancelled run is still cleaning up")
        })?;
        if !all && run.results().is_err() {
            notices.note(with_hint(
                "the run did not reach its end",
                "`multibeam clean` removes what its specs have left",
            ));
        }
        let deleted = delete_namespaces(&cluster, &run.directory.name()).await;
        deleted.map_err(|error| cluster_error(&error))?;
        run_link.forget()?;
        let path = run.directory.path().display();
        notices.info(format_args!("the results of the run stay in {path}"));
    }
    // Clean before waiting: leftovers such as an APIService without a backend can block the deletion of namespaces.
    let mut is_clean = !all || run_multibeam_clean(scope, false, notices).await?;
    if wait.is_some() {
        wait_for_deletion(&cluster, &run_link, limit.saturating_sub(started.elapsed()), notices)
            .await?;
        // If the first clean-up was incomplete, try again: deleting the namespaces may have removed what remained.
        is_clean = is_clean || run_multibeam_clean(scope, false, notices).await?;
    }
    if !is_clean {
        return Ok(false);
    }
    // Scripts look for the word "deleted". Sonobuoy prints it on standard output with `--wait`, and in its log
    // otherwise.
    let has_output = scope.tool == Tool::Sonobuoy && wait.is_some_and(|wait| !wait.is_silent);
    if has_output {
        let namespace = &scope.namespace;
        let others = if all { "\nAll E2E namespaces deleted\n" } else { "" };
        let text = format!(
            "\nNamespace {namespace:?} has been deleted\n\nDeleted all ClusterRoles and ClusterRoleBindings.\n{others}"
        );
        return print_escaped(out, &text);
    }
    notices.info(match run {
        Some(_) => "the run has been deleted",
        None => "there is no run, or it is already deleted",
    });
    Ok(true)
}

/// Shows what [`delete`] would do.
pub(super) async fn preview(
    scope: &CurrentRunScope,
    all: bool,
    notices: &Notices,
) -> Result<bool, Error> {
    if let Some(run) = CurrentRunLink::at_address(scope, notices)?.linked_run() {
        let path = run.directory.path().display();
        notices.info(format_args!("the run in {path} would be ended and forgotten"));
    }
    Ok(!all || run_multibeam_clean(scope, true, notices).await?)
}

/// Deletes a run's remaining namespaces. A run deletes them itself unless it is killed.
async fn delete_namespaces(cluster: &Cluster, run: &str) -> Result<(), ClusterError> {
    for namespace in ManagedNamespace::list(cluster).await? {
        if namespace.run.as_deref() == Some(run) && !namespace.is_terminating {
            namespace.delete(cluster).await?;
        }
    }
    Ok(())
}

/// Runs `multibeam clean`. If the user chose a namespace other than the tool's default, other people probably run tests
/// on this cluster too. In that case only a dry run is made, to protect their resources.
async fn run_multibeam_clean(
    scope: &CurrentRunScope,
    dry_run: bool,
    notices: &Notices,
) -> Result<bool, Error> {
    let is_shared = !["sonobuoy", "conformance"].contains(&scope.namespace.as_str());
    if is_shared {
        notices.note(with_hint(
            "other namespaces may hold the runs of others, so nothing more is removed",
            "`multibeam clean`",
        ));
    }
    let mut clean =
        NativeCommand::new(&["clean", if dry_run || is_shared { "--dry-run" } else { "--yes" }]);
    scope.add_cluster_flags(&mut clean);
    echo_and_run(&clean, notices).await
}

/// Waits until the namespaces of this user's runs have finished terminating. This covers all local runs, because an
/// earlier `delete` without `--wait` may already have removed the link to the current run.
async fn wait_for_deletion(
    cluster: &Cluster,
    run_link: &CurrentRunLink,
    limit: Duration,
    notices: &Notices,
) -> Result<(), Error> {
    let results_dirs = [run_link.results_dir.clone(), dry_runs_dir(notices)];
    let is_local_run = |run: &str| {
        is_single_path_component(run) && results_dirs.iter().any(|runs| runs.join(run).is_dir())
    };
    let started_at = Instant::now();
    let mut last_reported = String::new();
    loop {
        let mut terminating =
            ManagedNamespace::list(cluster).await.map_err(|error| cluster_error(&error))?;
        terminating.retain(|namespace| {
            namespace.is_terminating && namespace.run.as_deref().is_none_or(is_local_run)
        });
        if terminating.is_empty() {
            return Ok(());
        }
        let names = join_with_and(
            &terminating.into_iter().map(|namespace| namespace.name).collect::<Vec<_>>(),
        );
        if started_at.elapsed() >= limit {
            return Err(Error::environment(format!(
                "timed out waiting, and these namespaces are still terminating: {names}"
            ))
            .hint("`kubectl describe namespace` shows what holds them"));
        }
        if names != last_reported {
            notices.info(format_args!("waiting for terminating namespaces: {names}"));
            last_reported = names;
        }
        sleep(POLL_INTERVAL).await;
    }
}
