//! `multibeam merge`

use std::path::Path;

use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::shards::{Merge, merge_with_notes};

use crate::args::{ColorChoice, MergeArgs};
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::running::end;
use crate::terminal::print;
use crate::view::Look;

/// Makes one run of the results of several jobs, and prints its summary.
pub(super) fn run(
    args: MergeArgs,
    notes: Option<&Path>,
    color: ColorChoice,
) -> Result<Exit, CliError> {
    let MergeArgs { paths, results, durations, targets, json } = args;
    let wanted = Merge { paths, results, targets, durations };
    let outcome = merge_with_notes(&wanted, notes, &notices())?;
    if json {
        // That of the outcome also counts the tests of plugins.
        let written = RunResults::in_directory(outcome.directory.path().to_owned())?.summary;
        print(|out| written.write(out))?;
    }
    end::show(
        &outcome,
        RunAt::Here(&wanted.results),
        Look { json, plain: true, color },
        notes.is_some(),
    )
}
