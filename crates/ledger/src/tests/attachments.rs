//! Attachments: their room, their versions, and their part of the state.

use multibeam_model::attachment::{Attachment, MAX_PAYLOAD_BYTES, MIN_ROOM, Share, Subject};
use multibeam_model::command::{Command, Decision, Refusal, Reply};
use multibeam_model::{TargetId, Timestamp};

use super::{Bench, TARGET, run};
use crate::Ledger;

const FULL: Reply = Reply::Refused(Refusal::Conflict);

impl Bench {
    fn attach(&mut self, subject: Subject, version: u64, bytes: usize) -> (Reply, Option<u64>) {
        self.index += 1;
        let attachment = Attachment { run: run(), subject, version, payload: vec![7; bytes] };
        self.ledger.attach(self.index, &attachment)
    }

    fn add_file(&mut self, share: Share, id: u64, bytes: usize) -> Reply {
        self.attach(Subject::File { target: TARGET, share, id }, 0, bytes).0
    }
}

#[test]
fn a_full_share_leaves_the_others_their_room() {
    let mut bench = Bench::new();
    assert_eq!(bench.add_file(Share::Evidence, 0, MAX_PAYLOAD_BYTES + 1), FULL);
    let large = (0..).take_while(|id| bench.add_file(Share::Evidence, *id, 1 << 20) == Reply::Done);
    assert_eq!(large.count() << 20, Share::Evidence.room());
    assert_eq!(bench.add_file(Share::Evidence, 0, 1 << 20), Reply::Duplicate);
    let empty = (0..).take_while(|id| bench.add_file(Share::Causes, *id, 0) == Reply::Done);
    assert_eq!(empty.count() * MIN_ROOM, Share::Causes.room());
}

#[test]
fn a_later_version_takes_the_place_and_the_room_of_an_earlier_one() {
    let mut bench = Bench::new();
    let room = Share::Records.room();
    assert_eq!(bench.attach(Subject::Plan, 1, room), (Reply::Done, None));
    let first = bench.index;
    assert_eq!(bench.attach(Subject::Plan, 3, room), (Reply::Done, Some(first)));
    let second = bench.index;
    assert_eq!(bench.attach(Subject::Plan, 2, 1), (Reply::Duplicate, None));
    assert_eq!(bench.ledger.payloads(first..), [second]);
    assert_eq!(bench.ledger.attachments(&run(), None), [second]);
    assert_eq!(bench.ledger.attachments(&run(), Some(TARGET)), [0; 0]);
}

#[test]
fn the_state_has_the_new_format_only_as_long_as_a_run_has_attachments() {
    let mut bench = Bench::new();
    let mut plain = Bench::new();
    bench.ledger.hash_and_keep();
    bench.add_file(Share::Causes, 1, 10);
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
    assert_eq!(bench.add_file(Share::Causes, 1, 10), Reply::Refused(Refusal::NoSuchRun));
}

/// Entries of format 4, as users' logs have them. Postcard stores no names, so a field or a variant
/// that moves would give them another meaning.
#[test]
fn stored_attachments_keep_their_meaning() {
    let file = |share| Subject::File { target: TargetId(2), share, id: 3 };
    let subjects: [(&[u8], Subject); 7] = [
        (&[0], Subject::Plan),
        (&[1, 6], Subject::Timeline { since: Timestamp(3) }),
        (&[2, 2, 0, 3], file(Share::Records)),
        (&[2, 2, 1, 3], file(Share::Causes)),
        (&[2, 2, 2, 3], file(Share::Evidence)),
        (&[2, 2, 3, 3], file(Share::SuiteFiles)),
        (&[3, 2, 5], Subject::LeftOut { target: TargetId(2), holder: 5 }),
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
fn the_stored_places_of_attachments_keep_their_meaning() {
    let mut bench = Bench::new();
    bench.attach(Subject::Plan, 9, 1);
    let index = u8::try_from(bench.index).unwrap();
    let room_of_4096 = [0x80, 0x20];
    let stored = [&[1, 1, b'r', 1, 0, index, 9][..], &room_of_4096].concat();
    let state = bench.ledger.snapshot();
    assert_eq!(state[state.len() - stored.len()..], stored);
}
