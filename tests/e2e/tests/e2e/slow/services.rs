//! The three guarantees of docs/services.md, with real processes.

mod members;
mod readers;
mod waits;

use multibeam_e2e::RunFile;
use serde_json::json;

use crate::support::generated::{GeneratedSuite, it};

/// A suite whose only spec pauses the first time, until the test unpauses it.
fn pausing_suite() -> GeneratedSuite {
    GeneratedSuite::new(&[it("waits", &["pause", "pass"])])
}

/// A run on cluster a that notices a lost worker quickly, and never gives up by itself.
fn run_of(suite: &GeneratedSuite) -> RunFile {
    let limits = json!({"lease": "10s", "heartbeat": "1s", "grace": "2s", "noWorkerGiveUp": "1h"});
    suite.file().set(&["limits"], limits).target("t", &["a"])
}

/// Waits until this many specs have started.
fn wait_for_specs(suite: &GeneratedSuite, count: usize) {
    multibeam_e2e::wait_for("specs to start", || {
        (suite.runs_of("It").len() >= count).then_some(())
    });
}
