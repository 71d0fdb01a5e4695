//! Helpers for the test history grid, shared by `multibeam grid` and the web UI: reading notes (the user's list of
//! known failures), and validating filters.

use std::path::Path;

use multibeam_grid::{Grid, GridQuery, KnownFailureNotes, Results};
use multibeam_support::clock::now;
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::notice::Notices;
use multibeam_text::{decode, with_hint};

const MAX_NOTES_BYTES: u64 = 1 << 20;

/// Reads notes about known failures, if there is a file.
///
/// # Errors
/// When the file is unreadable or invalid.
pub fn read_known_failures(path: Option<&Path>) -> Result<KnownFailureNotes, Error> {
    path.map_or_else(|| Ok(KnownFailureNotes::default()), |path| Ok(read_notes(path)?.1))
}

/// Validates a notes file, and returns its text.
pub fn read_known_failures_text(path: &Path) -> Result<String, Error> {
    Ok(read_notes(path)?.0)
}

fn read_notes(path: &Path) -> Result<(String, KnownFailureNotes), Error> {
    let bytes = multibeam_reader::read_file_with_limit(path, MAX_NOTES_BYTES)?;
    let Some(text) = decode(&bytes) else {
        let message = format!("{} is not text in UTF-8 or UTF-16", path.display());
        return Err(Error::input(message).hint("save it as UTF-8"));
    };
    KnownFailureNotes::read(&text, now().0).map(|notes| (text.into_owned(), notes)).map_err(
        |error| {
            Error::from_hinted(ErrorKind::Input, error)
                .with_context(format!("in {}", path.display()))
        },
    )
}

/// Warns about each note that matches no test.
pub fn warn_about_unused_notes(
    path: &Path,
    notes: &KnownFailureNotes,
    results: &Results,
    notices: &Notices,
) {
    for line in notes.unmatched_lines(results) {
        notices.warn(with_hint(
            format!("{}: line {line} matches no test", path.display()),
            "write labels that a target has, then a part of the name as the grid shows it, without quotes or a comment",
        ));
    }
}

/// Keeps only the runs with this name.
///
/// # Errors
/// When there is none.
pub fn select_runs_named(results: &mut Results, name: &str) -> Result<(), Error> {
    let names: Vec<_> = results.run_names().into_iter().collect();
    if !names.contains(&name) {
        let hint = if names.is_empty() {
            "only runs of Multibeam have names".to_owned()
        } else {
            format!("the names are {}", multibeam_text::sanitize_line(&names.join(", ")))
        };
        return Err(Error::input(format!("expected the name of a run, got {name:?}")).hint(hint));
    }
    results.retain_runs_named(name);
    Ok(())
}

/// Checks that the filter selects something, because the CI check `grid --gate` would always pass on an empty grid.
///
/// # Errors
/// When the grid has no target, or no test that matches the filter's text.
pub fn ensure_filter_matches(
    grid: &Grid<'_>,
    results: &Results,
    filter: &GridQuery,
) -> Result<(), Error> {
    if grid.series.is_empty() {
        return Err(no_target_error(results, filter));
    }
    match &filter.text {
        Some(text) if grid.series.iter().all(|series| series.tests.is_empty()) => {
            let message = format!("expected a part of the name of a test, got {text:?}");
            Err(Error::input(message).hint("`multibeam grid --json` lists all tests"))
        }
        _ => Ok(()),
    }
}

/// The error when the filters select no target.
fn no_target_error(results: &Results, filter: &GridQuery) -> Error {
    if results.is_empty() {
        return Error::input("there is no run yet")
            .hint("runs of --rerun-failed and --repeat do not count");
    }
    let sorted_list = |mut names: Vec<String>| {
        names.sort_unstable();
        names.dedup();
        names.join(", ")
    };
    let format_label = |(key, value): (&String, &String)| format!("{key}={value}");
    let targets = sorted_list(results.columns().map(|column| column.target.clone()).collect());
    let labels = sorted_list(
        results.columns().flat_map(|column| column.labels.iter().map(format_label)).collect(),
    );
    let labels = if labels.is_empty() { "there are no labels".to_owned() } else { labels };
    let hint = if filter.labels.is_empty() && filter.by.is_none() {
        format!("the targets are {targets}")
    } else {
        format!("the targets are {targets}, their labels: {labels}")
    };
    Error::input("expected the name or labels of an existing target").hint(hint)
}
