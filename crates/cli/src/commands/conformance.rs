//! `multibeam conformance`: lists, compares, and counts the conformance tests of Kubernetes releases. A `Catalog` is
//! the list of tests that one release requires.

use std::io::Write as _;

use multibeam_conformance::catalog::{Catalog, CatalogOrigin, OutdatedLists, diff, stats};
use multibeam_conformance::{certifiable_releases, report};
use multibeam_durations::{DurationEstimator, Labels};
use multibeam_runs::certification::required_test_lists;
use multibeam_runs::history::load_history_blocking;
use multibeam_submission::lists::{load_list_by_name, load_list_from_file};
use multibeam_submission::releases::resolve_latest_release;
use multibeam_support::clock::today;
use multibeam_text::with_hint;

use crate::args::{
    ColorChoice, ConformanceArgs, ConformanceCommand, ListsArgs, ReleasesArgs, StatsArgs,
};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::terminal::{count, print, print_note, sanitize_line, warn};
use crate::view::verdict::report_colors;

/// Runs the subcommand.
pub(super) fn run(args: &ConformanceArgs, color: ColorChoice) -> Result<Exit, CliError> {
    match &args.command {
        ConformanceCommand::Releases(args) => print_releases(args),
        ConformanceCommand::List(args) => print_list(args),
        ConformanceCommand::Diff(args) => print_diff(args, color),
        ConformanceCommand::Stats(args) => print_stats(args, color),
    }
}

fn print_releases(args: &ReleasesArgs) -> Result<Exit, CliError> {
    let latest = resolve_latest_release(args.latest, args.online, &stderr_notices());
    let lists = required_test_lists();
    let certifiable_releases = certifiable_releases(latest.unwrap_or(lists.newest_release()));
    let outdated = if latest.is_none() { lists.outdated(today(), None) } else { None };
    if !args.json {
        warn_if_outdated(outdated.as_ref());
        if latest.is_none() && outdated.is_none() {
            let source = sanitize_line(&lists.source_of_newest());
            print_note(with_hint(source, "--online asks Kubernetes"));
        }
    }
    print(|out| {
        if args.json {
            report::releases_json(out, &certifiable_releases, outdated.as_ref())
        } else {
            certifiable_releases.iter().try_for_each(|release| writeln!(out, "{release}"))
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// Checks whether Multibeam's lists of required tests are outdated. Returns `None` if none of `catalogs` is built into
/// this binary, since the warning would be irrelevant.
fn check_outdated<'a>(catalogs: impl IntoIterator<Item = &'a Catalog>) -> Option<OutdatedLists> {
    let mut origins = catalogs.into_iter().map(|catalog| &catalog.origin);
    let has_built_in_list = origins.any(|origin| matches!(origin, CatalogOrigin::BuiltIn(_)));
    has_built_in_list.then(|| required_test_lists().outdated(today(), None)).flatten()
}

/// Warns that the lists of required tests are outdated, if they are. Only for text mode: JSON output has a field for
/// this warning.
fn warn_if_outdated(outdated: Option<&OutdatedLists>) {
    if let Some(outdated) = outdated {
        warn(outdated);
    }
}

fn print_list(args: &ListsArgs) -> Result<Exit, CliError> {
    let catalog = load_single_list(args)?;
    let outdated = check_outdated([&catalog]);
    if !args.json {
        warn_if_outdated(outdated.as_ref());
        let releases_that_drop_tests = catalog.tests().filter_map(|test| catalog.dropped_by(test));
        if let Some(release) = releases_that_drop_tests.min() {
            print_note(with_hint(
                format!("some of these tests are not required from {release} on"),
                format!("`multibeam conformance list {release}` leaves them out"),
            ));
        }
    }
    print(|out| {
        if args.json {
            report::list_json(out, &catalog, outdated.as_ref())
        } else {
            report::list_text(out, &catalog)
        }
    })?;
    Ok(Exit::SUCCESS)
}

fn print_diff(args: &ListsArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let lists: [Catalog; 2] = load_lists(args)?.try_into().map_err(|lists: Vec<Catalog>| {
        list_count_error(2, lists.len(), "multibeam conformance diff v1.35 v1.36")
    })?;
    let outdated = check_outdated(&lists);
    let [old, new] = lists;
    let diff = diff::diff(&old, &new);
    print(|out| {
        if args.json {
            report::diff_json(out, &old.origin, &new.origin, outdated.as_ref(), &diff)
        } else {
            report::diff_text(out, report_colors(color), &old.origin, &new.origin, &diff)?;
            report::write_outdated_warning(out, report_colors(color), outdated.as_ref())
        }
    })?;
    Ok(Exit::SUCCESS)
}

fn print_stats(args: &StatsArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let StatsArgs { lists: args, location } = args;
    let catalog = load_single_list(args)?;
    let history =
        load_history_blocking(&location.into(), location.results_dir(), &stderr_notices())?;
    // Empty labels select the durations of all targets, since the list is not tied to a target.
    let durations = DurationEstimator::of(&history, &Labels::new());
    let stats = stats::stats(&catalog, |text| durations.expected_duration(text));
    let outdated = check_outdated([&catalog]);
    print(|out| {
        if args.json {
            report::stats_json(out, &catalog.origin, outdated.as_ref(), &stats)
        } else {
            report::stats_text(out, report_colors(color), &catalog.origin, &stats)?;
            report::write_outdated_warning(out, report_colors(color), outdated.as_ref())
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// Loads the single test list that the arguments name. Defaults to the list of the newest known release.
fn load_single_list(args: &ListsArgs) -> Result<Catalog, CliError> {
    let mut catalogs = load_lists(args)?;
    match catalogs.len() {
        0 => {
            let lists = required_test_lists();
            let newest = lists.get(lists.newest_with_list());
            newest.ok_or_else(|| list_count_error(1, 0, "multibeam conformance list v1.36"))
        }
        1 => Ok(catalogs.remove(0)),
        given => Err(list_count_error(1, given, "multibeam conformance list v1.36")),
    }
}

fn load_lists(args: &ListsArgs) -> Result<Vec<Catalog>, CliError> {
    let lists = args.lists.iter().map(|name| load_list_by_name(name, &stderr_notices()));
    let list_from_file = args.from.iter().map(|path| load_list_from_file(path));
    lists.chain(list_from_file).collect::<Result<_, _>>().or_exit_status(Exit::INPUT)
}

fn list_count_error(expected: usize, given: usize, example: &str) -> CliError {
    let lists = count(expected, "list");
    CliError::input(format!("expected {lists}, got {given}"))
        .hint(format!("for example `{example}`"))
}
