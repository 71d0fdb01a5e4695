//! Reruns the failed specs of a run as a new run. The new run cannot be used for certification, and its results are not
//! merged with the first run's.

use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::run::RunSpec;
use multibeam_model::spec_id::{NameSource, SpecId, SpecList};
use multibeam_results::RunJson;

use crate::results::runs::earlier_run::{focus_regex, load_spec_and_summary};
use crate::support::error::Error;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// Returns a new run that selects the failures of an earlier run, and the earlier run's summary. With `name_filter`, it
/// selects only the failed specs with this text in their names.
///
/// # Errors
/// When there is no such run, or no matching spec failed in it.
pub async fn failures_of(
    location: &Location,
    run: &str,
    name_filter: Option<&str>,
    notices: &Notices,
) -> Result<(RunSpec, RunJson), Error> {
    let (spec, mut summary) = load_spec_and_summary(location, run, notices).await?;
    if let Some(name_filter) = name_filter {
        retain_failures(name_filter, &mut summary);
        if summary.targets.iter().all(|target| target.failures.is_empty()) {
            let message = format!("no failed spec of run {run} has {name_filter:?} in its name");
            return Err(Error::input(message).hint(format!("`multibeam results {run}` lists them")));
        }
    }
    let Some(spec) = select_failures(spec, &summary) else {
        return Err(Error::input(format!("no spec failed in run {run}"))
            .hint(format!("`multibeam results {run}` says how it ended")));
    };
    Ok((spec, summary))
}

/// Keeps only the failure whose name is exactly `name_filter`. If there is none, keeps all failures whose names contain
/// it.
fn retain_failures(name_filter: &str, summary: &mut RunJson) {
    let failures = summary.targets.iter().flat_map(|target| &target.failures);
    let matching = failures
        .map(|failure| failure.spec.as_str())
        .collect::<SpecList>()
        .find_by_name(name_filter);
    for target in &mut summary.targets {
        target.failures.retain(|failure| matching.contains(&SpecId::new(&failure.spec, &[])));
    }
}

/// Changes `spec` so that it runs only the specs that failed in `summary`. Returns `None` if no spec failed.
fn select_failures(mut spec: RunSpec, summary: &RunJson) -> Option<RunSpec> {
    let mut targets = Vec::new();
    for (mut target, result) in spec.targets.into_iter().zip(&summary.targets) {
        if result.failures.is_empty() {
            continue;
        }
        // Accept a different suite binary, because the suite may have been fixed since the earlier run.
        target.suite_digest = None;
        target.suite.focus =
            result.failures.iter().map(|failure| focus_regex(&failure.spec)).collect();
        targets.push(target);
    }
    spec.targets = targets;
    spec.certified = false;
    spec.mode = None;
    spec.rerun_of = Some(summary.run.clone());
    spec.name = format!("{} (failures of {})", spec.name, summary.run);
    (!spec.targets.is_empty()).then_some(spec)
}

/// Updates each target's focus to the names that the failed specs have in the suites on this host, because names can
/// differ between releases. `suites` has each suite's target indexes and spec list.
pub fn rename(spec: &mut RunSpec, summary: &RunJson, suites: &[(Vec<usize>, Catalog)]) {
    for (targets, suite) in suites {
        for index in targets {
            let target = &mut spec.targets[*index];
            let earlier = summary.targets.iter().find(|earlier| earlier.name == target.name);
            let failures = earlier.map_or(&[][..], |earlier| &earlier.failures);
            let failed: Vec<&str> = failures.iter().map(|failure| failure.spec.as_str()).collect();
            target.suite.focus =
                names_in_suite(&failed, suite).iter().map(|spec| focus_regex(spec)).collect();
        }
    }
}

/// Looks up the name that each of `specs` has in `suite`. A spec that the suite lacks keeps its name.
fn names_in_suite(specs: &[&str], suite: &Catalog) -> Vec<String> {
    let list = suite.spec_list();
    let name = |spec: &&str| {
        list.resolve(spec, NameSource::Tool)
            .first()
            .map_or(*spec, |index| list.specs()[*index].text())
            .to_owned()
    };
    specs.iter().map(name).collect()
}

#[cfg(test)]
mod tests {
    use multibeam_ginkgo::sample;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_full_name_selects_one_spec_and_a_partial_name_selects_all_matches() {
        let failures =
            ["[sig-a] x", "[sig-a] x y", "z"].map(|spec| json!({"spec": spec, "state": "failed"}));
        let retained = |name_filter: &str| {
            let target = json!({
                "name": "t", "dir": "t", "labels": {}, "clusters": [], "verdict": null, "cause": null,
                "started": null, "ended": null, "suite": null, "specs": null, "sessions": [],
                "lostAttempts": [], "failures": failures,
            });
            let mut summary: RunJson = serde_json::from_value(json!({
                "format": 1, "run": "r", "name": "n", "rerunOf": null, "notCertifiable": [],
                "started": "2026-01-01T00:00:00Z", "ended": null, "cancelledBy": null, "resumed": [],
                "verdict": null, "seed": 1, "matrixJunit": false, "cleaned": [], "targets": [target],
            }))
            .unwrap();
            retain_failures(name_filter, &mut summary);
            let retained = summary.targets[0].failures.iter().map(|failure| failure.spec.clone());
            retained.collect::<Vec<_>>()
        };
        assert_eq!(retained("[sig-a] x"), ["[sig-a] x"]);
        assert_eq!(retained("x"), ["[sig-a] x", "[sig-a] x y"]);
        assert_eq!(retained("w"), [""; 0]);
    }

    #[test]
    fn a_spec_is_found_in_the_suite_of_another_release() {
        let (old, new) = ("[sig-a] x [Serial] y [Slow]", "[sig-a] x y [Slow] [Serial]");
        let suite = sample::catalog(["[sig-a] x y", new, "z"]);
        assert_eq!(names_in_suite(&["z", old, "gone"], &suite), ["z", new, "gone"]);
    }
}
