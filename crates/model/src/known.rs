//! The known failures of a run, as its coordinator gets them.

use serde::{Deserialize, Serialize};

/// A key beside those of a submitted [`RunSpec`](crate::run::RunSpec), which cannot get another field. Coordinators of
/// all releases store it as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFailures {
    /// For each target, the names of the specs as the user wrote them.
    #[serde(default, rename = "knownFailures", skip_serializing_if = "Vec::is_empty")]
    pub by_target: Vec<Vec<String>>,
}
