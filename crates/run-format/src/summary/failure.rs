//! What has failed in a target, as its live status or its `run.json` lists it.

use std::collections::BTreeMap;

use multibeam_ginkgo::report::FailedProcess;
use multibeam_model::outcome::{SUITE_PROCESS, SpecState};
use multibeam_model::status::TargetStatus;

use super::interruption::Interruption;
use crate::run_json::TargetJson;

/// A spec, suite node, or suite process that did not succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedFailure {
    /// What it is.
    pub subject: FailureSubject,
    /// The full text of a spec, or the type of a suite node.
    pub name: String,
    /// Ginkgo's state.
    pub state: SpecState,
    /// What ended it.
    pub ending: FailureEnding,
    /// The start of its message; empty if only the target's report has it.
    pub message: String,
}

/// What a [`ListedFailure`] is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FailureSubject {
    /// A spec, or a test of a plugin.
    Spec,
    /// A suite node, such as `BeforeSuite`, with its own text. It can fail in each process.
    SuiteNode(String),
    /// A suite process, outside of its specs and suite nodes.
    Process,
}

/// What ended a [`ListedFailure`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureEnding {
    /// It failed, or took too long.
    Failed,
    /// Its process, worker, or cluster was lost, and no attempt was left.
    Lost,
    /// A stop or a cancel, so it is no real failure.
    Interrupted,
}

impl FailureEnding {
    fn new(interruption: &Interruption, name: &str, state: SpecState, is_lost: bool) -> Self {
        if interruption.was_merely_interrupted(name, state) {
            Self::Interrupted
        } else if is_lost {
            Self::Lost
        } else {
            Self::Failed
        }
    }
}

pub(super) fn from_live_status(
    target: &TargetStatus,
    interruption: &Interruption,
) -> Vec<ListedFailure> {
    let failures = target.failures.iter().map(|failure| ListedFailure {
        subject: if failure.attempt.is_some() {
            FailureSubject::Spec
        } else if failure.spec == SUITE_PROCESS {
            FailureSubject::Process
        } else {
            FailureSubject::SuiteNode(failure.node_text.clone())
        },
        name: failure.spec.clone(),
        state: failure.state,
        ending: FailureEnding::new(interruption, &failure.spec, failure.state, failure.lost),
        message: failure.message.clone(),
    });
    failures.collect()
}

pub(super) fn from_run_json(
    target: &TargetJson,
    interruption: &Interruption,
) -> Vec<ListedFailure> {
    let losses: BTreeMap<&str, &String> =
        target.lost_specs().map(|(spec, lost)| (spec, &lost.cause)).collect();
    let specs = target.failures.iter().map(|failure| {
        let loss = losses.get(failure.spec.as_str()).copied();
        ListedFailure {
            subject: FailureSubject::Spec,
            name: failure.spec.clone(),
            state: failure.state,
            ending: FailureEnding::new(interruption, &failure.spec, failure.state, loss.is_some()),
            message: loss.or(failure.cause.as_ref()).cloned().unwrap_or_default(),
        }
    });
    let nodes = target.failed_nodes.iter().map(|node| ListedFailure {
        subject: FailureSubject::SuiteNode(node.text.clone()),
        name: node.node.clone(),
        state: node.state,
        ending: FailureEnding::new(interruption, &node.node, node.state, false),
        message: String::new(),
    });
    let processes = target.failed_processes.iter().map(|process| ListedFailure {
        subject: FailureSubject::Process,
        name: SUITE_PROCESS.to_owned(),
        state: SpecState::Failed,
        ending: FailureEnding::Failed,
        message: FailedProcess::message(&process.reason, &process.output),
    });
    specs.chain(nodes).chain(processes).collect()
}
