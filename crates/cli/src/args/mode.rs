//! The values of `--mode`, named as in `sonobuoy run --mode`.

use clap::ValueEnum;
use multibeam_runfile::Mode;

/// A selection of specs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ModeArg {
    /// All conformance tests, as a certified run. Only this mode can be used for certification.
    CertifiedConformance,
    /// Conformance tests that do not disrupt other workloads on the cluster.
    NonDisruptiveConformance,
    /// Conformance tests that are not serial, slow, or disruptive.
    ConformanceLite,
    /// A single test, which creates a pod and deletes it.
    Quick,
}

impl From<ModeArg> for Mode {
    fn from(mode: ModeArg) -> Self {
        match mode {
            ModeArg::CertifiedConformance => Self::CertifiedConformance,
            ModeArg::NonDisruptiveConformance => Self::NonDisruptiveConformance,
            ModeArg::ConformanceLite => Self::ConformanceLite,
            ModeArg::Quick => Self::Quick,
        }
    }
}
