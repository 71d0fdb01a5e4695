//! Keeps ended runs compressed, so that years of them fit into memory.
//!
//! Runs are packed when the next one is created, so the newest is always at hand. A change unpacks its run. Only a
//! ledger with an id packs runs, because members of earlier releases could not compare their state with it.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_model::RunId;
use multibeam_model::record::{AttemptState, LedgerRunEntry, RunRecord};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::Ledger;
use crate::digest::Hash;
use crate::payloads::payload_indexes;

/// Packing the runs of an earlier release all at once would hold up the ledger. All members need the same number.
const MAX_PACKED_AT_ONCE: usize = 16;

/// What is known of a run without unpacking it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunSummary {
    /// Its id, times, and verdict.
    pub entry: LedgerRunEntry,
    /// Its name.
    pub name: String,
    /// How many of its attempts are in progress.
    pub live_attempts: u64,
    /// How many of its attempts were lost.
    pub lost_attempts: u64,
}

/// A run whose record is compressed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PackedRun {
    summary: RunSummary,
    /// The parts of its large payloads, as in the record.
    pub(crate) joined_parts: BTreeMap<u64, Vec<u64>>,
    /// The log index of its last payload.
    pub(crate) last_payload: u64,
    /// The hash of the record before compression, whose result may differ between releases.
    pub(crate) hash: Hash,
    record: Box<[u8]>,
}

impl RunSummary {
    fn of(run: &RunRecord) -> Self {
        let lost =
            run.attempts().filter(|(_, attempt)| matches!(attempt.state, AttemptState::Lost(_)));
        Self {
            entry: run.list_entry(),
            name: run.name(),
            live_attempts: run.live_attempts().count() as u64,
            lost_attempts: lost.count() as u64,
        }
    }
}

impl PackedRun {
    fn new(run: &RunRecord) -> Self {
        let bytes = run.encode();
        let record = zstd::bulk::compress(&bytes, zstd::DEFAULT_COMPRESSION_LEVEL);
        Self {
            summary: RunSummary::of(run),
            joined_parts: run.parts.joined.clone(),
            last_payload: payload_indexes(run).max().unwrap_or(0),
            hash: Sha256::digest(&bytes[1..]).into(),
            record: record.expect("compressing in memory cannot fail")[..].into(),
        }
    }

    pub(crate) fn unpack(&self) -> RunRecord {
        let record = zstd::decode_all(&self.record[..])
            .ok()
            .and_then(|bytes| RunRecord::decode(&bytes).ok());
        record.expect("a ledger has packed this run, and a snapshot has a checksum")
    }
}

impl Ledger {
    /// A run's record, as it is now. For an older run, this takes some milliseconds.
    pub fn run(&self, id: &RunId) -> Option<Arc<RunRecord>> {
        self.runs.get(id).cloned().or_else(|| Some(Arc::new(self.packed_runs.get(id)?.unpack())))
    }

    /// All runs, by id.
    pub fn runs(&self) -> Vec<RunSummary> {
        let packed = self.packed_runs.values().map(|run| run.summary.clone());
        let mut runs: Vec<_> =
            packed.chain(self.runs.values().map(|run| RunSummary::of(run))).collect();
        runs.sort_by(|a, b| a.entry.run.cmp(&b.entry.run));
        runs
    }

    /// The runs that have not ended, by id.
    pub fn unfinished_runs(&self) -> impl Iterator<Item = &RunId> {
        self.runs.values().filter(|run| run.ended.is_none()).map(|run| &run.run)
    }

    pub(crate) fn has_run(&self, id: &RunId) -> bool {
        self.runs.contains_key(id) || self.packed_runs.contains_key(id)
    }

    /// A run's record, for a change.
    pub(crate) fn run_mut(&mut self, id: &RunId) -> Option<&mut RunRecord> {
        if let Some(packed) = self.packed_runs.remove(id) {
            self.runs.insert(id.clone(), Arc::new(packed.unpack()));
        }
        self.hash_cache.invalidate_run(id);
        self.runs.get_mut(id).map(Arc::make_mut)
    }

    pub(crate) fn pack_ended_runs(&mut self) {
        if self.id.is_none() {
            return;
        }
        let ended = self.runs.extract_if(.., |_, run| run.ended.is_some());
        for (id, run) in ended.take(MAX_PACKED_AT_ONCE) {
            self.hash_cache.invalidate_run(&id);
            self.packed_runs.insert(id, Arc::new(PackedRun::new(&run)));
        }
    }
}
