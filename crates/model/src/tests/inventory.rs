//! Tests how the process inventory lists truncated output.

use crate::ids::{ProcessId, ProcessNumber, RunId, SessionId, TargetId};
use crate::incident::OutputCut;
use crate::inventory::ProcessInventory;
use crate::link::{ProcessEvent, ProcessOrder, StartProcess};
use crate::time::Moment;

#[test]
fn only_the_newest_count_of_lost_output_is_listed() {
    let process = ProcessId { session: SessionId(1), number: ProcessNumber(1), incarnation: 1 };
    let (run, now) = (RunId::from("r"), Moment(0));
    let mut inventory = ProcessInventory::default();
    let (target, serial_share) = (TargetId(0), Vec::new());
    let start = StartProcess { target, total: 2, serial_share, facts: Vec::new() };
    inventory.note_order(&run, process, &ProcessOrder::Start(start));
    let cut = |bytes| ProcessEvent::OutputCut(OutputCut { bytes, error: String::new() });
    for event in [cut(1), ProcessEvent::Aborted, cut(7)] {
        inventory.note_event(&run, process, &event, now);
    }
    let (_, state) = inventory.processes(now).remove(0);
    assert_eq!(state.news, [ProcessEvent::Aborted, cut(7)]);
}
