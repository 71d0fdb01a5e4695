//! `multibeam compare`: compares the results of targets and runs.

use multibeam_compare::gaps::compare_runs;
use multibeam_compare::show;
use multibeam_compare::show::document::document;
use multibeam_reader::Run;
use multibeam_runs::read::read_named_run;
use multibeam_support::files::write_file;

use crate::args::{ColorChoice, CompareArgs};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::terminal::{print_text, stdout_style};

/// Shows how the results of targets differ.
pub(super) fn run(args: &CompareArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let named_runs = args.runs.iter().map(|run| Some(run.as_str()));
    let default_run = args.runs.is_empty().then_some(None);
    let earlier_runs = args.earlier.iter().map(|run| Some(run.as_str()));
    let runs = earlier_runs
        .chain(named_runs)
        .chain(default_run)
        .map(|run| read_named_run(&args.results, run, &stderr_notices()).map(Run::without_text));
    let runs = runs.collect::<Result<_, _>>()?;
    let label_keys = (!args.by.is_empty()).then_some(args.by.as_slice());
    let (comparison, gaps) =
        compare_runs(runs, args.earlier.len(), label_keys).or_exit_status(Exit::INPUT)?;
    if let Some(path) = &args.html {
        write_file(path, show::document::page(&comparison, &gaps).as_bytes())?;
    }
    print_text(&match (args.json, args.markdown) {
        (true, _) => show::json_with_gaps(&comparison, &gaps),
        (false, true) => document(&comparison, &gaps).markdown(),
        (false, false) => document(&comparison, &gaps)
            .terminal()
            .iter()
            .map(|line| line.paint(stdout_style(color)) + "\n")
            .collect(),
    })?;
    Ok(Exit::SUCCESS)
}
