//! `multibeam results`

use multibeam_results::status::status_of;
use multibeam_runner::coverage::collect::collect;
use multibeam_runner::page;
use multibeam_runner::runs::fetch::fetch_all;
use multibeam_runner::runs::find::{Found, look};
use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::stored::{Stored, is_writable};
use multibeam_runner::runs::{files, timeline};

use crate::args::{ColorChoice, ResultsArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::running::end;
use crate::terminal::{now, print_text, style};

/// Writes the files of a run and shows its summary. The run may still be under way.
pub(super) async fn run(args: ResultsArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let directory_of =
        |run: &str| args.to.clone().unwrap_or_else(|| args.location.results().join(run));
    let (written, directory, served) =
        match look(&(&args.location).into(), args.run.as_deref(), &notices()).await? {
            Found::Served(served) => {
                let directory = directory_of(&served.run);
                timeline::fetch(&served, &directory).await;
                let written = fetch_all(&served.results, &served.run, &directory).await;
                if let Ok(summary) = &written {
                    files::fetch(&served, summary, &directory, &notices()).await;
                }
                (written, directory, true)
            }
            // The run was done by services, which have its ledger. Only the files that were written are here.
            Found::Left(left) if !left.ledger().is_dir() && args.to.is_none() => {
                let found = RunResults::open(left.results(), Some(&left.name()))?;
                (Ok(found.summary), found.directory, false)
            }
            Found::Left(left) if args.to.is_none() && !is_writable(left.path()) => {
                let stored = Stored::open(&left).await?;
                let summary = stored.summary().await;
                stored.close().await;
                (summary, left.path().to_owned(), false)
            }
            Found::Left(left) => {
                let stored = Stored::open(&left).await?;
                let directory = directory_of(&stored.record.run.0);
                let written = stored.write_to(&directory).await;
                stored.close().await;
                (written, directory, false)
            }
        };
    let found = written?;
    // A request is counted once, so not while the spec that sent it may still be running.
    if found.ended.is_some() || !served {
        collect(&directory, &notices());
    }
    let location = (&args.location).into();
    let place = RunAt::of(&location);
    let written = page::add(&directory, args.location.results(), place, &notices());
    let text = if args.json {
        written.with_causes(&serde_json::to_string_pretty(&found).or_fail(Exit::ENVIRONMENT)?)
            + "\n"
    } else {
        let found =
            RunResults { directory: directory.clone(), summary: found }.with_plugins().summary;
        let mut status = status_of(&found);
        if served && found.ended.is_none() {
            status.updated = now();
        }
        end::text(&status, &found, &directory, &written, place, style(color))
    };
    print_text(&text)?;
    Ok(Exit::SUCCESS)
}
