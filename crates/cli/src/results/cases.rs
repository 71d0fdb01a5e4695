//! The cases in the JUnit files of one target, as outcomes of tests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_compare::input::{Outcome, Target};
use multibeam_conformance::junit::Case;
use multibeam_model::SpecState;
use multibeam_model::spec_text::without_lists;
use multibeam_report::junit::message;

/// The classes of the steps of kubetest and kubetest2, such as `Up`. Like suite nodes, they are not tests.
const STEPS: [&str; 2] = ["e2e.go", "kubetest2"];

/// What it means if a test has both failed and passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mixed {
    /// The failure counts.
    Failed,
    /// It needed several attempts, as TestGrid says.
    Flaked,
}

/// The cases that ran, each with the name of its test. A name that several classes have gets its class before it.
pub(crate) fn named<'a>(cases: &[&'a Case]) -> Vec<(String, &'a Case)> {
    let name = |case: &Case| without_lists(&case.required_name()).to_owned();
    let mut classes: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for case in cases {
        classes.entry(name(case)).or_default().insert(&case.class);
    }
    // A JUnit file does not tell skipped specs from unselected ones.
    let named = cases.iter().copied().filter(|case| case.state.ran()).map(|case| {
        let name = name(case);
        let is_shared = classes[&name].len() > 1 && case.is_spec() && !case.class.is_empty();
        (if is_shared { format!("{}.{name}", case.class) } else { name }, case)
    });
    named.collect()
}

/// The outcomes of these cases, in a target without a name.
pub(crate) fn outcomes(cases: &[&Case], mixed: Mixed) -> Target {
    let mut target = Target::default();
    let mut passed = BTreeSet::new();
    for (name, case) in named(cases) {
        let seconds = case.time.trim().parse().ok().filter(|seconds| *seconds > 0.0);
        if let Some(took) = seconds.and_then(|it| Duration::try_from_secs_f64(it).ok()) {
            target.took.insert(name.clone(), took);
        }
        if !case.is_spec() || STEPS.contains(&case.class.as_str()) {
            // It runs in each process, so a pass is not a further attempt.
            target.add_suite_node(name, outcome(case));
            continue;
        }
        if mixed == Mixed::Flaked && !case.state.is_failure() {
            passed.insert(name.clone());
        }
        target.add(name, outcome(case));
    }
    for (name, outcome) in &mut target.specs {
        if outcome.failed() == Some(true) && passed.contains(name) {
            *outcome = Outcome::Flaked;
        }
    }
    target
}

fn outcome(case: &Case) -> Outcome {
    if case.state.is_failure() {
        // Kubernetes' suites leave the attribute empty.
        let message = match &case.printed {
            Some(printed) if case.message.is_empty() => message(&printed.failure.text),
            _ => case.message.clone(),
        };
        return Outcome::Failed { state: SpecState::Failed, message };
    }
    Outcome::Passed
}
