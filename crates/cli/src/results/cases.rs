//! The cases in the JUnit files of one target, as outcomes of tests.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_compare::input::{Outcome, Target};
use multibeam_conformance::junit::{Case, JunitError};
use multibeam_model::SpecState;
use multibeam_model::spec_text::without_lists;
use multibeam_report::junit::message;

/// The classes of the steps of kubetest and kubetest2, such as `Up`. Like suite nodes, they are not tests.
const STEPS: [&str; 2] = ["e2e.go", "kubetest2"];

/// The step that runs the tests. It fails whenever one of them does.
const TEST_STEP: &str = "Test";

/// What it means if a test has failed, and passes later in the same file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mixed {
    /// The failure counts.
    Failed,
    /// It needed several attempts.
    Flaked,
}

/// The name of the test of a case. It depends on no other case, so that it is the same in every run.
pub(crate) fn name(case: &Case) -> String {
    let name = without_lists(&case.required_name()).to_owned();
    // The class of a spec is the description of its suite, which JSON reports do not put into names either.
    // Ginkgo 1 writes no `[It]`.
    let is_ginkgo = ["[It] ", "[sig-"].iter().any(|start| case.name.starts_with(start))
        || case.class.to_ascii_lowercase().ends_with(" suite");
    if is_ginkgo || !is_test(case) || case.class.is_empty() {
        return name;
    }
    format!("{}.{name}", case.class)
}

fn is_step(case: &Case) -> bool {
    STEPS.contains(&case.class.as_str())
}

fn is_test(case: &Case) -> bool {
    case.is_spec() && !is_step(case)
}

/// The outcomes of the cases of these files, in a target without a name.
pub(crate) fn outcomes(files: &[&[Case]], mixed: Mixed) -> Target {
    let mut target = Target::default();
    let has_failed = files.iter().copied().flatten().any(|it| is_test(it) && it.state.is_failure());
    let is_echo = |case: &Case| has_failed && is_step(case) && case.name == TEST_STEP;
    for file in files {
        // Another file or class may be another machine or suite, so a pass there is not a further attempt.
        let mut tests: BTreeMap<(String, &str), Outcome> = BTreeMap::new();
        // A JUnit file does not tell skipped specs from unselected ones.
        for case in file.iter().filter(|case| case.state.ran() && !is_echo(case)) {
            let name = name(case);
            let seconds = case.time.trim().parse().ok().filter(|seconds| *seconds > 0.0);
            if let Some(took) = seconds.and_then(|it| Duration::try_from_secs_f64(it).ok()) {
                target.took.insert(name.clone(), took);
            }
            if !is_test(case) {
                // It runs in each process, so a pass is not a further attempt either.
                target.add_suite_node(name, outcome(case));
                continue;
            }
            let so_far = tests.entry((name, case.class.as_str())).or_insert(Outcome::Passed);
            *so_far = match (so_far.failed(), outcome(case)) {
                (Some(true), Outcome::Passed) if mixed == Mixed::Flaked => Outcome::Flaked,
                (_, next) => so_far.clone().and(next),
            };
        }
        for ((name, _), outcome) in tests {
            target.add(name, outcome);
        }
    }
    target
}

/// Whether a file only happens to have a name that JUnit files may have, such as `test.xml`. With the names
/// that suites use, it is a damaged result.
pub(crate) fn is_unrelated(file: &str, error: &JunitError) -> bool {
    matches!(error, JunitError::Root { .. }) && !file.starts_with("junit_") && file != "junit.xml"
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
