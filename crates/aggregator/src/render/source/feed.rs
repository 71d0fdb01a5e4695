//! Streams a running target's spec reports, each as soon as it is final.

use std::collections::BTreeSet;

use multibeam_ledger::merge::{MergedEntry, PlannedGroup, merge_target_reports};
use multibeam_model::record::PayloadRef;
use multibeam_model::{RunId, TargetId};
use tokio::sync::watch;

use super::{ReportOrigin, TargetReport};
use crate::handle::LedgerHandle;
use crate::render::{FileError, parse_run_spec, read_payload};

/// Yields each report of a target once. Its methods read the disk, and only work while the ledger is open.
#[derive(Clone, Debug)]
pub struct SpecReportFeed {
    ledger: LedgerHandle,
    applied_index: watch::Receiver<u64>,
    run: RunId,
    target: TargetId,
    /// The target's groups of specs; `None` until the suite's specs have been listed.
    groups: Option<Vec<PlannedGroup>>,
    sent: BTreeSet<PayloadRef>,
}

/// One item of a [`SpecReportFeed`].
#[derive(Clone, Copy, Debug)]
pub enum ReportFeedItem<'a> {
    /// The report so far, once the suite is discovered. This is always the first item.
    Begin(&'a TargetReport),
    /// The JSON of a spec report. Specs that are not selected come first.
    Spec(&'a [u8]),
}

impl SpecReportFeed {
    /// The feed of a target.
    pub fn new(ledger: &LedgerHandle, run: RunId, target: TargetId) -> Self {
        let mut applied = ledger.watch_applied_index();
        let sent = BTreeSet::new();
        applied.mark_changed();
        Self { ledger: ledger.clone(), applied_index: applied, run, target, groups: None, sent }
    }

    /// Passes new items to `emit`.
    ///
    /// # Errors
    /// If stored data cannot be read.
    pub fn advance(&mut self, emit: &mut impl FnMut(ReportFeedItem<'_>)) -> Result<(), FileError> {
        if !self.applied_index.has_changed().unwrap_or(false) {
            return Ok(());
        }
        self.applied_index.mark_unchanged();
        if self.groups.is_none() {
            let report = match self.open_report() {
                Err(FileError::NotDiscovered { .. }) => return Ok(()),
                report => report?,
            };
            emit(ReportFeedItem::Begin(&report));
            for (_, origin) in &report.entries {
                if let ReportOrigin::Unselected(spec) = origin {
                    emit(ReportFeedItem::Spec(report.dry_run_report(*spec)));
                }
            }
            self.groups = Some(report.discovery.catalog.planned_groups());
        }
        let Some(record) = self.ledger.run_record(&self.run) else { return Ok(()) };
        let items =
            merge_target_reports(&record, self.target, self.groups.as_deref().unwrap_or_default())
                .items;
        let received = items.into_iter().filter_map(|item| match item {
            MergedEntry::SuiteNode { payload, .. }
            | MergedEntry::FailedProcess { payload, .. }
            | MergedEntry::Spec { payload, .. } => Some(payload),
            _ => None,
        });
        // The set sorts the reports into arrival order.
        for reference in
            received.filter(|reference| self.sent.insert(*reference)).collect::<BTreeSet<_>>()
        {
            emit(ReportFeedItem::Spec(&read_payload(&self.ledger, reference)?));
        }
        Ok(())
    }

    /// Emits the remaining items, including specs that left no report, and returns the whole report.
    ///
    /// # Errors
    /// If the suite is not known, or stored data cannot be read.
    pub fn end(
        mut self,
        emit: &mut impl FnMut(ReportFeedItem<'_>),
    ) -> Result<TargetReport, FileError> {
        self.applied_index.mark_changed();
        self.advance(emit)?;
        let report = self.open_report()?;
        for (_, origin) in &report.entries {
            if let ReportOrigin::Synthesized(..) = origin {
                emit(ReportFeedItem::Spec(&report.load_report_json(origin)?));
            }
        }
        Ok(report)
    }

    fn open_report(&self) -> Result<TargetReport, FileError> {
        let record = self.ledger.run_record(&self.run);
        let record = record.ok_or_else(|| FileError::NoRun { run: self.run.clone() })?;
        TargetReport::open(&self.ledger, &record, &parse_run_spec(&record)?, self.target)
    }
}
