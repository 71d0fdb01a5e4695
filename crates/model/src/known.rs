//! Passes a run's known failures (specs that may fail without failing the CI job) to its coordinator.

use serde::{Deserialize, Serialize};

/// An extra JSON key of a submitted [`RunSpec`](crate::run::RunSpec), which cannot get another field. Coordinators of
/// all releases store it unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFailures {
    /// For each target, the names of the specs as the user wrote them.
    #[serde(default, rename = "knownFailures", skip_serializing_if = "Vec::is_empty")]
    pub by_target: Vec<Vec<String>>,
}
