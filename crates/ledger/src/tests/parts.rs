//! Tests large report payloads, which arrive in several parts.

use multibeam_model::command::{Change, PayloadPart, Refusal, Reply, ReportId};
use multibeam_model::record::PayloadRef;

use super::{Fixture, attempt, node, process, refused};
use multibeam_model::SpecState;

fn part(fixture: &mut Fixture, report_id: ReportId, number: u32) -> Reply {
    fixture.change(Change::Part(PayloadPart { of: report_id, number, payload: vec![number as u8] }))
}

#[test]
fn parts_belong_to_the_report_that_follows_them() {
    let mut fixture = Fixture::new();
    fixture.hand_out(3, 1, 1);
    let report_id = ReportId::Report { attempt: attempt(3, 1), ordinal: 0 };
    let first = fixture.index + 1;
    assert_eq!(part(&mut fixture, report_id, 0), Reply::Done);
    assert_eq!(part(&mut fixture, report_id, 0), Reply::Duplicate, "its answer was lost");
    assert_eq!(part(&mut fixture, report_id, 2), refused(Refusal::Conflict), "one is missing");
    assert_eq!(part(&mut fixture, report_id, 1), Reply::Done);
    let last = fixture.index;
    assert_eq!(
        fixture.ledger.payload_log_indexes(..),
        [3, first, last],
        "the catalog, and the parts so far"
    );
    assert_eq!(fixture.report(3, 1, 0), Reply::Sealed);
    let report = fixture.index;
    assert_eq!(
        fixture.ledger.log_indexes_of_payload(PayloadRef { index: report }),
        [first, last, report]
    );
    assert_eq!(fixture.ledger.payload_log_indexes(..), [3, first, last, report]);
    // Resending the parts and the report changes nothing.
    assert_eq!(part(&mut fixture, report_id, 0), Reply::Duplicate);
    assert_eq!(part(&mut fixture, report_id, 1), Reply::Duplicate);
    assert_eq!(fixture.report(3, 1, 0), Reply::Sealed);
    assert_eq!(fixture.ledger.payload_log_indexes(..), [3, first, last, report]);
}

#[test]
fn parts_of_a_lost_attempt_stay_with_its_late_report() {
    let mut fixture = Fixture::new();
    fixture.hand_out(3, 1, 1);
    let report_id = ReportId::Report { attempt: attempt(3, 1), ordinal: 0 };
    assert_eq!(part(&mut fixture, report_id, 0), Reply::Done);
    let index = fixture.index;
    fixture.lose(3, 1);
    assert_eq!(fixture.report(3, 1, 0), refused(Refusal::AttemptLost));
    let late = PayloadRef { index: fixture.index };
    assert_eq!(fixture.ledger.log_indexes_of_payload(late), [index, fixture.index]);
}

#[test]
fn parts_of_something_unknown_are_refused() {
    let mut fixture = Fixture::new();
    let report_id = ReportId::Report { attempt: attempt(9, 1), ordinal: 0 };
    assert_eq!(part(&mut fixture, report_id, 0), refused(Refusal::Unknown));
    let report_id = ReportId::SuiteNode { process: process(7, 1), ordinal: 0 };
    assert_eq!(part(&mut fixture, report_id, 0), refused(Refusal::Unknown));
    // A suite node of a known session may have parts.
    let report_id = ReportId::SuiteNode { process: process(0, 1), ordinal: 0 };
    assert_eq!(part(&mut fixture, report_id, 0), Reply::Done);
    assert_eq!(fixture.change(node(process(0, 1), 0, SpecState::Passed)), Reply::Done);
    assert_eq!(fixture.ledger.log_indexes_of_payload(PayloadRef { index: fixture.index }).len(), 2);
}
