//! Lets the workers in one OS process share a discovery (the listing of a suite's specs). Otherwise each worker would
//! start the suite again, and could get different spec names.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use multibeam_ginkgo::catalog::Catalog;
use sha2::{Digest as _, Sha256};

use super::Discovery;
use super::cache::CacheKey;

/// Held while a suite is discovered. The value says whether a previous holder has completed the discovery.
type DiscoveryLock = tokio::sync::Mutex<bool>;

/// The digests of the catalogs (spec lists) that this OS process built for runs that it was about to start.
static SHARED_CATALOGS: Mutex<BTreeSet<[u8; 32]>> = Mutex::new(BTreeSet::new());

/// The discoveries that are in progress.
static IN_PROGRESS: Mutex<BTreeMap<CacheKey, Weak<DiscoveryLock>>> = Mutex::new(BTreeMap::new());

/// Lets the workers in this OS process reuse a discovery that was made for their run.
pub(crate) fn share_with_workers(discovery: &Discovery) {
    let digest = digest(&discovery.catalog);
    SHARED_CATALOGS.lock().unwrap_or_else(PoisonError::into_inner).insert(digest);
}

pub(super) fn is_shared(catalog: &Catalog) -> bool {
    let digest = digest(catalog);
    SHARED_CATALOGS.lock().unwrap_or_else(PoisonError::into_inner).contains(&digest)
}

/// The lock shared by all concurrent discoveries with this key.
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
