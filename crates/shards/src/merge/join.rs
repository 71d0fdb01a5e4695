//! Joins the Ginkgo reports of a target's shards into one report. A *part* is one CI job's results for the target.

use std::collections::BTreeSet;

use multibeam_ginkgo::disposition;
use multibeam_ginkgo::report::{GoTime, SpecSummary, SuiteHeader, SyntheticOutcome};
use multibeam_ginkgo::spec::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_run_format::TargetJson;
use multibeam_text::join_with_and;

use super::grouping::MergedTarget;
use super::job::{Part, PartError};
use super::validate::{Report, name_in_division, validate_report};
use crate::division::skipped_substitute;
use crate::shard::Shard;

/// The merged report of a target.
#[derive(Clone, Debug)]
pub struct JoinedReport {
    /// The indexes in [`MergedTarget::parts`] of the parts whose results are included.
    pub used: Vec<usize>,
    /// The suite header; `None` if no part has a report.
    pub suite: Option<SuiteHeader>,
    /// The specs and suite nodes, in report order.
    pub entries: Vec<MergedEntry>,
    /// How the target ended.
    pub verdict: Verdict,
    /// Why the target is incomplete.
    pub(super) causes: Vec<String>,
}

/// A spec or suite node of a merged report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergedEntry {
    /// The index in [`MergedTarget::parts`] of the part whose report has this entry.
    pub part: usize,
    /// The entry's index in that part's report.
    pub position: usize,
    /// The result to report instead, for a spec whose shard has no results.
    pub substitute: Option<SyntheticOutcome>,
}

/// A part whose report has passed the checks.
struct ValidPart<'a> {
    index: usize,
    part: &'a Part<'a>,
    target: &'a TargetJson,
    report: &'a Report,
}

/// Joins the reports of a target. `reports` has each part's report, or why it cannot be read.
pub fn join_reports(target: &MergedTarget<'_>, reports: &[Result<Report, String>]) -> JoinedReport {
    let mut problems = target.problems.clone();
    let mut causes = Vec::new();
    let mut valid_parts = Vec::new();
    let mut plugin_part = None;
    let mut verdict = Verdict::Passed;
    for (index, (part, report)) in target.parts.iter().zip(reports).enumerate() {
        let summary = part.target_summary();
        verdict =
            verdict.max(summary.and_then(|summary| summary.verdict).unwrap_or(Verdict::Incomplete));
        let cause = summary.and_then(|summary| match &summary.cause {
            Some(cause) => Some(cause.to_string()),
            None if summary.verdict.is_none() => Some("it has not ended".to_owned()),
            None => None,
        });
        if let Some(worse) = worse_job_verdict(part) {
            verdict = verdict.max(worse);
            causes.push(format!("{part} ended as {worse} for another reason than its suite"));
        }
        if part.has_only_plugins() {
            plugin_part = Some(index);
            continue;
        }
        let checked = part.summary.clone().and_then(|(_, target)| {
            if target.suite.is_none() {
                return Err(PartError::Other(
                    cause.as_deref().unwrap_or("its suite did not start").to_owned(),
                ));
            }
            let report = report.as_ref().map_err(|reason| PartError::Other(reason.clone()))?;
            validate_report(part, target, report).map(|()| ValidPart {
                index,
                part,
                target,
                report,
            })
        });
        match checked {
            Ok(valid) => {
                causes.extend(cause.map(|cause| format!("{part}: {cause}")));
                valid_parts.push(valid);
            }
            Err(reason) => problems.push(format!("{part} has no usable results: {reason}")),
        }
    }
    problems.extend(partial_skip_problem(&valid_parts));
    let has_failed = |shard: &ValidPart<'_>| {
        !shard.report.suite.suite_succeeded
            || shard.report.specs.iter().any(|spec| spec.state.is_failure())
    };
    if valid_parts.iter().any(has_failed) {
        verdict = verdict.max(Verdict::Failed);
    }
    if !problems.is_empty() {
        verdict = verdict.max(Verdict::Incomplete);
    }
    let suite = merge_headers(&valid_parts, &problems, verdict);
    problems.append(&mut causes);
    JoinedReport {
        entries: ordered_entries(&valid_parts),
        used: valid_parts.iter().map(|shard| shard.index).chain(plugin_part).collect(),
        suite,
        verdict,
        causes: problems,
    }
}

/// The verdict of a job, if it is worse than those of all its targets. That can happen because a job may also run
/// plugins.
fn worse_job_verdict(part: &Part<'_>) -> Option<Verdict> {
    let (run, _) = part.summary.as_ref().ok()?;
    let job_verdict = run.verdict.unwrap_or(Verdict::Incomplete);
    run.targets
        .iter()
        .all(|target| target.verdict.is_some_and(|verdict| verdict < job_verdict))
        .then_some(job_verdict)
}

/// Returns a problem if `BeforeSuite` skipped the suite in some shards but not in others. Ginkgo reports a skipped
/// suite as passed, which would hide that those shards' specs never ran.
fn partial_skip_problem(valid_parts: &[ValidPart<'_>]) -> Option<String> {
    let with_specs = valid_parts
        .iter()
        .filter(|shard| shard.target.specs.as_ref().is_some_and(|specs| specs.selected > 0));
    let (skipped, ran): (Vec<&ValidPart<'_>>, Vec<&ValidPart<'_>>) =
        with_specs.partition(|shard| shard.report.was_skipped_in_before_suite());
    let skipped: Vec<_> = skipped.iter().map(|shard| shard.part).collect();
    (!skipped.is_empty() && !ran.is_empty()).then(|| {
        format!(
            "the suite has skipped itself in {}, but not in the others",
            join_with_and(&skipped)
        )
    })
}

/// Merges the suite headers, as Ginkgo does for the processes of a run.
fn merge_headers(
    valid_parts: &[ValidPart<'_>],
    problems: &[String],
    verdict: Verdict,
) -> Option<SuiteHeader> {
    let first = valid_parts.first()?;
    let suites = || valid_parts.iter().map(|shard| &shard.report.suite);
    let mut suite = first.report.suite.clone();
    // Keep the suite labels of all shards, because a label that rules out certification must not be lost.
    for label in valid_parts.iter().flat_map(|part| &part.report.suite.suite_labels) {
        if !suite.suite_labels.contains(label) {
            suite.suite_labels.push(label.clone());
        }
    }
    suite.suite_succeeded = verdict == Verdict::Passed;
    suite.start_time = suites().map(|suite| suite.start_time).min_by(GoTime::cmp_instant)?;
    suite.end_time = suites().map(|suite| suite.end_time).max_by(GoTime::cmp_instant)?;
    suite.run_time =
        if suite.end_time.is_zero() { 0 } else { suite.end_time.since(&suite.start_time).max(0) };
    // An empty shard has started no process.
    let processes = suites().filter(|suite| suite.pre_run_stats.specs_that_will_run > 0);
    let processes =
        processes.map(|suite| suite.suite_config.parallel_total).fold(0, i64::saturating_add);
    suite.suite_config.parallel_total = processes.max(1);
    // Conformance reviewers check this number, so use the highest of any shard.
    suite.suite_config.flake_attempts =
        suites().map(|suite| suite.suite_config.flake_attempts).max()?;
    if let Some(record) = first.part.division_record {
        suite.pre_run_stats.specs_that_will_run =
            i64::try_from(record.division.selected_texts().len()).ok()?;
    }
    let mut seen = BTreeSet::new();
    let reasons =
        problems.iter().chain(suites().flat_map(|suite| &suite.special_suite_failure_reasons));
    suite.special_suite_failure_reasons =
        reasons.filter(|reason| seen.insert(*reason)).cloned().collect();
    Some(suite)
}

/// Orders the entries as an unsharded run would: the reports of everything that ran (rank 0), then the selected specs
/// without a report (1), then the unselected specs (2).
///
/// Every shard's report lists all specs, so each spec is taken from its owner, the shard that it was assigned to.
/// Unselected specs, and specs whose owner has no results, are taken from the first report.
fn ordered_entries(used: &[ValidPart<'_>]) -> Vec<MergedEntry> {
    let Some(first) = used.first() else { return Vec::new() };
    let mut owners = first
        .part
        .division_record
        .map(|record| record.division.shard_by_text())
        .unwrap_or_default();
    let present_shards: BTreeSet<u32> =
        used.iter().filter_map(|used| used.part.shard).map(Shard::number).collect();
    let mut entries = Vec::new();
    for valid in used {
        let reports = valid.target.sessions.iter().filter_map(|session| session.reports);
        let report_count = reports.fold(0, usize::saturating_add);
        for (position, spec) in valid.report.specs.iter().enumerate() {
            let text = name_in_division(valid.part, spec);
            let owner =
                spec.is_spec().then(|| owners.get(text.as_str()).map(|(number, _)| *number));
            let this_shard = valid.part.shard.map(Shard::number);
            let (rank, substitute) = match owner {
                None => (0, None),
                Some(owner) if owner == this_shard => (usize::from(position >= report_count), None),
                Some(_) if valid.index != first.index => continue,
                Some(None) => (2, None),
                Some(Some(owner)) if present_shards.contains(&owner) => continue,
                Some(Some(_)) => (1, not_run_substitute(spec, owners.get_mut(text.as_str()))),
            };
            entries.push((rank, MergedEntry { part: valid.index, position, substitute }));
        }
    }
    entries.sort_by_key(|(rank, _)| *rank);
    entries.into_iter().map(|(_, entry)| entry).collect()
}

/// A "not run" report for a spec whose shard has no results. `owner` holds that shard's number, and how many selected
/// specs with this text still need a report. Returns `None` if the spec is pending or that count is used up: the spec
/// is then unselected, and merely has the same text as a selected one.
fn not_run_substitute(
    spec: &SpecSummary,
    owner: Option<&mut (u32, usize)>,
) -> Option<SyntheticOutcome> {
    if spec.state == SpecState::Pending {
        return None;
    }
    let (shard, remaining) = owner?;
    *remaining = remaining.checked_sub(1)?;
    Some(skipped_substitute(disposition::not_run_message(&format!(
        "there are no results of shard {shard}"
    ))))
}
