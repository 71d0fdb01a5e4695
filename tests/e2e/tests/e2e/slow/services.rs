//! The three guarantees of docs/services.md, with real processes.

mod ledgers;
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

/// A run on cluster a whose limits are too long to end any wait of a test.
fn run_of(suite: &GeneratedSuite) -> RunFile {
    let limits = json!({"lease": "10m", "heartbeat": "1s", "grace": "2s", "noWorkerGiveUp": "1h"});
    suite.file().set(&["limits"], limits).target("t", &["a"])
}

/// A run that notices a lost worker quickly.
fn short_lease_run_of(suite: &GeneratedSuite) -> RunFile {
    run_of(suite).set(&["limits", "lease"], "10s")
}

/// Waits until this many specs have started.
fn wait_for_specs(suite: &GeneratedSuite, count: usize) {
    multibeam_e2e::wait_for("specs to start", || {
        (suite.runs_of("It").len() >= count).then_some(())
    });
}
