//! `multibeam conformance`

use std::io::Write as _;

use multibeam_certification::lists::{any_file, named};
use multibeam_certification::releases::latest;
use multibeam_conformance::catalog::{Catalog, Origin, Outdated, diff, stats};
use multibeam_conformance::{qualifying_with, report};
use multibeam_history::{Durations, Labels};
use multibeam_runner::clock::today;
use multibeam_runner::history::recall;
use multibeam_runner::suites::required::known;

use crate::args::{
    ColorChoice, ConformanceArgs, ConformanceCommand, ListsArgs, ReleasesArgs, StatsArgs,
};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::terminal::{clean, count, note, print, warn};
use crate::view::verdict::paint;

/// Shows lists of conformance tests.
pub(super) fn run(args: &ConformanceArgs, color: ColorChoice) -> Result<Exit, CliError> {
    match &args.command {
        ConformanceCommand::Releases(args) => releases(args),
        ConformanceCommand::List(args) => list(args),
        ConformanceCommand::Diff(args) => difference(args, color),
        ConformanceCommand::Stats(args) => numbers(args, color),
    }
}

fn releases(args: &ReleasesArgs) -> Result<Exit, CliError> {
    let latest = latest(args.latest, args.online, &notices());
    let lists = known();
    let qualifying = qualifying_with(latest.unwrap_or(lists.newest()));
    let outdated = lists.outdated(today(), latest).filter(|_| latest.is_none());
    if !args.json {
        warn_of(outdated.as_ref());
        if latest.is_none() && outdated.is_none() {
            let source = clean(&lists.source_of_newest());
            note(format_args!("{source} (hint: --online asks Kubernetes)"));
        }
    }
    print(|out| {
        if args.json {
            report::releases_json(out, &qualifying, outdated.as_ref())
        } else {
            qualifying.iter().try_for_each(|release| writeln!(out, "{release}"))
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// If one of the lists is built in: whether the known lists are outdated.
fn lacking<'a>(lists: impl IntoIterator<Item = &'a Catalog>) -> Option<Outdated> {
    let mut origins = lists.into_iter().map(|list| &list.origin);
    let built_in = origins.any(|origin| matches!(origin, Origin::BuiltIn(_)));
    built_in.then(|| known().outdated(today(), None)).flatten()
}

/// Prints the warning for people. Scripts find it in the JSON.
fn warn_of(outdated: Option<&Outdated>) {
    if let Some(outdated) = outdated {
        warn(outdated);
    }
}

fn list(args: &ListsArgs) -> Result<Exit, CliError> {
    let catalog = one(args)?;
    let outdated = lacking([&catalog]);
    if !args.json {
        warn_of(outdated.as_ref());
        let dropped = catalog.tests().filter_map(|test| catalog.dropped_by(test));
        if let Some(by) = dropped.min() {
            note(format_args!(
                "some of these tests are not required from {by} on (hint: `multibeam conformance list {by}` leaves them out)"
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

fn difference(args: &ListsArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let lists: [Catalog; 2] = lists(args)?.try_into().map_err(|lists: Vec<Catalog>| {
        wrong_number(2, lists.len(), "multibeam conformance diff v1.35 v1.36")
    })?;
    let outdated = lacking(&lists);
    let [old, new] = lists;
    let diff = diff::diff(&old, &new);
    print(|out| {
        if args.json {
            report::diff_json(out, &old.origin, &new.origin, outdated.as_ref(), &diff)
        } else {
            report::diff_text(out, paint(color), &old.origin, &new.origin, &diff)?;
            report::outdated_text(out, paint(color), outdated.as_ref())
        }
    })?;
    Ok(Exit::SUCCESS)
}

fn numbers(args: &StatsArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let StatsArgs { lists: args, location } = args;
    let catalog = one(args)?;
    let history = recall(&location.into(), location.results(), &notices())?;
    // Durations on any target: the list does not belong to one.
    let durations = Durations::of(&history, &Labels::new());
    let stats = stats::stats(&catalog, |text| durations.expect(text));
    let outdated = lacking([&catalog]);
    print(|out| {
        if args.json {
            report::stats_json(out, &catalog.origin, outdated.as_ref(), &stats)
        } else {
            report::stats_text(out, paint(color), &catalog.origin, &stats)?;
            report::outdated_text(out, paint(color), outdated.as_ref())
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// The only list that the user names, or else the newest known one.
fn one(args: &ListsArgs) -> Result<Catalog, CliError> {
    let mut all = lists(args)?;
    match all.len() {
        0 => {
            let lists = known();
            let newest = lists.get(lists.newest_with_list());
            newest.ok_or_else(|| wrong_number(1, 0, "multibeam conformance list v1.36"))
        }
        1 => Ok(all.remove(0)),
        given => Err(wrong_number(1, given, "multibeam conformance list v1.36")),
    }
}

fn lists(args: &ListsArgs) -> Result<Vec<Catalog>, CliError> {
    let lists = args.lists.iter().map(|name| named(name, &notices()));
    let from = args.from.iter().map(|path| any_file(path));
    lists.chain(from).collect::<Result<_, _>>().or_fail(Exit::INPUT)
}

fn wrong_number(expected: usize, given: usize, example: &str) -> CliError {
    let lists = count(expected, "list");
    CliError::input(format!("expected {lists}, got {given}"))
        .hint(format!("for example `{example}`"))
}
