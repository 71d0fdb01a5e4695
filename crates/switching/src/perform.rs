//! Carries out the [`Request`] that a command line of Sonobuoy or Hydrophone was translated into.

mod archive;
mod call;
mod current;
mod delete;
mod images;
mod prepare;
mod results;
mod runs;
mod status;

use std::io::Write;

pub use archive::failed_specs;
use multibeam_results::export::sonobuoy::LAYOUT;
use multibeam_runner::{Error, Notices};

use crate::request::{Action, Request, Tool, Translated};
use call::{call, say, say_exactly};
use current::Current;
pub(crate) use current::forget_ended_run;

/// Carries out a request, and gives whether it has succeeded. `version` is that of this program. Commands that it has
/// called write to the standard streams, and are ended if the future is dropped. A run goes on then.
///
/// # Errors
/// When it cannot be carried out, unless a command that it has called has said why.
pub async fn perform(
    request: Request,
    version: &str,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    perform_all(Translated { request, deletion_wait: None }, version, out, notices).await
}

pub(crate) async fn perform_all(
    translated: Translated,
    version: &str,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let Translated { request: Request { action, place, notes }, deletion_wait } = translated;
    notes.iter().for_each(|note| notices.note(note));
    let current = || Current::for_cluster(&place, notices);
    match action {
        Action::Print(text) => say_exactly(out, &text),
        Action::Version { short } => {
            // Scripts compare this with the version that they need.
            let mut text = match (place.tool, short) {
                (Tool::Sonobuoy, true) => format!("{LAYOUT}+multibeam\n"),
                (Tool::Sonobuoy, false) => {
                    format!("Sonobuoy Version: {LAYOUT}+multibeam\nMultibeam Version: {version}\n")
                }
                (Tool::Hydrophone, _) => format!("hydrophone\nmultibeam {version}\n"),
            };
            if !short
                && place.kubeconfig.is_some()
                && let Ok(version) = images::version_of(&place).await
            {
                text += &format!("API Version:  {version}\n");
            }
            say(out, &text)
        }
        Action::Call(native) => call(&native, notices).await,
        Action::Run { native, wait } => runs::start(&place, native, wait, out, notices).await,
        Action::Wait(wait) => runs::wait(&current().await?, &wait, notices).await,
        Action::Status { json, show_all } => {
            status::show(&current().await?, json, show_all, out).await
        }
        Action::Logs { follow } => runs::logs(&current().await?, follow, out).await,
        Action::Retrieve { directory, filename, extract } => {
            runs::retrieve(&current().await?, &directory, filename, extract, out).await
        }
        Action::Results(query) => results::show(&query, out),
        Action::Delete { all, dry_run: true } => delete::preview(&place, all, notices).await,
        Action::Delete { all, dry_run: false } => {
            delete::delete(&place, all, deletion_wait, out, notices).await
        }
        Action::Images { task, release, dry_run } => {
            images::work(task, release, dry_run, &place, out, notices).await
        }
    }
}
