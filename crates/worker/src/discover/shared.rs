//! Lets the workers in one program share a discovery. Each would start the suite again otherwise, and could find other names.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use multibeam_ginkgo::catalog::Catalog;
use sha2::{Digest as _, Sha256};

use super::Discovery;
use super::cache::Key;

/// Whoever has this lock discovers a suite. It says whether one who had it before has done so.
type Turn = tokio::sync::Mutex<bool>;

/// The digests of the catalogs that this program has made for runs that it was about to start.
static MADE_FOR_RUNS: Mutex<BTreeSet<[u8; 32]>> = Mutex::new(BTreeSet::new());

/// The discoveries that are in progress.
static UNDER_WAY: Mutex<BTreeMap<Key, Weak<Turn>>> = Mutex::new(BTreeMap::new());

/// Lets the workers in this program use a discovery that was made for their run.
pub(crate) fn share_with_workers(found: &Discovery) {
    let digest = digest(&found.catalog);
    MADE_FOR_RUNS.lock().unwrap_or_else(PoisonError::into_inner).insert(digest);
}

pub(super) fn is_shared(catalog: &Catalog) -> bool {
    let digest = digest(catalog);
    MADE_FOR_RUNS.lock().unwrap_or_else(PoisonError::into_inner).contains(&digest)
}

/// The lock of all who want the same discovery now.
pub(super) fn turn(key: &Key) -> Arc<Turn> {
    let mut under_way = UNDER_WAY.lock().unwrap_or_else(PoisonError::into_inner);
    under_way.retain(|_, turn| turn.strong_count() > 0);
    let turn = under_way.get(key).and_then(Weak::upgrade).unwrap_or_default();
    under_way.insert(key.clone(), Arc::downgrade(&turn));
    turn
}

fn digest(catalog: &Catalog) -> [u8; 32] {
    Sha256::digest(catalog.to_json()).into()
}
