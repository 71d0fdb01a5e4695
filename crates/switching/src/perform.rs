//! Executes the [`Request`] that a Sonobuoy or Hydrophone command line was translated into.

mod archive;
mod child_process;
mod current_run;
mod delete;
mod health;
mod host;
mod images;
mod logs;
mod plugin_logs;
mod prepare;
mod results;
mod runs;
mod status;

use std::io::Write;

use child_process::{print_escaped, print_verbatim};
use current_run::{CurrentRunLink, open_cluster};
use multibeam_run_format::export::sonobuoy::SONOBUOY_VERSION;
use multibeam_runner::run_file::clusters::{
    require_lasting_default_kubeconfig, require_lasting_kubeconfig,
};
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;

use crate::command_line::Failure;
use crate::request::{Action, CurrentRunScope, Request, Tool};

pub(crate) use current_run::forget_ended_run;
pub(crate) use host::ThisHost;

/// The version of Hydrophone whose behaviour is emulated.
const HYDROPHONE_VERSION: &str = "v0.8.0";

/// Executes a request, and returns whether it succeeded. `version` is Multibeam's version. Child commands write to the
/// standard streams. Dropping the future terminates them, but not a test run that has already started.
/// Sonobuoy's commands name no run, so most actions apply to the cluster's current run: the one that was started last.
///
/// # Errors
/// When the request cannot be executed. A child command that has printed its own error gives `Ok(false)` instead.
pub(crate) async fn perform(
    request: Request,
    version: &str,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Failure> {
    let Request { action, place: scope, notes } = request;
    notes.iter().for_each(|note| notices.note(note));
    // The real tools take the default cluster, but this is usually a variable that is not set.
    if scope.kubeconfig.as_deref() == Some("") {
        return Err(Error::input("expected a path for --kubeconfig, got an empty one").into());
    }
    // These commands start `multibeam`, which reads the kubeconfig again.
    if matches!(action, Action::Run { .. } | Action::Delete { all: true, .. }) {
        match &scope.kubeconfig {
            Some(path) => require_lasting_kubeconfig(path.as_ref(), "this command")?,
            None => require_lasting_default_kubeconfig("this command")?,
        }
    }
    let current_run = || CurrentRunLink::for_cluster(&scope, notices);
    Ok(match action {
        Action::Print(text) => print_verbatim(out, &text),
        Action::Version { short } => {
            notices.info(format_args!("this is Multibeam {version}"));
            print_escaped(out, &version_text(&scope, short, version).await)
        }
        Action::Run { native: command, wait } => {
            runs::start(&scope, command, wait, out, notices).await
        }
        Action::Wait(wait) => runs::wait(&current_run().await?, &wait, out, notices).await,
        Action::Status { json, show_all } => {
            status::show(&current_run().await?, json, show_all, out).await
        }
        Action::Logs { follow, plugin } => {
            logs::show(&current_run().await?, follow, plugin.as_deref(), out).await
        }
        Action::Retrieve { directory, filename, extract } => {
            let current = current_run().await?;
            let retrieved = runs::retrieve(&current, &directory, filename, extract, out).await;
            return retrieved.map_err(|error| Failure { error: Some(error), lacks_results: true });
        }
        Action::Results(query) => results::show(&query, out),
        Action::Delete { all, dry_run: true, .. } => delete::preview(&scope, all, notices).await,
        Action::Delete { all, dry_run: false, wait } => {
            delete::delete(&scope, all, wait, out, notices).await
        }
        Action::Images { task, release, dry_run } => {
            images::run_task(task, release, dry_run, &scope, out, notices).await
        }
    }?)
}

/// Names the version whose behaviour is emulated, because scripts check for the one that they need.
async fn version_text(scope: &CurrentRunScope, short: bool, version: &str) -> String {
    match scope.tool {
        Tool::Hydrophone => {
            return format!(
                "hydrophone\n  module:   sigs.k8s.io/hydrophone\n  version:  {HYDROPHONE_VERSION}\n  \
                 go:       none\n  revision: multibeam-{version}\n\n"
            );
        }
        Tool::Sonobuoy if short => return format!("{SONOBUOY_VERSION}\n"),
        Tool::Sonobuoy => {}
    }
    let cluster = match scope.kubeconfig {
        Some(_) => async { open_cluster(scope).await?.git_version().await }.await.ok(),
        None => None,
    };
    let cluster = cluster.map_or_else(
        || "API Version check skipped due to missing `--kubeconfig` or other error".to_owned(),
        |version| format!("API Version:  {version}"),
    );
    format!(
        "Sonobuoy Version: {SONOBUOY_VERSION}\nMinimumKubeVersion: 1.25.0\nMaximumKubeVersion: 1.99.99\n\
         GitSHA: multibeam-{version}\nGoVersion: none\nPlatform: {}\n{cluster}\n",
        images::platform()
    )
}
