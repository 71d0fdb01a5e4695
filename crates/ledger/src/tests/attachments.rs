//! Tests attachment quotas, versions, and snapshot compatibility.

use multibeam_model::attachment::{
    Attachment, AttachmentSubject, MAX_PAYLOAD_BYTES, MIN_CHARGED_BYTES, QuotaCategory,
};
use multibeam_model::command::{Command, Decision, Refusal, Reply};
use multibeam_model::{TargetId, Timestamp};

use super::{Fixture, TARGET, run};
use crate::Ledger;

const FULL: Reply = Reply::Refused(Refusal::Conflict);

impl Fixture {
    fn attach(
        &mut self,
        subject: AttachmentSubject,
        version: u64,
        bytes: usize,
    ) -> (Reply, Option<u64>) {
        self.index += 1;
        let attachment = Attachment { run: run(), subject, version, payload: vec![7; bytes] };
        self.ledger.attach(self.index, &attachment)
    }

    fn add_file(&mut self, share: QuotaCategory, id: u64, bytes: usize) -> Reply {
        self.attach(AttachmentSubject::File { target: TARGET, share, id }, 0, bytes).0
    }
}

#[test]
fn a_full_quota_does_not_affect_the_other_quotas() {
    let mut bench = Fixture::new();
    assert_eq!(bench.add_file(QuotaCategory::Evidence, 0, MAX_PAYLOAD_BYTES + 1), FULL);
    let large =
        (0..).take_while(|id| bench.add_file(QuotaCategory::Evidence, *id, 1 << 20) == Reply::Done);
    assert_eq!(large.count() << 20, QuotaCategory::Evidence.quota_bytes());
    assert_eq!(bench.add_file(QuotaCategory::Evidence, 0, 1 << 20), Reply::Duplicate);
    let empty = (0..).take_while(|id| bench.add_file(QuotaCategory::Causes, *id, 0) == Reply::Done);
    assert_eq!(empty.count() * MIN_CHARGED_BYTES, QuotaCategory::Causes.quota_bytes());
}

#[test]
fn a_later_version_replaces_an_earlier_one_and_reuses_its_quota() {
    let mut bench = Fixture::new();
    let room = QuotaCategory::Records.quota_bytes();
    assert_eq!(bench.attach(AttachmentSubject::Plan, 1, room), (Reply::Done, None));
    let first = bench.index;
    assert_eq!(bench.attach(AttachmentSubject::Plan, 3, room), (Reply::Done, Some(first)));
    let second = bench.index;
    assert_eq!(bench.attach(AttachmentSubject::Plan, 2, 1), (Reply::Duplicate, None));
    assert_eq!(bench.ledger.payloads(first..), [second]);
    assert_eq!(bench.ledger.attachments(&run(), None), [second]);
    assert_eq!(bench.ledger.attachments(&run(), Some(TARGET)), [0; 0]);
}

#[test]
fn the_state_has_the_new_format_only_as_long_as_a_run_has_attachments() {
    let mut bench = Fixture::new();
    let mut plain = Fixture::new();
    bench.ledger.hash_and_cache();
    bench.add_file(QuotaCategory::Causes, 1, 10);
    plain.apply(Command::Raise { format: 1 });
    assert_ne!(bench.ledger.hash(), plain.ledger.hash());
    let bytes = bench.ledger.snapshot();
    assert_eq!(bytes[0], 5);
    assert_eq!(Ledger::from_snapshot(&bytes).unwrap(), bench.ledger);

    for bench in [&mut bench, &mut plain] {
        bench.decide(Decision::EndRun { at: Timestamp(9) });
        assert_eq!(bench.apply(Command::Expire { runs: vec![run()] }), Reply::Done);
    }
    assert_eq!(bench.ledger.snapshot(), plain.ledger.snapshot());
    assert_eq!(bench.add_file(QuotaCategory::Causes, 1, 10), Reply::Refused(Refusal::NoSuchRun));
}

/// Entries of format 4, as users' logs have them. Postcard stores no names, so a field or a variant
/// that moves would give them another meaning.
#[test]
fn stored_attachments_keep_their_meaning() {
    let file = |share| AttachmentSubject::File { target: TargetId(2), share, id: 3 };
    let subjects: [(&[u8], AttachmentSubject); 7] = [
        (&[0], AttachmentSubject::Plan),
        (&[1, 6], AttachmentSubject::Timeline { since: Timestamp(3) }),
        (&[2, 2, 0, 3], file(QuotaCategory::Records)),
        (&[2, 2, 1, 3], file(QuotaCategory::Causes)),
        (&[2, 2, 2, 3], file(QuotaCategory::Evidence)),
        (&[2, 2, 3, 3], file(QuotaCategory::SuiteFiles)),
        (&[3, 2, 5], AttachmentSubject::LeftOut { target: TargetId(2), holder: 5 }),
    ];
    for (bytes, subject) in subjects {
        let stored = [b"\x04\x01r", bytes, b"\x09\x02ab"].concat();
        let attachment = Attachment { run: run(), subject, version: 9, payload: b"ab".to_vec() };
        assert_eq!(Attachment::decode(&stored).unwrap().0, attachment);
        assert_eq!(attachment.encode(), stored);
    }
}

/// A state of format 5 ends with its attachments: one run, with one plan.
#[test]
fn stored_attachment_slots_keep_their_meaning() {
    let mut bench = Fixture::new();
    bench.attach(AttachmentSubject::Plan, 9, 1);
    let index = u8::try_from(bench.index).unwrap();
    let room_of_4096 = [0x80, 0x20];
    let stored = [&[1, 1, b'r', 1, 0, index, 9][..], &room_of_4096].concat();
    let state = bench.ledger.snapshot();
    assert_eq!(state[state.len() - stored.len()..], stored);
}
