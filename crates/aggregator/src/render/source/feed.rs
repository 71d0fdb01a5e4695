//! Streams a running target's spec reports, each as soon as it is final.

use std::collections::BTreeSet;

use multibeam_ledger::merge::{Item, PlannedGroup, merge};
use multibeam_model::record::PayloadRef;
use multibeam_model::{RunId, TargetId};
use tokio::sync::watch;

use super::{Origin, TargetReport};
use crate::handle::Handle;
use crate::render::{FileError, parse_run_spec, read_payload};

/// Yields each report of a target once. Its methods read the disk, and only work while the ledger is open.
#[derive(Clone, Debug)]
pub struct Feed {
    ledger: Handle,
    applied: watch::Receiver<u64>,
    run: RunId,
    target: TargetId,
    /// `None` until the suite is known.
    groups: Option<Vec<PlannedGroup>>,
    sent: BTreeSet<PayloadRef>,
}

/// One item of a [`Feed`].
#[derive(Clone, Copy, Debug)]
pub enum Piece<'a> {
    /// The report so far, once the suite is discovered. This is always the first item.
    Begin(&'a TargetReport),
    /// The JSON of a spec report. Specs that are not selected come first.
    Spec(&'a [u8]),
}

impl Feed {
    /// The feed of a target.
    #[must_use]
    pub fn new(ledger: &Handle, run: RunId, target: TargetId) -> Self {
        let (mut applied, sent) = (ledger.applied(), BTreeSet::new());
        applied.mark_changed();
        Self { ledger: ledger.clone(), applied, run, target, groups: None, sent }
    }

    /// Passes new items to `emit`.
    ///
    /// # Errors
    /// If something stored cannot be read.
    pub fn advance(&mut self, emit: &mut impl FnMut(Piece<'_>)) -> Result<(), FileError> {
        if !self.applied.has_changed().unwrap_or(false) {
            return Ok(());
        }
        self.applied.mark_unchanged();
        if self.groups.is_none() {
            let report = match self.open() {
                Err(FileError::NotDiscovered { .. }) => return Ok(()),
                report => report?,
            };
            emit(Piece::Begin(&report));
            for (_, origin) in &report.entries {
                if let Origin::Unselected(spec) = origin {
                    emit(Piece::Spec(report.dry_run_report(*spec)));
                }
            }
            self.groups = Some(report.discovery.catalog.planned());
        }
        let Some(record) = self.ledger.record(&self.run) else { return Ok(()) };
        let items = merge(&record, self.target, self.groups.as_deref().unwrap_or_default()).items;
        let received = items.into_iter().filter_map(|item| match item {
            Item::SuiteNode { payload, .. }
            | Item::FailedProcess { payload, .. }
            | Item::Spec { payload, .. } => Some(payload),
            _ => None,
        });
        // The set sorts the reports into arrival order.
        for reference in
            received.filter(|reference| self.sent.insert(*reference)).collect::<BTreeSet<_>>()
        {
            emit(Piece::Spec(&read_payload(&self.ledger, reference)?));
        }
        Ok(())
    }

    /// Emits the remaining items, including specs that left no report, and returns the whole report.
    ///
    /// # Errors
    /// If the suite is not known, or something stored cannot be read.
    pub fn end(mut self, emit: &mut impl FnMut(Piece<'_>)) -> Result<TargetReport, FileError> {
        self.applied.mark_changed();
        self.advance(emit)?;
        let report = self.open()?;
        for (_, origin) in &report.entries {
            if let Origin::Synthesized(..) = origin {
                emit(Piece::Spec(&report.load_report_json(origin)?));
            }
        }
        Ok(report)
    }

    fn open(&self) -> Result<TargetReport, FileError> {
        let record = self.ledger.record(&self.run);
        let record = record.ok_or_else(|| FileError::NoRun { run: self.run.clone() })?;
        TargetReport::open(&self.ledger, &record, &parse_run_spec(&record)?, self.target)
    }
}
