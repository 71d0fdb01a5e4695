//! `multibeam history`

use std::collections::BTreeSet;

use multibeam_conformance::catalog::Catalog;
use multibeam_history::{History, Labels, file};
use multibeam_model::spec_text::fold;
use multibeam_runner::files::write_file;
use multibeam_runner::history::{ImportError, Imported, Memory, import};
use multibeam_runner::runs::read::warn_of;

use crate::args::{
    ColorChoice, HistoryArgs, HistoryCommand, HistoryExportArgs, HistoryImportArgs,
    HistoryListArgs, RunLocation,
};
use crate::error::{CliError, Exit, OrFail as _, both, with_causes};
use crate::notices::notices;
use crate::terminal::{count, print, print_data, say, style, warn};
use crate::view::history::{Wanted, json, text};

/// Lists, exports, or imports durations.
pub(super) async fn run(args: HistoryArgs, color: ColorChoice) -> Result<Exit, CliError> {
    match args.command {
        HistoryCommand::List(args) => list(args, color).await,
        HistoryCommand::Export(args) => export(args).await,
        HistoryCommand::Import(args) => add(args).await,
    }
}

/// Opens the stored durations: those in the results directory, or those of a coordinator.
async fn open(location: &RunLocation) -> Result<Memory, CliError> {
    Ok(Memory::at(&location.into(), location.results(), &notices()).await?)
}

async fn list(args: HistoryListArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let history = open(&args.location).await?.recall(&notices()).await?;
    let wanted = Wanted { spec: args.spec, labels: args.label.into_iter().collect() };
    print(|out| {
        if args.json {
            json::write(out, &history, &wanted)
        } else {
            text::write(out, &history, &wanted, style(color))
        }
    })?;
    Ok(Exit::SUCCESS)
}

async fn export(args: HistoryExportArgs) -> Result<Exit, CliError> {
    let history = open(&args.location).await?.recall(&notices()).await?;
    match &args.output {
        Some(path) => {
            let mut csv = Vec::new();
            file::write(&mut csv, &history).or_fail(Exit::ENVIRONMENT)?;
            write_file(path, &csv)?;
        }
        None => print_data(|out| file::write(out, &history))?,
    }
    Ok(Exit::SUCCESS)
}

/// Imports durations. Lines and files that cannot be used are reported and skipped.
async fn add(args: HistoryImportArgs) -> Result<Exit, CliError> {
    let labels: Labels = args.label.into_iter().collect();
    let found = import(&args.paths, &labels);
    for (path, problems) in &found.problems {
        for problem in &problems.told {
            warn(format_args!("{}: {problem}", path.display()));
        }
        if problems.more() > 0 {
            warn(format_args!("{}: and {} more like these", path.display(), problems.more()));
        }
    }
    warn_of(&found.warnings, &notices());
    let new = found.history();
    let left_out = found.left_out(&new);
    if left_out > 0 {
        warn(format_args!(
            "the durations of {} were not imported: the limits are 25000 per file, 50000 specs in total, and \
             names of up to 4096 bytes",
            count(left_out, "spec")
        ));
    }
    let stored = async {
        if !new.is_empty() {
            open(&args.location).await?.learn(&new).await?;
        }
        say(summary(&found, &new));
        Ok(Exit::SUCCESS)
    };
    let stored = stored.await;
    let failed = found.failed.into_iter().map(|(path, error)| match error {
        ImportError::Results(error) => error.into(),
        error => CliError::input(format!("{}: {}", path.display(), with_causes(&error))),
    });
    both(stored, failed.reduce(CliError::and).map_or(Ok(()), Err))
}

fn summary(found: &Imported, new: &History) -> String {
    let specs = count(new.tests().len(), "spec");
    let mut text = format!("imported durations of {specs} from {}", count(found.files, "file"));
    let unknown = unknown(new);
    if unknown > 0 {
        text += &format!(
            "; {unknown} not in any built-in list of conformance tests (used only for other suites)"
        );
    }
    text
}

/// How many specs are not in the list of any release. The order of tags does not matter.
fn unknown(history: &History) -> usize {
    let lists: Vec<Catalog> =
        Catalog::built_in_minors().into_iter().filter_map(Catalog::built_in).collect();
    let known: BTreeSet<String> =
        lists.iter().flat_map(Catalog::tests).map(|test| fold(&test.text)).collect();
    history.rows().filter(|row| !known.contains(&fold(row.spec))).count()
}
