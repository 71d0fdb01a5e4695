//! Generates the id and seed of a new run whose client does not specify them.

use crate::clock::wall_time;

/// The id of a new run: `YYYYMMDD-HHMMSS-xxxx` in UTC, so that ids sort by start time.
#[must_use]
pub fn new_run_id() -> String {
    let now = jiff::Timestamp::from_nanosecond(i128::from(wall_time().0)).unwrap_or_default();
    format!("{}-{:04x}", now.strftime("%Y%m%d-%H%M%S"), random_seed() & 0xffff)
}

/// A random seed that Ginkgo accepts: not negative, 31 bits.
#[must_use]
pub fn random_seed() -> i64 {
    use std::hash::{BuildHasher as _, Hasher as _};
    // The keys of a new hasher come from the system's random numbers.
    let hash = std::collections::hash_map::RandomState::new().build_hasher().finish();
    i64::from((hash >> 33) as u32 & 0x7fff_ffff)
}
