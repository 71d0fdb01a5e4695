//! What a run that waits for workers warns of.

use serde::{Deserialize, Serialize};

/// The clusters for whose workers a run waits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerWait {
    /// The run's clusters without a worker.
    pub missing: Vec<String>,
    /// All clusters that have a worker, once the coordinator has named them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub present: Option<Vec<String>>,
}

impl WorkerWait {
    /// The warnings for people.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings =
            vec![format!("waiting for a worker of cluster {}", self.missing.join(", "))];
        if let Some(present) = &self.present {
            let names = if present.is_empty() { "none".to_owned() } else { present.join(", ") };
            warnings.push(format!("clusters with a worker: {names}"));
        }
        warnings
    }
}
