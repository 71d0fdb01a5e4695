//! Commands from coordinators and workers: read, and applied one after the other.

use multibeam_ledger::Ledger;
use multibeam_model::attachment::Attachment;
use multibeam_model::command::Command;

pub(crate) fn check(data: &[u8]) {
    let mut ledger = Ledger::default();
    for bytes in crate::parts::split(data) {
        if let Ok((attachment, _)) = Attachment::decode(bytes) {
            let _ = ledger.attach(ledger.applied() + 1, &attachment);
        }
        let Ok(command) = Command::decode(bytes) else { continue };
        assert_eq!(Command::decode(&command.encode()).as_ref().ok(), Some(&command));
        let index = ledger.applied() + 1;
        let _ = ledger.apply(index, &command);
    }
    let again = Ledger::from_snapshot(&ledger.snapshot()).expect("what was written is read");
    assert_eq!(again.hash(), ledger.hash());
}
