//! Passes a run's known failures (specs that may fail without failing the CI job) to its coordinator.

use serde::{Deserialize, Serialize};

/// Sent as an extra key in the JSON of a [`RunSpec`](crate::run::RunSpec), because a new field in that struct would
/// break its public API. Coordinators of all releases store the key unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFailures {
    /// The spec names as the user wrote them: one list per target, in the order of the run's targets.
    #[serde(default, rename = "knownFailures", skip_serializing_if = "Vec::is_empty")]
    pub by_target: Vec<Vec<String>>,
}
