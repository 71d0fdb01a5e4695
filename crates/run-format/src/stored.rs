//! Reads facts that `run.json` and `triage.json` of earlier releases store only as sentences. The sentences here are
//! those that were stored, so they must not change.

use std::collections::BTreeSet;

use multibeam_model::outcome::{NotRunCause, Verdict};

use crate::problem::{Problem, ProblemKind};
use crate::remark::{Remark, RemarkKind};
use crate::run_json::{RunJson, TargetJson};
use crate::summary::HaltCause;
use crate::triage::KnownFailureComparison;

/// Finds the kind and the target of each remark of a run, whose `text` is the stored sentence.
pub(crate) fn parse_remarks(run: &mut RunJson) {
    let names: BTreeSet<&str> = run.targets.iter().map(|target| target.name.as_str()).collect();
    for remark in run.not_certifiable.iter_mut().chain(&mut run.notes) {
        let line = &remark.text;
        let name_end = line.rmatch_indices(": ").find(|(at, _)| names.contains(&line[..*at]));
        if let Some((at, _)) = name_end {
            *remark = Remark::new(&line[at + 2..]).about(&line[..at]);
        }
        remark.kind = remark_kind(&remark.text);
    }
    // Why a run is incomplete was stored both as a note and as an obstacle.
    if run.verdict >= Some(Verdict::Incomplete) {
        for note in run.notes.iter_mut().filter(|note| note.kind == RemarkKind::Other) {
            if let Some(obstacle) = run.not_certifiable.iter_mut().find(|other| *other == note) {
                obstacle.kind = RemarkKind::Incomplete;
                note.kind = RemarkKind::Incomplete;
            }
        }
    }
}

/// Releases have differed in the words around these.
fn remark_kind(text: &str) -> RemarkKind {
    match text {
        "only plugins ran" => RemarkKind::OnlyPlugins,
        "has not ended" | "failed" | "incomplete" | "incomplete (environment)" => {
            RemarkKind::NotPassed
        }
        text if text.contains("does not ask for a certified run") => RemarkKind::NotRequested,
        text if text.ends_with("it skips idle waits with placeholder pods") => {
            RemarkKind::IdleWaits
        }
        text if text.starts_with("it is only shard") => RemarkKind::Shard,
        text if text.starts_with("the required tests of its release are not known") => {
            RemarkKind::RequiredTestsUnknown
        }
        _ => RemarkKind::Other,
    }
}

/// Finds the kind of a target's `cause`, which is the stored sentence.
pub(crate) fn parse_cause_of(target: &mut TargetJson) {
    target.cause = target.cause.as_ref().map(|sentence| parse_cause(&sentence.to_string()));
}

fn parse_cause(text: &str) -> HaltCause {
    if let Some(detail) = text.strip_prefix("the before-suite failed: ") {
        return HaltCause::Other(NotRunCause::BeforeSuiteFailed(detail.to_owned()));
    }
    if let Some(detail) = text.strip_prefix("no usable cluster: ") {
        return HaltCause::Other(NotRunCause::NoCluster(detail.to_owned()));
    }
    match text {
        "the run was stopped" => HaltCause::Stopped,
        "the run was cancelled" => HaltCause::Other(NotRunCause::Cancelled),
        "a spec failed and failFast is set" => HaltCause::Other(NotRunCause::FailFast),
        "the suite aborted itself" => HaltCause::Other(NotRunCause::Aborted),
        text => HaltCause::described(text),
    }
}

/// Whether the cause of a target is a stop. Version 0.7 and older have merged that of a CI job into a sentence; later
/// versions give such a target no end time.
pub(crate) fn includes_stop(cause: &HaltCause) -> bool {
    match cause {
        HaltCause::Stopped => true,
        HaltCause::Other(NotRunCause::Refused(text)) => text.contains("the run was stopped"),
        HaltCause::Other(_) => false,
    }
}

/// Whether a failure's `cause` is what version 0.7 or older wrote for a forced cancel. Later versions write no cause.
pub(crate) fn is_forced_stop(cause: &str) -> bool {
    cause == "the run was stopped by force"
}

/// The problems in an older `triage.json`, which stores them only as messages.
pub fn legacy_problems(comparison: Option<&KnownFailureComparison>) -> Vec<Problem> {
    let messages = comparison.iter().flat_map(|comparison| &comparison.job_failure_reasons);
    messages.map(|reason| Problem::new(ProblemKind::LegacyMessage).with_subject(reason)).collect()
}
