//! Carries out `sonobuoy delete` and `hydrophone --cleanup`: ends the current run, and removes its namespaces.

use std::io::Write;
use std::time::Duration;

use multibeam_kubernetes::pods::OwnNamespace;
use multibeam_kubernetes::{Cluster, ClusterError};
use multibeam_results::layout::is_plain_name;
use multibeam_runner::{Error, Notices, dry_runs};
use multibeam_text::list;
use tokio::time::{Instant, sleep};

use super::call::{call, say};
use super::current::{Current, Run, connect, unanswered};
use crate::native::Native;
use crate::request::{Place, Tool, Wait};

/// How often to look whether namespaces are gone.
const POLL: Duration = Duration::from_millis(500);

/// Ends the current run, deletes its namespaces, and forgets it. With `all`, also cleans the cluster.
pub(super) async fn delete(
    place: &Place,
    all: bool,
    wait: Option<Wait>,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let current = Current::at_address(place, notices)?;
    let run = current.get();
    if let Some(run) = &run {
        if run.is_under_way() {
            if !end(run, notices).await? {
                return Ok(false);
            }
        } else if !all && run.results().is_err() {
            notices.note(
                "the run did not reach its end (hint: `multibeam clean` removes what its specs have left)",
            );
        }
        current.forget()?;
        let path = run.directory.path().display();
        notices.info(format_args!("the results of the run stay in {path}"));
    }
    let cluster = async {
        let (cluster, ..) = connect(place).await?;
        if let Some(run) = &run {
            delete_namespaces(&cluster, &run.directory.name()).await?;
        }
        Ok::<_, ClusterError>(cluster)
    };
    let cluster = match cluster.await {
        Ok(cluster) => Some(cluster),
        Err(error) if wait.is_some() && place.tool == Tool::Sonobuoy => {
            return Err(unanswered(&error));
        }
        Err(error) => {
            let error = unanswered(&error);
            notices.warn(format_args!("namespaces of the run may still be there: {error}"));
            None
        }
    };
    // Cleaning removes what may keep a namespace from going, such as an API without a server.
    let mut is_clean = !all || clean(place, false, notices).await?;
    if let Some((cluster, wait)) = cluster.as_ref().zip(wait.as_ref()) {
        until_gone(cluster, &current, wait.limit, notices).await?;
        // What was left may have gone with the namespaces.
        is_clean = is_clean || clean(place, false, notices).await?;
    }
    if !is_clean {
        return Ok(false);
    }
    // Scripts look for the word "deleted". Sonobuoy has it in its output if it waits, and else in its log.
    let has_output = place.tool == Tool::Sonobuoy && wait.is_some_and(|wait| !wait.is_silent);
    if has_output && (all || run.is_some()) {
        return say(out, "The run and its namespaces have been deleted\n");
    }
    notices.info(match run {
        Some(_) => "the run has been deleted",
        None => "there is no run, or it is already deleted",
    });
    Ok(true)
}

/// Shows what [`delete`] would do.
pub(super) async fn preview(place: &Place, all: bool, notices: &Notices) -> Result<bool, Error> {
    if let Some(run) = Current::at_address(place, notices)?.get() {
        let path = run.directory.path().display();
        notices.info(format_args!("the run in {path} would be ended and forgotten"));
    }
    Ok(!all || clean(place, true, notices).await?)
}

/// Cancels a run, and returns whether it is over.
async fn end(run: &Run, notices: &Notices) -> Result<bool, Error> {
    if call(&run.native("cancel"), notices).await? {
        run.until_over().await;
    }
    Ok(!run.is_under_way())
}

/// Deletes the namespaces that a run has left. It deletes them itself unless it is killed.
async fn delete_namespaces(cluster: &Cluster, run: &str) -> Result<(), ClusterError> {
    for namespace in OwnNamespace::list(cluster).await? {
        if namespace.run.as_deref() == Some(run) && !namespace.is_terminating {
            namespace.delete(cluster).await?;
        }
    }
    Ok(())
}

async fn clean(place: &Place, dry_run: bool, notices: &Notices) -> Result<bool, Error> {
    let is_shared = !["sonobuoy", "conformance"].contains(&place.namespace.as_str());
    if is_shared {
        notices.note("other namespaces may hold the runs of others, so nothing more is removed (hint: `multibeam clean`)");
    }
    let mut clean =
        Native::new(&["clean", if dry_run || is_shared { "--dry-run" } else { "--yes" }]);
    place.name_in(&mut clean);
    call(&clean, notices).await
}

/// Waits for the terminating namespaces of this user's runs, also of those that an earlier `delete` has forgotten.
async fn until_gone(
    cluster: &Cluster,
    current: &Current,
    limit: Duration,
    notices: &Notices,
) -> Result<(), Error> {
    let places = [current.results.clone(), dry_runs(notices)];
    let is_own =
        |run: &str| is_plain_name(run) && places.iter().any(|runs| runs.join(run).is_dir());
    let (begun, mut shown) = (Instant::now(), String::new());
    loop {
        let mut left = OwnNamespace::list(cluster).await.map_err(|error| unanswered(&error))?;
        left.retain(|namespace| {
            namespace.is_terminating && namespace.run.as_deref().is_none_or(is_own)
        });
        if left.is_empty() {
            return Ok(());
        }
        let names = list(&Vec::from_iter(left.into_iter().map(|namespace| namespace.name)));
        if begun.elapsed() >= limit {
            return Err(Error::environment(format!(
                "timed out waiting, and these namespaces are still terminating: {names}"
            ))
            .hint("`kubectl describe namespace` shows what holds them"));
        }
        if names != shown {
            notices.info(format_args!("waiting for terminating namespaces: {names}"));
            shown = names;
        }
        sleep(POLL).await;
    }
}
