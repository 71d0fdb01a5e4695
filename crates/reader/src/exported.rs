//! The record that `multibeam export` puts beside a target's files. It has what the gate needs and JUnit cannot say, so
//! that an export gets the same verdict as its run.

use crate::plugins::is_plugin_test;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::sync::Arc;

use multibeam_files::read_at_most;
use multibeam_model::spec_text::TestKey;
use multibeam_model::{SpecState, Timestamp};
use multibeam_run_format::cause::Cause;
use serde::de::Error as _;
use serde::{Deserialize, Serialize};

use crate::end::{IncompleteReason, ReportedRunStatus, TargetRunStatus};
use crate::error::FileError;
use crate::limits::MAX_SUMMARY_BYTES;
use crate::metadata::TargetRunMetadata;
use crate::model::{Run, TargetRun};
use crate::outcome::Outcome;
use crate::roster::Filters;
use crate::test::{Test, TestRole};

/// The name of the file.
pub const FILE_NAME: &str = "multibeam-export.json";

/// The directory of the file in a Sonobuoy archive.
pub const SONOBUOY_DIR: &str = "meta";

/// The version of the file.
const FORMAT: u32 = 1;

/// The content of the file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ExportRecord {
    format: u32,
    run: String,
    name: Option<String>,
    is_rerun: bool,
    rerun_of: Option<String>,
    target: String,
    labels: BTreeMap<String, String>,
    started: Option<Timestamp>,
    is_running: bool,
    /// Why the target is incomplete.
    incomplete: Option<String>,
    recorded: Option<TargetRunMetadata>,
    filters: Filters,
    /// The tests that failed, at least at first.
    failures: Vec<ExportedFailure>,
    /// The tests that passed, if the target has only plugins. TestGrid gets no JUnit file for it.
    passed_plugin_tests: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ExportedFailure {
    test: String,
    is_suite_node: bool,
    /// Whether it passed in a later attempt.
    is_flaked: bool,
    cause: Option<Cause>,
}

impl ExportRecord {
    /// The record of a target, which must have been [read with its metadata](crate::recorded::read_with_metadata).
    pub fn new(run: &Run, target: &TargetRun) -> Self {
        let failed = target.tests.iter().filter(|test| test.role != TestRole::Repeat);
        let failed = failed.filter(|test| test.has_failed() || test.outcome == Outcome::Flaked);
        let failures = failed.map(|test| ExportedFailure {
            test: test.name.clone(),
            is_suite_node: test.role != TestRole::Test,
            is_flaked: !test.has_failed(),
            cause: test.cause().map(|cause| Cause::clone(cause)),
        });
        let has_only_plugins = target.tests.iter().all(|test| is_plugin_test(&test.name));
        let passed =
            target.tests.iter().filter(|test| has_only_plugins && test.outcome == Outcome::Passed);
        Self {
            format: FORMAT,
            run: run.name.clone(),
            name: run.given_name.clone(),
            is_rerun: run.is_rerun,
            rerun_of: run.rerun_of.clone(),
            target: target.name.clone(),
            labels: target.labels.clone(),
            started: target.started.or(run.started),
            is_running: target.end == TargetRunStatus::Running,
            incomplete: match &target.end {
                TargetRunStatus::Incomplete(reason) => Some(reason.to_string()),
                _ => None,
            },
            recorded: target.recorded.clone(),
            filters: target.roster.filters.clone(),
            failures: failures.collect(),
            passed_plugin_tests: passed.map(|test| test.name.clone()).collect(),
        }
    }

    pub(crate) fn read(input: impl Read) -> Result<Self, FileError> {
        let too_large = FileError::Limit { most: MAX_SUMMARY_BYTES, what: "bytes" };
        let record: Self =
            serde_json::from_slice(&read_at_most(input, MAX_SUMMARY_BYTES)?.ok_or(too_large)?)?;
        match record.format {
            FORMAT => Ok(record),
            other => {
                Err(serde_json::Error::custom(format!("expected format {FORMAT}, found {other}"))
                    .into())
            }
        }
    }

    /// Adds the flakes, the causes, and the failures that the export's files lack. Returns how the target ended.
    pub(crate) fn add_findings(&self, target: &mut TargetRun) -> ReportedRunStatus {
        if target.tests.is_empty() {
            let passed = self.passed_plugin_tests.iter().cloned();
            target
                .tests
                .extend(passed.map(|name| Test::new(name, TestRole::Test, Outcome::Passed)));
        }
        // JUnit spells the names of specs differently.
        let mut by_key: BTreeMap<TestKey, Vec<usize>> = BTreeMap::new();
        for (index, test) in target.tests.iter().enumerate() {
            by_key.entry(TestKey::of(&test.name)).or_default().push(index);
        }
        let mut inexcusable = BTreeSet::new();
        for ExportedFailure { test: name, is_suite_node, is_flaked, cause } in &self.failures {
            let namesakes = by_key.get(&TestKey::of(name)).into_iter().flatten().copied();
            let index = namesakes
                .into_iter()
                .find(|index| target.tests[*index].outcome.failed() == Some(!is_flaked));
            let index = match index {
                Some(index) => index,
                None if *is_flaked => continue,
                None => {
                    let role = if *is_suite_node { TestRole::Setup } else { TestRole::Test };
                    target.tests.push(Test::new(
                        name.clone(),
                        role,
                        Outcome::failure(SpecState::Failed),
                    ));
                    target.tests.len() - 1
                }
            };
            let test = &mut target.tests[index];
            if *is_flaked {
                test.outcome = Outcome::Flaked;
            } else if let Some((attempt, cause)) = test.attempts.last_mut().zip(cause.clone()) {
                attempt.cause = Some(Arc::new(cause));
            }
            if self
                .recorded
                .as_ref()
                .is_some_and(|recorded| recorded.inexcusable_tests.contains(name))
            {
                inexcusable.insert(test.name.clone());
            }
        }
        target.tests.sort_by(|a, b| a.id().cmp(&b.id()));
        target.recorded = self
            .recorded
            .clone()
            .map(|recorded| TargetRunMetadata { inexcusable_tests: inexcusable, ..recorded });
        if self.is_running {
            return ReportedRunStatus::Running;
        }
        match &self.incomplete {
            Some(reason) => {
                ReportedRunStatus::Incomplete(IncompleteReason::NotAllRan(reason.clone()))
            }
            None => ReportedRunStatus::Nothing,
        }
    }

    /// Gives the target and its run the names and times of the exported ones.
    pub(crate) fn identify(self, target: &mut TargetRun, run: &mut Run) {
        run.name = self.run;
        run.given_name = self.name;
        run.is_rerun = self.is_rerun;
        run.rerun_of = self.rerun_of;
        target.name = self.target;
        target.labels = self.labels;
        target.started = self.started;
        target.roster.filters = self.filters;
    }
}
