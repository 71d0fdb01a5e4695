//! Discovering the suites of a run before it starts. Problems show at once, and the workers in this program use
//! the result.

use std::time::{Duration, Instant};

use futures::stream::{self, StreamExt as _};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::run::{RunSpec, SuiteSpec};
use multibeam_runfile::Code;
use multibeam_text::{clean, count, plural};
use multibeam_worker::agent::{UnusableSuite, has_no_specs, try_discover_suite};
use multibeam_worker::discover::Discovery;
use multibeam_worker::suite::process::GuardProgram;

use super::cache;
use crate::setup::run_file::origin::Origin;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::notice::Notices;
use crate::support::shown_path::shown_path;

/// The seed for `list` and `plan` if the user gives none. A run gets a random one.
pub const SEED: i64 = 1;

/// How many targets are named in a message.
const NAMED: usize = 5;

/// A suite, and the indices of the targets that use it.
pub type Shared<'a> = (&'a SuiteSpec, Vec<usize>);

/// Each different suite once, with its targets.
pub fn distinct<'a>(run: &'a RunSpec, targets: &[usize]) -> Vec<Shared<'a>> {
    let mut out: Vec<Shared<'_>> = Vec::new();
    for index in targets {
        let suite = &run.targets[*index].suite;
        match out.iter_mut().find(|(known, _)| *known == suite) {
            Some((_, users)) => users.push(*index),
            None => out.push((suite, vec![*index])),
        }
    }
    out
}

/// Discovers every suite, several at once, and gives the results in the same order.
///
/// # Errors
/// When suites cannot be used. The error names all of them.
pub async fn discover_all(
    run: &RunSpec,
    suites: &[Shared<'_>],
    seed: i64,
    origin: Origin<'_>,
    notices: &Notices,
) -> Result<Vec<Discovery>, Error> {
    let guard = GuardProgram::this_program().or_fail(ErrorKind::Environment)?;
    let cache = cache::directory(notices);
    let discover = |suite| {
        let (guard, cache) = (&guard, &cache);
        async move {
            let name = name_of(suite);
            let begun = Instant::now();
            notices.step(format_args!("reading the specs of {name}"));
            let result = try_discover_suite(guard, suite, None, cache, seed, run.certified).await;
            if let Ok(discovery) = &result {
                notices.step(looked_into(&name, discovery, begun.elapsed()));
            }
            result
        }
    };
    // A suite keeps one core busy while it lists its specs.
    let at_once = std::thread::available_parallelism().map_or(1, usize::from);
    let each = Vec::from_iter(suites.iter().map(|(suite, _)| discover(suite)));
    let work = stream::iter(each).buffered(at_once).collect();
    let what = match suites {
        [(suite, _)] => format!("reading the specs of {}", name_of(suite)),
        many => format!("reading the specs of {} suites", many.len()),
    };
    let results: Vec<Result<Discovery, UnusableSuite>> = notices.while_waiting(&what, work).await;
    let (mut found, mut wrong) = (Vec::new(), Vec::new());
    let file = if let Origin::RunFile(file) = origin { Some(file) } else { None };
    let filter_flags = file.map_or(&[][..], |file| &file.filter_flags);
    for (result, (_, targets)) in results.into_iter().zip(suites) {
        match result {
            Ok(discovery) => found.push(discovery),
            Err(error) if error.selects_nothing && !filter_flags.is_empty() => {
                wrong.push((None, format!("{}: {}", filter_flags.join(" "), error.message)));
            }
            Err(UnusableSuite { message: error, .. }) => {
                let names: Vec<&str> =
                    targets.iter().map(|index| run.targets[*index].name.as_str()).collect();
                let place = names.first().and_then(|first| origin.binary(first));
                let hint = match run.pods {
                    Some(_) => {
                        "; this command does not use pods, so it needs suite.release or suite.binary"
                    }
                    None => "",
                };
                wrong.push((place, format!("{}: {error}{hint}", naming(&names))));
            }
        }
    }
    origin.refuse(Code::BadSuite, wrong)?;
    if let Some(file) = file.filter(|_| run.certified) {
        file.warn_of_whole_suite(&beyond_conformance(run, suites, &found), notices);
    }
    Ok(found)
}

/// Says how many specs of the suites without a filter are not conformance tests, for the end of a message.
fn beyond_conformance(run: &RunSpec, suites: &[Shared<'_>], found: &[Discovery]) -> String {
    let unfiltered = suites.iter().zip(found).filter(|((suite, _), _)| {
        suite.focus.is_empty()
            && suite.label_filter.as_ref().is_none_or(|text| text.trim().is_empty())
    });
    let counts = unfiltered.map(|((_, targets), Discovery { catalog, .. })| {
        let selected = catalog.specs.iter().filter(|spec| spec.is_selected());
        let others = selected.filter(|spec| !spec.match_text().contains("[Conformance]")).count();
        let names = Vec::from_iter(targets.iter().map(|index| run.targets[*index].name.as_str()));
        let all = count(catalog.selected_specs(), "spec");
        let are_not = plural(others, "is not a conformance test", "are not conformance tests");
        format!("; {others} of the {all} of {} {are_not}", naming(&names))
    });
    counts.collect()
}

/// Discovers the suites of all targets. Each comes with the indices of its targets.
///
/// # Errors
/// As [`discover_all`].
pub async fn catalogs(
    run: &RunSpec,
    seed: i64,
    origin: Origin<'_>,
    notices: &Notices,
) -> Result<Vec<(Vec<usize>, Catalog)>, Error> {
    let all: Vec<usize> = (0..run.targets.len()).collect();
    let suites = distinct(run, &all);
    let found = discover_all(run, &suites, seed, origin, notices).await?;
    let targets = suites.into_iter().map(|(_, targets)| targets);
    Ok(targets.zip(found.into_iter().map(|found| found.catalog)).collect())
}

/// Whether a suite cannot be run only because it has no specs, or none that its filters select.
pub async fn has_nothing_to_run(suite: &SuiteSpec, notices: &Notices) -> bool {
    let Ok(guard) = GuardProgram::this_program() else { return false };
    has_no_specs(&guard, suite, &cache::directory(notices)).await
}

/// A suite in a message.
fn name_of(suite: &SuiteSpec) -> String {
    clean(&shown_path(&suite.binary))
}

/// Targets in a message.
fn naming(targets: &[&str]) -> String {
    match targets {
        [one] => format!("target {one}"),
        few if few.len() <= NAMED => format!("targets {}", few.join(", ")),
        many => format!("targets {} and {} more", many[..NAMED].join(", "), many.len() - NAMED),
    }
}

/// A line about a finished discovery.
fn looked_into(suite: &str, found: &Discovery, took: Duration) -> String {
    let (selected, total) = (found.catalog.selected_specs(), found.catalog.specs.len());
    let how = if found.cached {
        "from the cache".to_owned()
    } else {
        format!("in {}", multibeam_pages::exact(took))
    };
    format!("read the specs of {suite} {how}: {selected} of {} selected", count(total, "spec"))
}

#[cfg(test)]
mod tests {
    use super::naming;

    #[test]
    fn many_targets_are_counted() {
        assert_eq!(naming(&["a"]), "target a");
        assert_eq!(naming(&["a", "b"]), "targets a, b");
        let many = ["a", "b", "c", "d", "e", "f", "g"];
        assert_eq!(naming(&many), "targets a, b, c, d, e and 2 more");
    }
}
