//! Executes the [`Request`] that a Sonobuoy or Hydrophone command line was translated into.

mod archive;
mod child_process;
mod current_run;
mod delete;
mod images;
mod prepare;
mod results;
mod runs;
mod status;

use std::io::Write;

use child_process::{echo_and_run, print_escaped, print_verbatim};
use current_run::CurrentRunLink;
use multibeam_run_format::export::sonobuoy::SONOBUOY_VERSION;
use multibeam_runner::run_file::clusters::{
    require_lasting_default_kubeconfig, require_lasting_kubeconfig,
};
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;

use crate::request::{Action, Request, Tool};

pub use archive::failed_specs;

pub(crate) use current_run::forget_ended_run;

/// Executes a request, and returns whether it succeeded. `version` is Multibeam's version. Child commands write to the
/// standard streams. Dropping the future terminates them, but not a test run that has already started.
/// Sonobuoy's commands name no run, so most actions apply to the cluster's current run: the one that was started last.
///
/// # Errors
/// When the request cannot be executed. A child command that has printed its own error gives `Ok(false)` instead.
pub async fn perform(
    request: Request,
    version: &str,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let Request { action, place: scope, notes } = request;
    notes.iter().for_each(|note| notices.note(note));
    // The real tools take the default cluster, but this is usually a variable that is not set.
    if scope.kubeconfig.as_deref() == Some("") {
        return Err(Error::input("expected a path for --kubeconfig, got an empty one"));
    }
    // These commands start `multibeam`, which reads the kubeconfig again.
    if matches!(action, Action::Run { .. } | Action::Delete { all: true, .. }) {
        match &scope.kubeconfig {
            Some(path) => require_lasting_kubeconfig(path.as_ref(), "this command")?,
            None => require_lasting_default_kubeconfig("this command")?,
        }
    }
    let current_run = || CurrentRunLink::for_cluster(&scope, notices);
    match action {
        Action::Print(text) => print_verbatim(out, &text),
        Action::Version { short } => {
            // Report the Sonobuoy version whose archive layout is emulated (`SONOBUOY_VERSION`), because scripts check for the
            // version that they need.
            let mut text = match (scope.tool, short) {
                (Tool::Sonobuoy, true) => format!("{SONOBUOY_VERSION}+multibeam\n"),
                (Tool::Sonobuoy, false) => {
                    format!(
                        "Sonobuoy Version: {SONOBUOY_VERSION}+multibeam\nMultibeam Version: {version}\n"
                    )
                }
                (Tool::Hydrophone, _) => format!("hydrophone\nmultibeam {version}\n"),
            };
            if !short
                && scope.kubeconfig.is_some()
                && let Ok(version) = images::cluster_version(&scope).await
            {
                text += &format!("API Version:  {version}\n");
            }
            print_escaped(out, &text)
        }
        Action::Call(command) => echo_and_run(&command, notices).await,
        Action::Run { native: command, wait } => {
            runs::start(&scope, command, wait, out, notices).await
        }
        Action::Wait(wait) => runs::wait(&current_run().await?, &wait, notices).await,
        Action::Status { json, show_all } => {
            status::show(&current_run().await?, json, show_all, out).await
        }
        Action::Logs { follow } => runs::logs(&current_run().await?, follow, out).await,
        Action::Retrieve { directory, filename, extract } => {
            runs::retrieve(&current_run().await?, &directory, filename, extract, out).await
        }
        Action::Results(query) => results::show(&query, out),
        Action::Delete { all, dry_run: true, .. } => delete::preview(&scope, all, notices).await,
        Action::Delete { all, dry_run: false, wait } => {
            delete::delete(&scope, all, wait, out, notices).await
        }
        Action::Images { task, release, dry_run } => {
            images::run_task(task, release, dry_run, &scope, out, notices).await
        }
    }
}
