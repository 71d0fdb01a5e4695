//! Fuzzes decoding a run record from an aggregator, and a coordinator's takeover of that run.

use std::time::Duration;

use multibeam_model::record::{LedgerRunEntry, RunRecord};
use multibeam_sched::RecoveredRun;

pub(crate) fn check(data: &[u8]) -> bool {
    let entry = LedgerRunEntry::decode(data);
    if let Ok(entry) = &entry {
        assert_eq!(
            &LedgerRunEntry::decode(&entry.encode()).expect("what was written is read"),
            entry
        );
    }
    let Ok(record) = RunRecord::decode(data) else { return entry.is_ok() };
    assert_eq!(RunRecord::decode(&record.encode()).expect("what was written is read"), record);
    let _ = (record.list_entry(), record.live_attempts().count(), record.queued());
    let _ = RecoveredRun::take_over(&record, Duration::from_secs(60));
    true
}
