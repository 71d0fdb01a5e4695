//! What the command and the web page need to show a history.

use std::path::Path;

use multibeam_grid::show::html::encoded;
use multibeam_grid::{Grid, Notes, Results, Wanted};

use crate::error::{CliError, Exit};
use crate::files::read_text;
use crate::terminal::now;

/// Reads notes about known failures, if there is a file.
///
/// # Errors
/// When it cannot be read, or has a mistake.
pub(crate) fn notes(path: Option<&Path>) -> Result<Notes, CliError> {
    let Some(path) = path else { return Ok(Notes::default()) };
    Notes::read(&read_text(path)?, now().0)
        .map_err(|error| CliError::of(Exit::INPUT, &error).within(format!("in {}", path.display())))
}

/// Makes sure that a grid has what is wanted. A gate that looks at nothing would always pass.
///
/// # Errors
/// When it has no target, or no test with the wanted text.
pub(crate) fn check(grid: &Grid<'_>, results: &Results, wanted: &Wanted) -> Result<(), CliError> {
    match &wanted.text {
        _ if grid.series.is_empty() => Err(nothing(results, wanted)),
        Some(text) if grid.series.iter().all(|series| series.tests.is_empty()) => {
            let what = format!("expected a part of the name of a test, got {text:?}");
            Err(CliError::input(what).hint("`multibeam grid --json` lists all tests"))
        }
        _ => Ok(()),
    }
}

/// The error when no target is wanted.
fn nothing(results: &Results, wanted: &Wanted) -> CliError {
    if results.is_empty() {
        return CliError::input("there is no run yet").hint("runs of --rerun-failed do not count");
    }
    let list = |mut names: Vec<String>| {
        names.sort_unstable();
        names.dedup();
        names.join(", ")
    };
    let label = |(key, value): (&String, &String)| format!("{key}={value}");
    let targets = list(results.columns().map(|it| it.target.clone()).collect());
    let labels = list(results.columns().flat_map(|it| it.labels.iter().map(label)).collect());
    let labels = if labels.is_empty() { "there are no labels".to_owned() } else { labels };
    let hint = match wanted.labels.is_empty() && wanted.by.is_none() {
        true => format!("the targets are {targets}"),
        false => format!("the targets are {targets}, their labels: {labels}"),
    };
    CliError::input("expected the name or the labels of a target that there is").hint(hint)
}

/// The address of a run's page at which only the failure of this test is shown.
pub(crate) fn link(page: &str, test: Option<&str>) -> String {
    let Some(test) = test else { return page.to_owned() };
    // The page is searched as it is shown.
    let test = multibeam_pages::visible(test);
    // A word after a minus sign would hide the test.
    let words: Vec<&str> = test.split_whitespace().filter(|it| !it.starts_with('-')).collect();
    format!("{page}?find={}#failures", encoded(&words.join(" ")))
}
