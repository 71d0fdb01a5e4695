//! Whether a run probes its clusters, that is, starts a few pods to check networking, DNS, admission, and controllers.

/// How a run uses probes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The run does not probe its clusters.
    Off,
    /// The run warns about the faults that its probes find.
    Warn,
    /// The run warns, and ends if its first probe finds a fault.
    Require,
}
