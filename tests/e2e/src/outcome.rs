//! The spec outcomes that must be equal in two runs of a suite, and the expected outcomes of the `zoo` test suite.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::path::Path;

use serde::Deserialize;

use crate::report::{Report, SpecLine};
use crate::trace::Execution;

/// The outcome of a spec, without process numbers, times, and memory addresses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Outcome {
    /// The full text.
    pub text: String,
    /// The final state.
    pub state: String,
    /// The number of Ginkgo's own attempts.
    pub attempts: u32,
    /// The failure's message.
    #[serde(default)]
    pub message: String,
    /// The value of the panic.
    #[serde(default)]
    pub panic: String,
    /// The messages of further failures.
    #[serde(default)]
    pub additional: Vec<String>,
}

impl Outcome {
    /// The outcome in a report.
    pub fn from_spec(spec: &SpecLine) -> Self {
        let additional = spec.additional_failures.as_array().into_iter().flatten();
        let message = |failure: &serde_json::Value| failure["Message"].as_str().map(str::to_owned);
        Self {
            text: spec.text(),
            state: spec.state.clone(),
            attempts: spec.num_attempts,
            message: spec.message().to_owned(),
            panic: spec.failure["ForwardedPanic"].as_str().unwrap_or_default().to_owned(),
            additional: additional.filter_map(|more| message(&more["Failure"])).collect(),
        }
    }

    /// The outcomes of all specs of a report.
    pub fn all(report: &Report) -> Vec<Self> {
        report.specs().map(Self::from_spec).collect()
    }
}

/// Panics unless two lists are equal, except for their order.
pub fn assert_same<T: Ord + Debug>(label: &str, want: Vec<T>, got: Vec<T>) {
    let mut counts: BTreeMap<T, i64> = BTreeMap::new();
    for item in want {
        *counts.entry(item).or_default() += 1;
    }
    for item in got {
        *counts.entry(item).or_default() -= 1;
    }
    let differences: Vec<String> = counts
        .iter()
        .filter(|(_, count)| **count != 0)
        .map(|(item, count)| {
            let text: String = format!("{item:?}").chars().take(400).collect();
            if *count > 0 {
                format!("{count} missing: {text}")
            } else {
                format!("{} too many: {text}", -count)
            }
        })
        .collect();
    assert!(differences.is_empty(), "{label}:\n{}", differences.join("\n"));
}

#[derive(Deserialize)]
struct ExpectedOutcome {
    #[serde(flatten)]
    outcome: Outcome,
    text_before_2_25_1: Option<String>,
}

fn expected() -> Vec<ExpectedOutcome> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../suites/zoo/expected.json");
    serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap()
}

/// Panics unless a target's report has the results of a plain run of the zoo, and the traces of all its
/// clusters together show that every spec that can begin ran exactly once and to its end.
pub fn assert_plain_zoo(report: &Report, executions: &[Execution]) {
    let expected = expected();
    let mut names = BTreeMap::new();
    for spec in &expected {
        if let Some(before) = &spec.text_before_2_25_1 {
            names.insert(before.clone(), spec.outcome.text.clone());
        }
    }
    let ran = expected.iter().filter(|spec| spec.outcome.attempts > 0);
    let ran = ran.map(|spec| (spec.outcome.text.clone(), spec.outcome.state.clone()));
    let traced = executions.iter().map(|execution| {
        let end = execution.end.as_ref();
        let end = end.unwrap_or_else(|| panic!("{:?} did not end", execution.start.text));
        let text = names.get(&end.text).unwrap_or(&end.text).clone();
        (text, end.state.clone())
    });
    assert_same("executions in the traces", ran.collect(), traced.collect());
    let want = expected.into_iter().map(|spec| spec.outcome).collect();
    assert_same("outcomes in the report", want, Outcome::all(report));
}
