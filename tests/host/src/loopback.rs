//! Addresses for services that need each other's addresses before they listen, so that the system cannot
//! choose their ports.

use std::sync::atomic::{AtomicU32, Ordering};

/// How many addresses a test program may use. After that it would use those of another one.
const EACH: u32 = 64;

/// An unused address of this machine. All of 127.0.0.0/8 belongs to the loopback interface.
#[must_use]
pub fn loopback() -> String {
    static GIVEN: AtomicU32 = AtomicU32::new(0);
    let given = GIVEN.fetch_add(1, Ordering::Relaxed);
    assert!(given < EACH, "expected at most {EACH} addresses in a test program");
    let number = std::process::id() * EACH + given;
    let part = |divisor: u32| 1 + number / divisor % 250;
    format!("127.{}.{}.{}", part(250 * 250), part(250), part(1))
}
