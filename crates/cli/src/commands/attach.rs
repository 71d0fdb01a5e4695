//! `multibeam attach`

use std::borrow::Cow;

use multibeam_results::summary::Summary;
use multibeam_runner::page;
use multibeam_runner::runs::access::{RunAccess, require_this_host};
use multibeam_runner::runs::conclusion::{conclude, of_service};
use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::summarize::summarize;

use crate::args::{AttachArgs, ColorChoice};
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::running::end;
use crate::running::last_line::LastLine;
use crate::running::watch::{print_status, to_the_end};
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
                let summary =
                    Summary::live(Cow::Owned(watched)).concluded(Some(conclusion.clone()));
                print_status(&summary, color)?;
            }
            return last.end(&conclusion);
        }
        RunAccess::Starting(run)
        | RunAccess::Running(run, _)
        | RunAccess::Finishing(run, _)
        | RunAccess::Idle(run) => run,
    };
    require_this_host(&directory)?;
    if !directory.summary().exists() {
        return Err(
            CliError::input("the run is not running").hint("`multibeam results` shows its results")
        );
    }
    let found = RunResults::in_directory(directory.path().to_owned())?.with_plugins();
    let summary = summarize(&found, found.state(), &watched)?;
    if args.json {
        last.or_status(&summary.status);
    } else {
        end::print(&summary, &found, &page::written(&found), RunAt::Here(results), look)?;
    }
    last.end(&conclude(&found)?)
}
