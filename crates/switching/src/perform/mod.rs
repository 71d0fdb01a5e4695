//! Carries out requests.

mod archive;
mod call;
mod current;
mod images;
mod results;
mod runs;
mod status;

use std::io::Write;

pub use archive::failed_specs;
use multibeam_results::export::sonobuoy::LAYOUT;
use multibeam_runner::{Error, Notices};

use crate::request::{Action, Request, Tool};
use call::{call, say};
use current::Current;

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
    let Request { action, place, notes } = request;
    notes.iter().for_each(|note| notices.note(note));
    let current = || Current::of(&place, notices);
    match action {
        Action::Print(text) => say(out, &text),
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
        Action::Run { native, wait } => runs::start(&current()?, native, wait, notices).await,
        Action::Wait(wait) => runs::wait(&current()?, &wait, notices).await,
        Action::Status { json, show_all } => status::show(&current()?, json, show_all, out).await,
        Action::Logs { follow } => runs::logs(&current()?, follow, out).await,
        Action::Retrieve { directory, filename, extract } => {
            runs::retrieve(&current()?, &directory, filename, extract, out).await
        }
        Action::Results(query) => results::show(&query, out),
        Action::Delete { all, dry_run } => {
            runs::delete(&current()?, &place, all, dry_run, notices).await
        }
        Action::Images { task, release, dry_run } => {
            images::work(task, release, dry_run, &place, out, notices).await
        }
    }
}
