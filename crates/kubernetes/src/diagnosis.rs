//! Preflight checks of whether a suite can pass. [`doctor`] only reads the cluster. [`pull`] and [`probe`] start pods
//! to test image pulls and networking. [`host`] checks this machine. All of them report [`Finding`](doctor::Finding)s.

pub(crate) mod admission;
pub mod doctor;
pub mod host;
pub mod probe;
pub mod pull;

/// The current time in milliseconds since 1970.
pub(crate) fn unix_millis() -> u64 {
    jiff::Timestamp::now().as_millisecond().try_into().unwrap_or_default()
}
