//! The hash of the state, which is used to compare replicas.
//!
//! It is computed often, of a state with many runs, few of which change. So it is the hash of the runs' own
//! hashes, and those of unchanged runs are kept.

use std::collections::BTreeMap;

use multibeam_model::RunId;
use serde::Serialize;
use sha2::{Digest, Sha256};

use crate::Ledger;

pub(crate) type Hash = [u8; 32];

/// The hashes of parts that have not changed since.
#[derive(Clone, Debug, Default)]
pub(crate) struct Digests {
    runs: BTreeMap<RunId, Hash>,
    expectations: Option<Hash>,
}

/// Digests are derived from the state, so they do not matter when two states are compared.
impl PartialEq for Digests {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Digests {}

impl Digests {
    /// Drops the digest of a run that has changed or is gone.
    pub(crate) fn forget(&mut self, run: &RunId) {
        self.runs.remove(run);
    }

    /// The history, a plan, or an incident has changed.
    pub(crate) fn forget_expectations(&mut self) {
        self.expectations = None;
    }
}

impl Ledger {
    /// SHA-256 of the whole state. Equal on all replicas that have applied the same commands.
    #[must_use]
    pub fn hash(&self) -> Hash {
        let mut digest = Sha256::new();
        digest.update(encode(&(self.applied, self.format, &self.members, &self.claim)));
        for (id, run) in &self.runs {
            // The record of a run contains its id.
            digest.update(self.digests.runs.get(id).copied().unwrap_or_else(|| hash_of(run)));
        }
        // If this is empty, nothing is added, so that members with an earlier version get the same hash.
        if !self.expectations.is_empty() {
            digest.update(self.digests.expectations.unwrap_or_else(|| hash_of(&self.expectations)));
        }
        digest.finalize().into()
    }

    /// Hashes the state, and keeps the hashes of the parts for the next time.
    pub(crate) fn hash_and_keep(&mut self) -> Hash {
        let Self { runs, expectations, digests, .. } = self;
        for (id, run) in runs {
            if !digests.runs.contains_key(id) {
                digests.runs.insert(id.clone(), hash_of(run));
            }
        }
        digests.expectations.get_or_insert_with(|| hash_of(expectations));
        self.hash()
    }
}

fn hash_of(value: &impl Serialize) -> Hash {
    Sha256::digest(encode(value)).into()
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, Vec::new())
        .expect("writing to memory cannot fail and every type has a known shape")
}
