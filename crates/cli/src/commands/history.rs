//! `multibeam history`: manages the recorded durations of specs.

use std::collections::BTreeSet;

use multibeam_conformance::catalog::Catalog;
use multibeam_durations::{History, Labels, file};
use multibeam_model::spec_text::lowercase_without_tags;
use multibeam_runs::history::{DurationImport, HistoryStore, ImportError, import_spec_durations};
use multibeam_runs::read::send_reader_warnings;
use multibeam_support::files::write_file;
use multibeam_text::format_error_chain;

use crate::args::{
    ColorChoice, HistoryArgs, HistoryCommand, HistoryExportArgs, HistoryImportArgs,
    HistoryListArgs, RunLocation,
};
use crate::error::{CliError, Exit, OrExitStatus as _, combine_results};
use crate::notices::stderr_notices;
use crate::terminal::{count, print, print_message, print_verbatim, stdout_style, warn};
use crate::view::history::{DurationFilter, json, text};

/// Lists, exports, or imports durations.
pub(super) async fn run(args: HistoryArgs, color: ColorChoice) -> Result<Exit, CliError> {
    match args.command {
        HistoryCommand::List(args) => list(args, color).await,
        HistoryCommand::Export(args) => export(args).await,
        HistoryCommand::Import(args) => import_durations(args).await,
    }
}

/// Opens the duration store of the results directory or of a coordinator.
async fn open_store(location: &RunLocation) -> Result<HistoryStore, CliError> {
    Ok(HistoryStore::open(&location.into(), location.results_dir(), &stderr_notices()).await?)
}

async fn list(args: HistoryListArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let history = open_store(&args.location).await?.load(&stderr_notices()).await?;
    let filter = DurationFilter { spec: args.spec, labels: args.label.into_iter().collect() };
    print(|out| {
        if args.json {
            json::write(out, &history, &filter)
        } else {
            text::write(out, &history, &filter, stdout_style(color))
        }
    })?;
    Ok(Exit::SUCCESS)
}

async fn export(args: HistoryExportArgs) -> Result<Exit, CliError> {
    let history = open_store(&args.location).await?.load(&stderr_notices()).await?;
    match &args.output {
        Some(path) => {
            let mut csv = Vec::new();
            file::write(&mut csv, &history).or_exit_status(Exit::ENVIRONMENT)?;
            write_file(path, &csv)?;
        }
        None => print_verbatim(|out| file::write(out, &history))?,
    }
    Ok(Exit::SUCCESS)
}

/// Imports durations. Lines and files that cannot be used are skipped. The first problems of each file are printed,
/// followed by a count of the rest.
async fn import_durations(args: HistoryImportArgs) -> Result<Exit, CliError> {
    let labels: Labels = args.label.into_iter().collect();
    let imported = import_spec_durations(&args.paths, &labels);
    for (path, problems) in &imported.problems {
        for problem in &problems.told {
            warn(format_args!("{}: {problem}", path.display()));
        }
        if problems.unlisted_count() > 0 {
            warn(format_args!(
                "{}: and {} more like these",
                path.display(),
                problems.unlisted_count()
            ));
        }
    }
    send_reader_warnings(&imported.warnings, &stderr_notices());
    let history = imported.history();
    let omitted_count = imported.dropped_spec_count(&history);
    if omitted_count > 0 {
        warn(format_args!(
            "the durations of {} were not imported: the limits are 25000 per file, 50000 specs in total, and \
             names of up to 4096 bytes",
            count(omitted_count, "spec")
        ));
    }
    let store_result = async {
        if !history.is_empty() {
            open_store(&args.location).await?.add_durations(&history).await?;
        }
        print_message(import_summary(&imported, &history));
        Ok(Exit::SUCCESS)
    };
    let store_result = store_result.await;
    let errors = imported.failed.into_iter().map(|(path, error)| match error {
        ImportError::Results(error) => error.into(),
        error => CliError::input(format!("{}: {}", path.display(), format_error_chain(&error))),
    });
    combine_results(store_result, errors.reduce(CliError::followed_by).map_or(Ok(()), Err))
}

fn import_summary(imported: &DurationImport, history: &History) -> String {
    let specs = count(history.tests().len(), "spec");
    let mut text = format!("imported durations of {specs} from {}", count(imported.files, "file"));
    let unknown = count_unknown_specs(history);
    if unknown > 0 {
        text += &format!(
            "; {unknown} not in any built-in list of conformance tests (used only for other suites)"
        );
    }
    text
}

/// Counts the specs that are in none of the built-in lists of conformance tests. Names are compared without their
/// `[tags]`, ignoring case.
fn count_unknown_specs(history: &History) -> usize {
    let lists: Vec<Catalog> =
        Catalog::built_in_minors().into_iter().filter_map(Catalog::built_in).collect();
    let conformance_names: BTreeSet<String> = lists
        .iter()
        .flat_map(Catalog::tests)
        .map(|test| lowercase_without_tags(&test.text))
        .collect();
    history
        .rows()
        .filter(|row| !conformance_names.contains(&lowercase_without_tags(row.spec)))
        .count()
}
