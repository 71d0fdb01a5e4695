//! Finds out whether a suite can pass. [`doctor`] only reads the cluster. [`pull`] and [`probe`] start pods, to try
//! images and the network. [`host`] looks at this machine. All of them report [`Finding`](doctor::Finding)s.

pub mod doctor;
pub mod host;
pub mod probe;
pub mod pull;

/// The current time in milliseconds since 1970.
pub(crate) fn unix_millis() -> u64 {
    jiff::Timestamp::now().as_millisecond().try_into().unwrap_or_default()
}
