//! Fuzzes decoding a run record from an aggregator, and a coordinator's takeover of that run.

use std::time::Duration;

use multibeam_model::record::{RunLine, RunRecord};
use multibeam_sched::RecoveredRun;

pub(crate) fn check(data: &[u8]) -> bool {
    let line = RunLine::decode(data);
    if let Ok(line) = &line {
        assert_eq!(&RunLine::decode(&line.encode()).expect("what was written is read"), line);
    }
    let Ok(record) = RunRecord::decode(data) else { return line.is_ok() };
    assert_eq!(RunRecord::decode(&record.encode()).expect("what was written is read"), record);
    let _ = (record.line(), record.live().count(), record.queued());
    let _ = RecoveredRun::take_over(&record, Duration::from_secs(60));
    true
}
