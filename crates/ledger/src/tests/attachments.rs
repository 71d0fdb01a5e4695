//! Tests attachment quotas, versions, and snapshot compatibility.

use multibeam_model::attachment::{
    Attachment, AttachmentKey, MAX_PAYLOAD_BYTES, MIN_CHARGED_BYTES, QuotaCategory,
};
use multibeam_model::command::{Command, Decision, Refusal, Reply};
use multibeam_model::{TargetId, Timestamp};

use super::{Fixture, TARGET, run};
use crate::Ledger;

const FULL: Reply = Reply::Refused(Refusal::Conflict);

impl Fixture {
    fn attach(&mut self, key: AttachmentKey, version: u64, bytes: usize) -> (Reply, Option<u64>) {
        self.index += 1;
        let attachment = Attachment { run: run(), key, version, payload: vec![7; bytes] };
        self.ledger.apply_attachment(self.index, &attachment)
    }

    fn add_file(&mut self, category: QuotaCategory, id: u64, bytes: usize) -> Reply {
        self.attach(AttachmentKey::File { target: TARGET, category, id }, 0, bytes).0
    }
}

#[test]
fn a_full_quota_does_not_affect_the_other_quotas() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.add_file(QuotaCategory::Evidence, 0, MAX_PAYLOAD_BYTES + 1), FULL);
    let large = (0..)
        .take_while(|id| fixture.add_file(QuotaCategory::Evidence, *id, 1 << 20) == Reply::Done);
    assert_eq!(large.count() << 20, QuotaCategory::Evidence.quota_bytes());
    assert_eq!(fixture.add_file(QuotaCategory::Evidence, 0, 1 << 20), Reply::Duplicate);
    let empty =
        (0..).take_while(|id| fixture.add_file(QuotaCategory::Causes, *id, 0) == Reply::Done);
    assert_eq!(empty.count() * MIN_CHARGED_BYTES, QuotaCategory::Causes.quota_bytes());
}

#[test]
fn a_later_version_replaces_an_earlier_one_and_reuses_its_quota() {
    let mut fixture = Fixture::new();
    let quota = QuotaCategory::Records.quota_bytes();
    assert_eq!(fixture.attach(AttachmentKey::Plan, 1, quota), (Reply::Done, None));
    let first = fixture.index;
    assert_eq!(fixture.attach(AttachmentKey::Plan, 3, quota), (Reply::Done, Some(first)));
    let second = fixture.index;
    assert_eq!(fixture.attach(AttachmentKey::Plan, 2, 1), (Reply::Duplicate, None));
    assert_eq!(fixture.ledger.payload_log_indexes(first..), [second]);
    assert_eq!(fixture.ledger.attachment_log_indexes(&run(), None), [second]);
    assert_eq!(fixture.ledger.attachment_log_indexes(&run(), Some(TARGET)), [0; 0]);
}

#[test]
fn the_state_has_the_new_format_only_as_long_as_a_run_has_attachments() {
    let mut fixture = Fixture::new();
    let mut plain = Fixture::new();
    fixture.ledger.hash_and_cache();
    fixture.add_file(QuotaCategory::Causes, 1, 10);
    plain.apply(Command::Raise { format: 1 });
    assert_ne!(fixture.ledger.hash(), plain.ledger.hash());
    let bytes = fixture.ledger.snapshot();
    assert_eq!(bytes[0], 5);
    assert_eq!(Ledger::from_snapshot(&bytes).unwrap(), fixture.ledger);

    for fixture in [&mut fixture, &mut plain] {
        fixture.decide(Decision::EndRun { at: Timestamp(9) });
        assert_eq!(fixture.apply(Command::Expire { runs: vec![run()] }), Reply::Done);
    }
    assert_eq!(fixture.ledger.snapshot(), plain.ledger.snapshot());
    assert_eq!(fixture.add_file(QuotaCategory::Causes, 1, 10), Reply::Refused(Refusal::NoSuchRun));
}

/// Entries of format 4, as users' logs have them. Postcard stores no names, so a field or a variant
/// that moves would give them another meaning.
#[test]
fn stored_attachments_keep_their_meaning() {
    let file = |category| AttachmentKey::File { target: TargetId(2), category, id: 3 };
    let keys: [(&[u8], AttachmentKey); 7] = [
        (&[0], AttachmentKey::Plan),
        (&[1, 6], AttachmentKey::Timeline { since: Timestamp(3) }),
        (&[2, 2, 0, 3], file(QuotaCategory::Records)),
        (&[2, 2, 1, 3], file(QuotaCategory::Causes)),
        (&[2, 2, 2, 3], file(QuotaCategory::Evidence)),
        (&[2, 2, 3, 3], file(QuotaCategory::SuiteFiles)),
        (&[3, 2, 5], AttachmentKey::LeftOut { target: TargetId(2), holder: 5 }),
    ];
    for (bytes, key) in keys {
        let stored = [b"\x04\x01r", bytes, b"\x09\x02ab"].concat();
        let attachment = Attachment { run: run(), key, version: 9, payload: b"ab".to_vec() };
        assert_eq!(Attachment::decode(&stored).unwrap().0, attachment);
        assert_eq!(attachment.encode(), stored);
    }
}

/// A state of format 5 ends with its attachments: one run, with one plan.
#[test]
fn stored_attachment_slots_keep_their_meaning() {
    let mut fixture = Fixture::new();
    fixture.attach(AttachmentKey::Plan, 9, 1);
    let index = u8::try_from(fixture.index).unwrap();
    let varint_4096 = [0x80, 0x20];
    let stored = [&[1, 1, b'r', 1, 0, index, 9][..], &varint_4096].concat();
    let state = fixture.ledger.snapshot();
    assert_eq!(state[state.len() - stored.len()..], stored);
}
