//! Random numbers for ids, seeds, and jitter. They are not suitable for secrets.

use std::hash::{BuildHasher as _, RandomState};

/// 64 random bits.
pub fn bits() -> u64 {
    // The keys of each `RandomState` differ, and come from the system's random numbers.
    RandomState::new().hash_one(0_u8)
}
