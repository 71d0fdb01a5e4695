//! Hashes the ledger's state, so that replicas can check that they agree.
//!
//! The hash is computed often, and few runs change between computations. The state's hash is therefore built from
//! cached per-run hashes.

use std::collections::BTreeMap;

use multibeam_model::RunId;
use multibeam_model::binary;
use serde::Serialize;
use sha2::{Digest, Sha256};

use crate::Ledger;

pub(crate) type Hash = [u8; 32];

/// Cached hashes of the unchanged parts of the state.
#[derive(Clone, Debug, Default)]
pub(crate) struct HashCache {
    runs: BTreeMap<RunId, Hash>,
    supplement: Option<Hash>,
}

/// The cache is derived from the state, so it is ignored when two states are compared.
impl PartialEq for HashCache {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for HashCache {}

impl HashCache {
    /// Drops the cached hash of a run that was changed or deleted.
    pub(crate) fn invalidate_run(&mut self, run: &RunId) {
        self.runs.remove(run);
    }

    /// Drops the cached hash of the supplement: the timing history, forecasts, and incidents.
    pub(crate) fn invalidate_supplement(&mut self) {
        self.supplement = None;
    }
}

impl Ledger {
    /// SHA-256 of the whole state. Equal on all replicas that have applied the same commands.
    pub fn hash(&self) -> Hash {
        let mut digest = Sha256::new();
        digest.update(encode(&(self.applied, self.format, &self.members, &self.claim)));
        for id in self.runs.keys() {
            // The id need not be hashed separately, because the run's record contains it.
            digest
                .update(self.hash_cache.runs.get(id).copied().unwrap_or_else(|| self.hash_run(id)));
        }
        // An empty supplement is left out, so that members with an earlier version get the same hash.
        if !self.supplement.is_empty() {
            digest.update(self.hash_cache.supplement.unwrap_or_else(|| hash_of(&self.supplement)));
        }
        if let Some(id) = self.id {
            digest.update(id.to_le_bytes());
        }
        for (id, run) in &self.packed_runs {
            digest.update(encode(&(run.hash, self.attachments.get(id))));
        }
        digest.finalize().into()
    }

    /// Hashes the state, and keeps the hashes of the parts for the next time.
    pub(crate) fn hash_and_cache(&mut self) -> Hash {
        for id in self.runs.keys() {
            if !self.hash_cache.runs.contains_key(id) {
                let hash = self.hash_run(id);
                self.hash_cache.runs.insert(id.clone(), hash);
            }
        }
        self.hash_cache.supplement.get_or_insert_with(|| hash_of(&self.supplement));
        self.hash()
    }

    /// Hashes a run with its attachments. A run without attachments must hash exactly as in releases that predate
    /// attachments.
    fn hash_run(&self, id: &RunId) -> Hash {
        match self.attachments.get(id) {
            Some(attached) => hash_of(&(&self.runs[id], attached)),
            None => hash_of(&self.runs[id]),
        }
    }
}

fn hash_of(value: &impl Serialize) -> Hash {
    Sha256::digest(encode(value)).into()
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    binary::append(Vec::new(), value)
}
