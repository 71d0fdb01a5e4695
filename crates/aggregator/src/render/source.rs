//! Provides a target's merged report to the renderers. Spec summaries stay in memory, and full spec reports are loaded
//! from the ledger one at a time.

pub(super) mod feed;

use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_ginkgo::catalog::SpecIndex as CatalogIndex;
use multibeam_ginkgo::disposition;
use multibeam_ginkgo::render::{ReportDialect, ReportSource};
use multibeam_ginkgo::report::amend::with_further_failure;
use multibeam_ginkgo::report::{GoTime, SpecSummary, SuiteHeader, SyntheticOutcome};
use multibeam_ginkgo::spec::SpecState;
use multibeam_ledger::merge::{
    MergedEntry, MergedTargetReport, merge_for_result_files, not_run_text,
};
use multibeam_model::ending::{InterruptCause, SpecEnding};
use multibeam_model::record::{PayloadRef, RunRecord};
use multibeam_model::run::RunSpec;
use multibeam_model::tested_clusters::SEVERAL_BUILDS_LABEL;
use multibeam_model::{LossCause, TargetId};

use super::builds::{TestedBuilds, read_tested_clusters};
use super::incidents::cluster_name;
use super::suite::go_time;
use super::{
    FileError, PayloadError, ginkgo_report_dialect, read_discovery_result, read_payload, suite,
};
use crate::handle::LedgerHandle;

/// One target's merged report.
#[derive(Debug)]
pub struct TargetReport {
    ledger: LedgerHandle,
    /// The result of discovering the suite: its catalog (list of specs) and its dry run.
    discovery: DiscoveryRecord,
    suite: SuiteHeader,
    entries: Vec<(SpecSummary, ReportOrigin)>,
}

/// Where a spec report comes from.
#[derive(Clone, Debug)]
enum ReportOrigin {
    /// A process sent the report. The spec's failures in other attempts are added to it.
    Received(PayloadRef, Vec<FailedAttempt>),
    /// The spec was not selected; the dry run describes it.
    Unselected(CatalogIndex),
    /// The spec was selected, but left no report.
    Synthesized(CatalogIndex, SyntheticOutcome),
}

/// A failure of a spec in another attempt than the one whose report is shown.
#[derive(Clone, Debug)]
struct FailedAttempt {
    payload: PayloadRef,
    cluster: String,
    /// Its session's number, minus that of the report that is shown.
    session_offset: i64,
}

impl TargetReport {
    /// Merges the ledger's reports of a target. Reads every report once, for its summary.
    ///
    /// # Errors
    /// If the target has no catalog, or stored data cannot be read.
    pub fn open(
        ledger: &LedgerHandle,
        record: &RunRecord,
        spec: &RunSpec,
        target: TargetId,
    ) -> Result<Self, FileError> {
        if spec.targets.get(target.0 as usize).is_none() {
            return Err(FileError::NoTarget { run: record.run.clone(), target });
        }
        let encoded = read_discovery_result(ledger, record, target)?
            .ok_or(FileError::NotDiscovered { target })?;
        let discovery = DiscoveryRecord::decode(&encoded.into()).map_err(FileError::Admission)?;
        let merged = merge_for_result_files(record, target, &discovery.catalog.planned_groups());
        let ended = record.targets.get(&target).and_then(|t| t.end.as_ref()).map(|end| end.at);
        let mut report = Self {
            ledger: ledger.clone(),
            suite: SuiteHeader::default(),
            entries: Vec::new(),
            discovery,
        };
        report.add_received(record, spec, &merged)?;
        let end = ended.map_or_else(|| report.last_end_time(), go_time);
        report.add_missing(&merged, end)?;
        let suite_time =
            report.first_start_time().map(|start| report.last_end_time().since(&start));
        report.add_unselected()?;
        report.suite =
            suite::build_suite_header(record, spec, target, &report.discovery, &merged, end)?;
        // The start and the end are those of `run.json`, and include the waits for a lock, a cluster, or a probe.
        if let Some(suite_time) = suite_time {
            report.suite.run_time = suite_time.max(0);
        }
        disposition::name_suite_timeout(
            &mut report.suite.special_suite_failure_reasons,
            report.entries.iter().map(|(summary, _)| summary),
        );
        if TestedBuilds::new(&read_tested_clusters(ledger, &record.run)?, &merged).are_several() {
            report.suite.suite_labels.push(SEVERAL_BUILDS_LABEL.to_owned());
        }
        Ok(report)
    }

    /// How the suite's Ginkgo version writes reports.
    pub fn dialect(&self) -> ReportDialect {
        ginkgo_report_dialect(&self.discovery.catalog)
    }

    fn add_received(
        &mut self,
        record: &RunRecord,
        spec: &RunSpec,
        merged: &MergedTargetReport,
    ) -> Result<(), FileError> {
        for item in &merged.items {
            let (MergedEntry::SuiteNode { payload, .. }
            | MergedEntry::FailedProcess { payload, .. }
            | MergedEntry::Spec { payload, .. }) = item
            else {
                continue;
            };
            self.push(ReportOrigin::Received(*payload, further_failures(record, spec, item)))?;
        }
        Ok(())
    }

    /// Adds a synthesized report for each selected spec that has no real report.
    fn add_missing(&mut self, merged: &MergedTargetReport, end: GoTime) -> Result<(), FileError> {
        for item in &merged.items {
            let (spec, substitute) = match item {
                MergedEntry::Interrupted { spec, process, cause, .. } => {
                    (*spec, interrupted_substitute(cause, process.number.0, end))
                }
                MergedEntry::NotRun { spec, cause } => (
                    *spec,
                    not_run_substitute(disposition::not_run_message(&not_run_text(cause.as_ref()))),
                ),
                MergedEntry::Skipped { spec } => (*spec, not_run_substitute(String::new())),
                MergedEntry::SuiteNode { .. }
                | MergedEntry::FailedProcess { .. }
                | MergedEntry::Spec { .. } => continue,
            };
            self.push(ReportOrigin::Synthesized(CatalogIndex(spec.0), substitute))?;
        }
        Ok(())
    }

    fn add_unselected(&mut self) -> Result<(), FileError> {
        for (number, index) in (0..).zip(0..self.discovery.catalog.specs.len()) {
            if !self.discovery.catalog.specs[index].is_selected() {
                self.push(ReportOrigin::Unselected(CatalogIndex(number)))?;
            }
        }
        Ok(())
    }

    fn push(&mut self, origin: ReportOrigin) -> Result<(), FileError> {
        let index = match &origin {
            ReportOrigin::Received(reference, _) => reference.index,
            ReportOrigin::Unselected(_) | ReportOrigin::Synthesized(..) => 0,
        };
        let bytes = self.load_report_json(&origin)?;
        let summary =
            SpecSummary::parse(&bytes).map_err(|source| PayloadError::Report { index, source })?;
        self.entries.push((summary, origin));
        Ok(())
    }

    fn load_report_json(&self, origin: &ReportOrigin) -> Result<Vec<u8>, PayloadError> {
        match origin {
            ReportOrigin::Received(reference, further) => {
                further.iter().try_fold(read_payload(&self.ledger, *reference)?, |report, other| {
                    let FailedAttempt { payload, cluster, session_offset } = other;
                    let other = read_payload(&self.ledger, *payload)?;
                    with_further_failure(&report, &other, cluster, *session_offset)
                        .map_err(|source| PayloadError::Report { index: payload.index, source })
                })
            }
            ReportOrigin::Unselected(spec) => Ok(self.dry_run_report(*spec).to_vec()),
            ReportOrigin::Synthesized(spec, substitute) => substitute
                .report(self.dry_run_report(*spec))
                .map_err(|source| PayloadError::Report { index: 0, source }),
        }
    }

    fn dry_run_report(&self, spec: CatalogIndex) -> &[u8] {
        &self.discovery.dry_run.specs[spec.0 as usize].raw
    }

    fn first_start_time(&self) -> Option<GoTime> {
        let starts = self.entries.iter().map(|(summary, _)| summary.start_time);
        starts.filter(|start| !start.is_zero()).min_by(GoTime::cmp_instant)
    }

    /// When the last report ended; the zero time when there is none.
    fn last_end_time(&self) -> GoTime {
        let ends = self.entries.iter().map(|(summary, _)| summary.end_time);
        ends.max_by(GoTime::cmp_instant).unwrap_or_else(GoTime::zero)
    }
}

impl ReportSource for TargetReport {
    type Error = PayloadError;

    fn suite(&self) -> &SuiteHeader {
        &self.suite
    }

    fn len(&self) -> usize {
        self.entries.len()
    }

    fn summary(&self, index: usize) -> &SpecSummary {
        &self.entries[index].0
    }

    fn load(&self, index: usize) -> Result<Vec<u8>, PayloadError> {
        self.load_report_json(&self.entries[index].1)
    }
}

fn further_failures(record: &RunRecord, run: &RunSpec, shown: &MergedEntry) -> Vec<FailedAttempt> {
    let MergedEntry::Spec { spec, attempt, process, .. } = shown else { return Vec::new() };
    let group = record.group(attempt.target, attempt.group);
    let group = group.into_iter().filter(|group| group.attempts.len() > 1);
    let others = group.flat_map(|group| group.failures_of(*spec));
    // An interrupt says nothing about the spec, unless it has timed out.
    let others = others.filter(|(other, report)| {
        other.number != attempt.number
            && report.ending() != SpecEnding::Interrupted(InterruptCause::Other)
    });
    others
        .filter_map(|(other, report)| {
            Some(FailedAttempt {
                payload: report.payload,
                cluster: cluster_name(run, record.cluster_of(other)?),
                session_offset: i64::from(other.process.session.0) - i64::from(process.session.0),
            })
        })
        .collect()
}

fn interrupted_substitute(cause: &LossCause, process: u32, end: GoTime) -> SyntheticOutcome {
    let output = match cause {
        LossCause::ProcessDied { last_output, .. } => last_output.clone(),
        _ => String::new(),
    };
    SyntheticOutcome {
        state: SpecState::Interrupted,
        message: format!("interrupted: {cause}"),
        // The start time is unknown. A zero time would put the spec at the top of the log.
        start_time: end,
        end_time: end,
        parallel_process: i64::from(process),
        output,
    }
}

fn not_run_substitute(message: String) -> SyntheticOutcome {
    SyntheticOutcome {
        state: SpecState::Skipped,
        message,
        start_time: GoTime::zero(),
        end_time: GoTime::zero(),
        parallel_process: 0,
        output: String::new(),
    }
}
