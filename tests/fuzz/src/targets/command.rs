//! Fuzzes decoding ledger commands and attachments from coordinators and workers, and applying them in order.

use multibeam_ledger::Ledger;
use multibeam_model::attachment::Attachment;
use multibeam_model::command::Command;
use multibeam_model::reopen::ReopenEntry;

pub(crate) fn check(data: &[u8]) -> bool {
    let mut ledger = Ledger::default();
    let entries = crate::parts::split(data);
    let mut all_decoded = !entries.is_empty();
    for entry in entries {
        all_decoded &= apply(&mut ledger, entry);
    }
    let restored = Ledger::from_snapshot(&ledger.snapshot()).expect("what was written is read");
    assert_eq!(restored.hash(), ledger.hash());
    all_decoded
}

/// Applies an entry of the log. Returns whether it could be read.
pub(crate) fn apply(ledger: &mut Ledger, entry: &[u8]) -> bool {
    let index = ledger.applied_index() + 1;
    if let Ok((attachment, _)) = Attachment::decode(entry) {
        let _ = ledger.apply_attachment(index, &attachment);
        return true;
    }
    if let Ok(reopen) = ReopenEntry::decode(entry) {
        let _ = ledger.apply_reopen_entry(index, &reopen);
        return true;
    }
    let Ok(command) = Command::decode(entry) else { return false };
    assert_eq!(Command::decode(&command.encode()).as_ref().ok(), Some(&command));
    let _ = ledger.apply(index, &command);
    true
}
