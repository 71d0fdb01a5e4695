//! A target's result counts according to the ledger, for clients that watch a run.
//!
//! Events can be lost with their worker, but reports are durable. The final counts therefore come from the ledger.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::{AttemptId, ClusterId};
use crate::outcome::SpecState;

/// How the specs of a target have ended so far, according to the ledger.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename = "Counted", rename_all = "camelCase")]
pub struct LedgerCounts {
    /// How many selected specs ended in each state, without those that did not run.
    pub states: BTreeMap<SpecState, u32>,
    /// Attempts that were lost.
    pub lost_attempts: u32,
    /// Suite nodes that failed.
    pub failed_suite_nodes: u32,
    /// Specs that failed, and those failed suite nodes that workers have reported.
    pub failures: Vec<Failure>,
}

/// One failure.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Failure {
    /// The attempt that reported it; `None` for suite nodes.
    #[serde(default)]
    pub attempt: Option<AttemptId>,
    /// The spec's full text, or the suite node's name.
    pub spec: String,
    /// The own text of a suite node, which only reporting nodes have.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub node_text: String,
    /// The spec's state.
    pub state: SpecState,
    /// Where the spec ran.
    pub cluster: ClusterId,
    /// The failure's first lines.
    pub message: String,
    /// Whether the suite reported no state because all attempts were lost, other than by a forced cancellation.
    #[serde(default)]
    pub lost: bool,
}
