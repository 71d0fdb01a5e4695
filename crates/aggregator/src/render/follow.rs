//! Renders a run's live log: a block of lines for each spec, as soon as its report is final. Reports that could still
//! be discarded are not shown.

use multibeam_ginkgo::report::attempts::AttemptFailure;
use multibeam_model::ending::{InterruptCause, SpecEnding};
use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::report::{SpecReport, SpecSummary};
use multibeam_model::record::{PayloadRef, RunRecord};
use multibeam_model::run::RunSpec;
use multibeam_model::spec_id::SpecId;
use multibeam_model::{ClusterId, RunId, TargetId};

use super::incidents::cluster_name;
use super::{FileError, PayloadError, parse_run_spec, read_payload, read_stored_catalog};
use crate::handle::LedgerHandle;

/// Tracks how much of a run's log a client has received.
#[derive(Debug)]
pub struct LogFollower {
    ledger: LedgerHandle,
    run: RunId,
    targets: Vec<TargetId>,
    spec_name_filter: Option<String>,
    sent: BTreeSet<PayloadRef>,
    /// For each target, the specs that match `spec_name_filter`.
    matching_specs: BTreeMap<TargetId, BTreeSet<SpecId>>,
    catalogs: BTreeMap<TargetId, Catalog>,
}

impl LogFollower {
    /// Follows one target, or all. If `spec` is set, only specs that match this name are shown.
    ///
    /// # Errors
    /// If there is no such run or target.
    pub fn new(
        ledger: &LedgerHandle,
        run: &RunId,
        target: Option<TargetId>,
        spec: Option<String>,
    ) -> Result<Self, FileError> {
        let record = ledger.run_record(run).ok_or_else(|| FileError::NoRun { run: run.clone() })?;
        let all_targets =
            (0..).zip(&parse_run_spec(&record)?.targets).map(|(n, _)| TargetId(n)).collect();
        let targets: Vec<TargetId> = match target {
            None => all_targets,
            Some(target) if all_targets.contains(&target) => vec![target],
            Some(target) => return Err(FileError::NoTarget { run: run.clone(), target }),
        };
        Ok(Self {
            ledger: ledger.clone(),
            run: run.clone(),
            targets,
            spec_name_filter: spec,
            sent: BTreeSet::new(),
            matching_specs: BTreeMap::new(),
            catalogs: BTreeMap::new(),
        })
    }

    /// Passes new lines to `emit`, one spec at a time, until it returns `false`. Returns whether the log has ended.
    ///
    /// # Errors
    /// If stored data cannot be read.
    pub fn advance(
        &mut self,
        mut emit: impl FnMut(Vec<String>) -> bool,
    ) -> Result<bool, FileError> {
        let ledger = self.ledger.clone();
        let Some(record) = ledger.run_record(&self.run) else {
            return Ok(true);
        };
        let run_spec = parse_run_spec(&record)?;
        for (reference, (target, failed_on)) in self.new_reports(&record, &run_spec) {
            self.sent.insert(reference);
            let mut lines = self.report_lines(&record, &run_spec, reference, target)?;
            if let Some(cluster) = failed_on
                && !lines.is_empty()
            {
                lines.insert(1, format!("  on cluster {}", cluster_name(&run_spec, cluster)));
            }
            if !lines.is_empty() && !emit(lines) {
                return Ok(true);
            }
        }
        let has_ended = |target: &TargetId| {
            record.targets.get(target).is_some_and(|target| target.end.is_some())
        };
        Ok(record.ended.is_some() || self.targets.iter().all(has_ended))
    }

    /// The final reports that were not shown yet, in arrival order, each with its target. A failure also names its
    /// cluster if the target has several clusters.
    ///
    /// This includes the reports of attempts that were interrupted by a stop, or after which a group was given up.
    fn new_reports(
        &self,
        record: &RunRecord,
        run_spec: &RunSpec,
    ) -> BTreeMap<PayloadRef, (TargetId, Option<ClusterId>)> {
        let mut unsent = BTreeMap::new();
        for target in &self.targets {
            let Some(target_record) = record.targets.get(target) else { continue };
            let is_multi_cluster = run_spec
                .targets
                .get(target.0 as usize)
                .is_some_and(|entry| entry.clusters.len() > 1);
            for group in target_record.groups.values() {
                let reported = group.attempts.iter().flat_map(|attempt| attempt.received.values());
                let specs: BTreeSet<_> = reported.map(|report| report.spec).collect();
                let specs: Vec<_> = specs.into_iter().collect();
                let unfinished = record.unfinished_attempt(target_record, group, true);
                for ended in group.endings(&specs, unfinished) {
                    let Some((attempt, report)) = ended.attempt.zip(ended.report) else { continue };
                    // Until the target ends, another cluster may still run a skipped spec.
                    if is_multi_cluster && target_record.end.is_none() && report.is_self_skip() {
                        continue;
                    }
                    let shows_cluster = is_multi_cluster && report.state.is_failure();
                    if !shows_cluster {
                        unsent.insert(report.payload, (*target, None));
                        continue;
                    }
                    unsent.insert(report.payload, (*target, record.cluster_of(attempt)));
                    // The spec may also have failed on another cluster.
                    for (other, failure) in group.failures_of(ended.spec) {
                        if failure.ending() != SpecEnding::Interrupted(InterruptCause::Other) {
                            unsent.insert(failure.payload, (*target, record.cluster_of(other)));
                        }
                    }
                }
            }
            for (id, session) in
                record.sessions.iter().filter(|(_, session)| session.target == *target)
            {
                let failed =
                    record.counted_suite_nodes(*id).filter(|(.., node)| node.state.is_failure());
                let failed_on = is_multi_cluster.then_some(session.cluster);
                unsent.extend(failed.map(|(.., node)| (node.payload, (*target, failed_on))));
            }
        }
        unsent.retain(|reference, _| !self.sent.contains(reference));
        unsent
    }

    /// Loads a report and formats its log lines. Returns no lines if the spec does not match the name filter.
    fn report_lines(
        &mut self,
        record: &RunRecord,
        spec: &RunSpec,
        reference: PayloadRef,
        target: TargetId,
    ) -> Result<Vec<String>, FileError> {
        if !self.catalogs.contains_key(&target)
            && let Some(target_catalog) = read_stored_catalog(&self.ledger, record, target)?
        {
            self.matching_specs.extend(
                self.spec_name_filter
                    .as_ref()
                    .map(|name| (target, target_catalog.spec_list().find_by_name(name))),
            );
            self.catalogs.insert(target, target_catalog);
        }
        let bytes = read_payload(&self.ledger, reference)?;
        let report = SpecReport::parse(&bytes)
            .map_err(|source| PayloadError::Report { index: reference.index, source })?;
        let summary = SpecSummary::parse(&bytes)
            .map_err(|source| PayloadError::Report { index: reference.index, source })?;
        let text = match self.catalogs.get(&target) {
            Some(catalog) if summary.is_spec() => {
                summary.full_text(catalog.ginkgo.exact_or_oldest())
            }
            _ => summary.name(),
        };
        if let Some(matching) = self.matching_specs.get(&target)
            && !matching.contains(&summary.id())
        {
            return Ok(Vec::new());
        }
        let name = spec.targets.get(target.0 as usize).map_or("", |target| target.name.as_str());
        Ok(spec_log_lines(name, &text, &report))
    }
}

/// Formats the log lines of one spec: all failures and report entries of each attempt, and then its output.
pub fn spec_log_lines(target_name: &str, text: &str, report: &SpecReport) -> Vec<String> {
    let seconds = report.run_time as f64 / 1e9;
    let mut lines = vec![format!("[{target_name}] {} {text} [{seconds:.3} seconds]", report.state)];
    let mut indent = |text: &str| {
        lines.extend(text.lines().map(|line| format!("  {line}")));
    };
    let attempts = report.attempts();
    let is_numbered =
        attempts.len() > 1 && attempts.iter().any(|attempt| attempt.state.is_failure());
    for (attempt, number) in attempts.iter().zip(1..) {
        if is_numbered {
            indent(&format!("attempt {number}: {}", attempt.state));
        }
        for failure in attempt.failures.iter().copied().map(AttemptFailure::from) {
            indent(&if attempt.state.is_failure() { failure.to_string() } else { failure.message });
        }
        attempt.entries.iter().for_each(|entry| indent(&format!("report entry {entry}")));
    }
    indent(&report.captured_ginkgo_writer_output);
    indent(&report.captured_std_out_err);
    lines
}
