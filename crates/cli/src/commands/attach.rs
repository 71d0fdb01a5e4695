//! `multibeam attach`

use multibeam_results::status::end_status;
use multibeam_runner::page;
use multibeam_runner::runs::access::RunAccess;
use multibeam_runner::runs::conclusion::{conclude, of_service};
use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::read::RunResults;

use crate::args::{AttachArgs, ColorChoice};
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::running::end;
use crate::running::last_line::LastLine;
use crate::running::watch::{print_status, to_the_end};
use crate::terminal::{print_text, style};
use crate::view::Look;

/// Follows a run to its conclusion. Ctrl-C leaves the view, and the run goes on.
pub(super) async fn run(args: AttachArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let results = args.location.results();
    let access = RunAccess::find(&(&args.location).into(), args.run.as_deref(), &notices()).await?;
    let look = Look { json: args.json, plain: args.plain, color };
    let mut last = LastLine::default();
    let Some(watched) = to_the_end(&access, look, &mut last).await? else {
        return Ok(Exit::SUCCESS);
    };
    let directory = match access {
        RunAccess::Service(served) => {
            let conclusion = of_service(&served).await?;
            if !args.json {
                print_status(&watched, Some(&conclusion), color)?;
            }
            return last.end(&conclusion);
        }
        RunAccess::Starting(run)
        | RunAccess::Running(run, _)
        | RunAccess::Finishing(run, _)
        | RunAccess::Idle(run) => run,
    };
    if !directory.summary().exists() {
        return Err(
            CliError::input("the run is not running").hint("`multibeam results` shows its results")
        );
    }
    let found = RunResults::in_directory(directory.path().to_owned())?.with_plugins();
    let status = end_status(&found.summary, &watched);
    if args.json {
        last.or_status(&status);
    } else {
        let written = page::written(&found);
        print_text(&end::text(
            &status,
            &found.summary,
            &found.directory,
            &written,
            RunAt::Here(results),
            style(color),
        ))?;
    }
    last.end(&conclude(&found)?)
}
