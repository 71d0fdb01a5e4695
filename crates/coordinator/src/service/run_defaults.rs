//! Generates the id and seed of a new run whose client does not specify them.

use multibeam_rt::random;

use crate::clock::wall_time;

/// The id of a new run: `YYYYMMDD-HHMMSS-xxxx` in UTC, so that ids sort by start time.
pub fn new_run_id() -> String {
    let now = jiff::Timestamp::from_nanosecond(i128::from(wall_time().0)).unwrap_or_default();
    format!("{}-{:04x}", now.strftime("%Y%m%d-%H%M%S"), random::bits() & 0xffff)
}

/// A random seed that Ginkgo accepts: not negative, 31 bits.
pub fn random_seed() -> i64 {
    (random::bits() >> 33).cast_signed()
}
