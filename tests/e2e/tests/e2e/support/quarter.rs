//! A quarter of the suite that imitates the conformance tests. Each spec costs much CPU time in unoptimized services,
//! and fault injection only needs a run that lasts long enough.

use multibeam_e2e::{RunFile, suites};
use serde_json::json;

/// How many specs it has. Eight of them are serial.
pub(crate) const SPECS: usize = 106;

/// A run file without targets. The parallel specs sleep for 712 s in all, divided by `scale`.
pub(crate) fn run_file(scale: u32) -> RunFile {
    RunFile::new(&suites::shaped(suites::KUBERNETES))
        .env("SHAPED_SCALE", &scale.to_string())
        .set(&["suite", "focus"], json!([r"\[sig-(apps|auth|cli|network)\]"]))
        // With long specs, some processes would end no spec for most of the run.
        .set(&["suite", "skip"], json!(["CronJob|StatefulSet"]))
}
