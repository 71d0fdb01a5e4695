//! Discovery: lists the specs of a run's suites before it starts. This reveals problems early, and the workers in this
//! process reuse the result.

use std::time::{Duration, Instant};

use futures::stream::{self, StreamExt as _};
use multibeam_files::shown_path;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::run::{RunSpec, SuiteSpec};
use multibeam_runfile::{Code, SourcePosition};
use multibeam_support::cache;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;
use multibeam_text::{HintedText, count, sanitize_line};
use multibeam_worker::agent::{UnusableSuite, discover_suite, has_no_specs};
use multibeam_worker::discover::Discovery;
use multibeam_worker::suite::process::GuardProgram;

use crate::setup::run_file::origin::RunOrigin;

/// The default seed of `multibeam list` and `multibeam plan`. Runs default to a random seed instead.
pub const FIXED_SEED: i64 = 1;

/// The maximum number of targets that a message lists by name.
const MAX_NAMED_TARGETS: usize = 5;

/// A suite, and the indices of the targets that use it.
pub type SuiteWithTargets<'a> = (&'a SuiteSpec, Vec<usize>);

/// Groups targets by their suite.
pub fn group_targets_by_suite<'a>(
    run: &'a RunSpec,
    targets: &[usize],
) -> Vec<SuiteWithTargets<'a>> {
    let mut groups: Vec<SuiteWithTargets<'_>> = Vec::new();
    for index in targets {
        let suite = &run.targets[*index].suite;
        match groups.iter_mut().find(|(existing, _)| *existing == suite) {
            Some((_, target_indexes)) => target_indexes.push(*index),
            None => groups.push((suite, vec![*index])),
        }
    }
    groups
}

/// Discovers the suites concurrently, and returns the results in the same order.
///
/// # Errors
/// When suites cannot be used. The error names all of them.
pub async fn discover_all(
    run: &RunSpec,
    suites: &[SuiteWithTargets<'_>],
    seed: i64,
    origin: RunOrigin<'_>,
    notices: &Notices,
) -> Result<Vec<Discovery>, Error> {
    let guard = GuardProgram::current_exe().or_fail(ErrorKind::Environment)?;
    let cache = cache::directory(notices);
    let discover = |suite| {
        let guard = &guard;
        let cache = &cache;
        async move {
            let name = display_name(suite);
            let started = Instant::now();
            notices.step(format_args!("reading the specs of {name}"));
            let result = discover_suite(guard, suite, None, cache, seed, run.certified).await;
            if let Ok(discovery) = &result {
                notices.step(discovery_message(&name, discovery, started.elapsed()));
            }
            result
        }
    };
    // A suite keeps one core busy while it lists its specs.
    let concurrency = std::thread::available_parallelism().map_or(1, usize::from);
    let tasks: Vec<_> = suites.iter().map(|(suite, _)| discover(suite)).collect();
    let work = stream::iter(tasks).buffered(concurrency).collect();
    let activity = match suites {
        [(suite, _)] => format!("reading the specs of {}", display_name(suite)),
        many => format!("reading the specs of {} suites", many.len()),
    };
    let results: Vec<Result<Discovery, UnusableSuite>> =
        notices.with_progress(&activity, work).await;
    let mut discoveries = Vec::new();
    let mut errors = Vec::new();
    let file = if let RunOrigin::RunFile(file) = origin { Some(file) } else { None };
    let filter_flags = file.map_or(&[][..], |file| &file.filter_flags);
    for (result, (_, targets)) in results.into_iter().zip(suites) {
        match result {
            Ok(discovery) => discoveries.push(discovery),
            Err(error) if error.selects_nothing && !filter_flags.is_empty() => {
                errors.push((None, error.message.after(format!("{}: ", filter_flags.join(" ")))));
            }
            Err(UnusableSuite { mut message, .. }) => {
                if run.pods.is_some() {
                    message.text += "; this command does not use pods, so it needs suite.release or suite.binary";
                }
                errors.push(finding_about(run, targets, origin, message));
            }
        }
    }
    origin.fail_if_any(Code::BadSuite, errors)?;
    Ok(discoveries)
}

/// Lists the specs that a run is going to run. Returns each suite's target indexes and catalog (spec list).
///
/// # Errors
/// As [`discover_all`], and when a target selects disruptive specs that the user has not asked for.
pub async fn discover_catalogs(
    run: &RunSpec,
    seed: i64,
    origin: RunOrigin<'_>,
    notices: &Notices,
) -> Result<Vec<(Vec<usize>, Catalog)>, Error> {
    let all_targets: Vec<usize> = (0..run.targets.len()).collect();
    let suites = group_targets_by_suite(run, &all_targets);
    let discovered = discover_all(run, &suites, seed, origin, notices).await?;
    let refusals = suites.iter().zip(&discovered).filter_map(|((suite, targets), discovery)| {
        let reason = discovery.catalog.check_disruptive_specs(run.disruptive_specs, suite).err()?;
        Some(finding_about(run, targets, origin, reason))
    });
    origin.fail_if_any(Code::WholeSuite, refusals)?;
    let targets = suites.into_iter().map(|(_, targets)| targets);
    Ok(targets.zip(discovered.into_iter().map(|discovered| discovered.catalog)).collect())
}

/// Warns about the skips and the names that have no effect. `suites` has each suite's target indexes and catalog.
pub fn warn_of_filters(
    run: &RunSpec,
    suites: &[(Vec<usize>, Catalog)],
    origin: RunOrigin<'_>,
    notices: &Notices,
) {
    if run.has_user_filters() {
        warn_of_all_filters(run, suites, origin, notices);
    }
}

/// Like [`warn_of_filters`], whoever wrote the filters.
pub(crate) fn warn_of_all_filters(
    run: &RunSpec,
    suites: &[(Vec<usize>, Catalog)],
    origin: RunOrigin<'_>,
    notices: &Notices,
) {
    let mut warnings = Vec::new();
    for (targets, catalog) in suites {
        for warning in catalog.filter_warnings(&run.targets[targets[0]].suite) {
            warnings.push((None, finding_about(run, targets, origin, warning).1));
        }
    }
    origin.warn(Code::Unused, warnings, notices);
}

/// Whether a suite works but has no spec to run: it has no specs at all, or its filters select none.
pub async fn has_nothing_to_run(suite: &SuiteSpec, notices: &Notices) -> bool {
    let Ok(guard) = GuardProgram::current_exe() else { return false };
    has_no_specs(&guard, suite, &cache::directory(notices)).await
}

/// A message about the suite of some targets, with its position in the run file.
pub(super) fn finding_about<'a>(
    run: &RunSpec,
    targets: &[usize],
    origin: RunOrigin<'a>,
    message: HintedText,
) -> (Option<&'a SourcePosition>, HintedText) {
    let names: Vec<_> = targets.iter().map(|index| run.targets[*index].name.as_str()).collect();
    let position = names.first().and_then(|first| origin.suite_position(first));
    (position, message.after(format!("{}: ", describe_targets(&names))))
}

fn display_name(suite: &SuiteSpec) -> String {
    sanitize_line(&shown_path(&suite.binary))
}

fn describe_targets(targets: &[&str]) -> String {
    match targets {
        [name] => format!("target {name}"),
        few if few.len() <= MAX_NAMED_TARGETS => format!("targets {}", few.join(", ")),
        many => format!(
            "targets {} and {} more",
            many[..MAX_NAMED_TARGETS].join(", "),
            many.len() - MAX_NAMED_TARGETS
        ),
    }
}

/// A line about a finished discovery.
fn discovery_message(suite: &str, discovery: &Discovery, elapsed: Duration) -> String {
    let selected = discovery.catalog.selected_spec_count();
    let total = discovery.catalog.specs.len();
    let timing = if discovery.cached {
        "from the cache".to_owned()
    } else {
        format!("in {}", multibeam_html::precise_duration(elapsed))
    };
    format!("read the specs of {suite} {timing}: {selected} of {} selected", count(total, "spec"))
}

#[cfg(test)]
mod tests {
    use super::describe_targets;

    #[test]
    fn many_targets_are_counted() {
        assert_eq!(describe_targets(&["a"]), "target a");
        assert_eq!(describe_targets(&["a", "b"]), "targets a, b");
        let many = ["a", "b", "c", "d", "e", "f", "g"];
        assert_eq!(describe_targets(&many), "targets a, b, c, d, e and 2 more");
    }
}
