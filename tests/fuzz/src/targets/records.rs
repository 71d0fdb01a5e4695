//! Fuzzes parsing Multibeam's own result files, which `merge` and `report` read.

use multibeam_evidence::cause::{ReportedFailure, find_infrastructure_cause};
use multibeam_evidence::message::condense_object_dumps;
use multibeam_evidence::record;
use multibeam_run_format::triage::Triage;
use multibeam_shards::command::{LocatedCommandRecord, assess_commands};
use multibeam_shards::merge::{Invocation, Job, group_into_targets};
use multibeam_shards::{MergeRecord, ShardRecord};
use serde_json::Value;

pub(crate) fn check(data: &[u8]) -> bool {
    let is_merged = MergeRecord::read(data).is_ok();
    let is_triage = serde_json::from_slice::<Triage>(data).is_ok();
    [is_merged, is_triage, shard(data), evidence(data), command(data)].contains(&true)
}

fn shard(data: &[u8]) -> bool {
    let Ok(record) = ShardRecord::read(data) else { return false };
    let job = Job {
        record: Some(record),
        summary: Err(String::new()),
        timeline: Default::default(),
        plugins: Default::default(),
    };
    assert!(
        group_into_targets(&[job], &[Invocation::default()])
            .iter()
            .all(|target| target.parts.len() == 1)
    );
    true
}

fn evidence(data: &[u8]) -> bool {
    let Ok(evidence) = record::Evidence::read(data) else {
        return false;
    };
    let Some(spec) = &evidence.spec else { return false };
    let text = String::from_utf8_lossy(data);
    let _ = find_infrastructure_cause(
        ReportedFailure { message: &condense_object_dumps(&text), log: &text, at: spec.to },
        spec,
        &evidence,
    );
    true
}

/// A `.job` file. Its hash is not checked, because that would refuse every damaged record.
fn command(data: &[u8]) -> bool {
    let Ok(Value::Object(mut file)) = serde_json::from_slice(data) else { return false };
    let Some(Ok(record)) = file.remove("command").map(serde_json::from_value) else { return false };
    let _ = assess_commands(vec![LocatedCommandRecord::new(record, String::new(), false)], &[]);
    true
}
