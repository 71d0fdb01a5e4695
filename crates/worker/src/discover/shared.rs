//! Lets the workers in one program share a discovery. Each would start the suite again otherwise, and could find other names.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use multibeam_ginkgo::catalog::Catalog;
use sha2::{Digest as _, Sha256};

use super::Discovery;
use super::cache::CacheKey;

/// Whoever has this lock discovers a suite. It says whether one who had it before has done so.
type DiscoveryLock = tokio::sync::Mutex<bool>;

/// The digests of the catalogs that this program has made for runs that it was about to start.
static SHARED_CATALOGS: Mutex<BTreeSet<[u8; 32]>> = Mutex::new(BTreeSet::new());

/// The discoveries that are in progress.
static IN_PROGRESS: Mutex<BTreeMap<CacheKey, Weak<DiscoveryLock>>> = Mutex::new(BTreeMap::new());

/// Lets the workers in this program use a discovery that was made for their run.
pub(crate) fn share_with_workers(discovery: &Discovery) {
    let digest = digest(&discovery.catalog);
    SHARED_CATALOGS.lock().unwrap_or_else(PoisonError::into_inner).insert(digest);
}

pub(super) fn is_shared(catalog: &Catalog) -> bool {
    let digest = digest(catalog);
    SHARED_CATALOGS.lock().unwrap_or_else(PoisonError::into_inner).contains(&digest)
}

/// The lock of all who want the same discovery now.
pub(super) fn lock_for(key: &CacheKey) -> Arc<DiscoveryLock> {
    let mut in_progress = IN_PROGRESS.lock().unwrap_or_else(PoisonError::into_inner);
    in_progress.retain(|_, discovery_lock| discovery_lock.strong_count() > 0);
    let discovery_lock = in_progress.get(key).and_then(Weak::upgrade).unwrap_or_default();
    in_progress.insert(key.clone(), Arc::downgrade(&discovery_lock));
    discovery_lock
}

fn digest(catalog: &Catalog) -> [u8; 32] {
    Sha256::digest(catalog.to_json()).into()
}
