//! Running the failures of a run again, as a new run. It cannot be used for certification, and its results are
//! not merged with those of the first run.

use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::run::RunSpec;
use multibeam_model::spec_id::{SpecId, SpecList, Writer};
use multibeam_results::RunJson;

use crate::results::runs::earlier::{focus, submitted};
use crate::support::error::Error;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// The failures of an earlier run as a new run, and the summary of the earlier one. With `only`, these are just
/// the failed specs with this text in their names.
///
/// # Errors
/// When there is no such run, or nothing like that failed in it.
pub async fn failures_of(
    location: &Location,
    run: &str,
    only: Option<&str>,
    notices: &Notices,
) -> Result<(RunSpec, RunJson), Error> {
    let (spec, mut summary) = submitted(location, run, notices).await?;
    if let Some(only) = only {
        keep(only, &mut summary);
        if summary.targets.iter().all(|target| target.failures.is_empty()) {
            let what = format!("no failed spec of run {run} has {only:?} in its name");
            return Err(Error::input(what).hint(format!("`multibeam results {run}` lists them")));
        }
    }
    let Some(spec) = of_failures(spec, &summary) else {
        return Err(Error::input(format!("no spec failed in run {run}"))
            .hint(format!("`multibeam results {run}` says how it ended")));
    };
    Ok((spec, summary))
}

/// Leaves only the failures of some specs: the one with exactly this name, or all that a search for it finds.
fn keep(only: &str, summary: &mut RunJson) {
    let failures = summary.targets.iter().flat_map(|target| &target.failures);
    let named = failures.map(|failure| failure.spec.as_str()).collect::<SpecList>().named(only);
    for target in &mut summary.targets {
        target.failures.retain(|failure| named.contains(&SpecId::new(&failure.spec, &[])));
    }
}

/// Selects the failures of a run; `None` when there are none.
fn of_failures(mut spec: RunSpec, summary: &RunJson) -> Option<RunSpec> {
    let mut targets = Vec::new();
    for (mut target, result) in spec.targets.into_iter().zip(&summary.targets) {
        if result.failures.is_empty() {
            continue;
        }
        // The suite may have been fixed in the meantime.
        target.suite_digest = None;
        target.suite.focus = result.failures.iter().map(|failure| focus(&failure.spec)).collect();
        targets.push(target);
    }
    spec.targets = targets;
    spec.certified = false;
    spec.mode = None;
    spec.rerun_of = Some(summary.run.clone());
    spec.name = format!("{} (failures of {})", spec.name, summary.run);
    (!spec.targets.is_empty()).then_some(spec)
}

/// Updates the selection to the names that the failed specs have in the suites on this host, which may be of
/// another release. Each suite comes with the indices of its targets.
pub fn rename(spec: &mut RunSpec, summary: &RunJson, suites: &[(Vec<usize>, Catalog)]) {
    for (targets, suite) in suites {
        for index in targets {
            let target = &mut spec.targets[*index];
            let first = summary.targets.iter().find(|first| first.name == target.name);
            let failures = first.map_or(&[][..], |first| &first.failures);
            let failed: Vec<&str> = failures.iter().map(|failure| failure.spec.as_str()).collect();
            target.suite.focus = in_suite(&failed, suite).iter().map(|spec| focus(spec)).collect();
        }
    }
}

/// The names of specs in a suite. A spec that is not in it keeps its name.
fn in_suite(specs: &[&str], suite: &Catalog) -> Vec<String> {
    let list = suite.list();
    let name = |spec: &&str| {
        list.resolve(spec, Writer::Tool)
            .first()
            .map_or(*spec, |at| list.specs()[*at].text())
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
    fn a_whole_name_is_one_spec_and_a_part_is_all_that_have_it() {
        let failures =
            ["[sig-a] x", "[sig-a] x y", "z"].map(|spec| json!({"spec": spec, "state": "failed"}));
        let kept = |only: &str| {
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
            keep(only, &mut summary);
            let kept = summary.targets[0].failures.iter().map(|failure| failure.spec.clone());
            kept.collect::<Vec<_>>()
        };
        assert_eq!(kept("[sig-a] x"), ["[sig-a] x"]);
        assert_eq!(kept("x"), ["[sig-a] x", "[sig-a] x y"]);
        assert_eq!(kept("w"), [""; 0]);
    }

    #[test]
    fn a_spec_is_found_in_the_suite_of_another_release() {
        let (old, new) = ("[sig-a] x [Serial] y [Slow]", "[sig-a] x y [Slow] [Serial]");
        let suite = sample::catalog(["[sig-a] x y", new, "z"]);
        assert_eq!(in_suite(&["z", old, "gone"], &suite), ["z", new, "gone"]);
    }
}
