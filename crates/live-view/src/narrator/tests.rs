use multibeam_model::cleanup::CleanupLines;
use multibeam_model::{ProcessId, ProcessNumber};

use super::*;
use crate::fixture::ScriptedRun;

#[test]
fn a_failed_clean_up_gives_a_persistent_note() {
    let note_for = |removed: &[&str], failed: &[&str]| {
        let owned = |lines: &[&str]| lines.iter().map(|line| (*line).to_owned()).collect();
        let objects = CleanupLines::new(owned(removed), owned(failed));
        let note = cleanup_note("a", &objects.lines, objects.not_removed);
        (note.lasting, note.text, note.more)
    };
    let (removed, stuck) = ("namespace x is gone", "namespace y is stuck");
    let (lasting, text, _) = note_for(&[removed, removed], &[]);
    assert_eq!((lasting, &*text), (false, "removed 2 objects that lost specs left behind"));
    let (lasting, text, details) = note_for(&[removed], &[stuck]);
    assert!(lasting && text.ends_with("(1 removed, 1 not)"), "{text}");
    assert_eq!(details, [stuck, removed]);
    let (lasting, text, _) = note_for(&[], &["no answer"]);
    let expected = "could not remove everything that lost specs left behind";
    assert_eq!((lasting, &*text), (true, expected));
    let of_version_0_9 = cleanup_note("a", &["could not clean up: no answer".to_owned()], None);
    assert_eq!(of_version_0_9.text, expected);
}

#[test]
fn a_worker_joins_once_however_many_coordinators_it_joins() {
    let mut script = ScriptedRun::new(&[("t", &["a"])]);
    script.joined(0, 2).joined(0, 2);
    let (worker, cluster) = ("w0".to_owned(), ClusterId(0));
    script.push_event(EventKind::WorkerLeft {
        worker,
        cluster,
        reason: "not heard from".to_owned(),
    });
    script.joined(0, 2);
    let (status, mut narrator) = (script.status(), Narrator::default());
    let notes = script.events.iter().flat_map(|event| narrator.notes_for(&status, event));
    let texts: Vec<String> = notes.map(|note| note.text).collect();
    let joined = texts.iter().filter(|text| text.contains("joined")).count();
    assert_eq!(joined, 2, "{texts:?}");
}

#[test]
fn interrupted_processes_get_no_note_during_a_stop() {
    let process = ProcessId { session: SessionId(1), number: ProcessNumber(2), incarnation: 1 };
    let kind = EventKind::ProcessEnded { process, end: ProcessEnd::INTERRUPTED, complete: false };
    let (status, event) = (RunStatus::default(), Event { at: Timestamp(0), what: kind });
    let mut narrator = Narrator::default();
    assert_eq!(narrator.notes_for(&status, &event)[0].text, "process 2 on ? was interrupted");
    narrator.stopping = true;
    assert_eq!(narrator.notes_for(&status, &event), []);
}

#[test]
fn a_run_is_ending_from_its_last_spec_to_its_verdict() {
    let mut script = ScriptedRun::new(&[("t", &["a"])]);
    let is_ending = |script: &ScriptedRun| ending_activity(&script.status()).is_some();
    assert!(!is_ending(&script));
    assert!(!is_ending(script.prepared(0, 2, 0, 1).session(1, 0, 0, 1).pass(1, 1)));
    assert!(is_ending(script.pass(1, 1)));
    let end = EventKind::TargetEnded { target: TargetId(0), verdict: Verdict::Passed, cause: None };
    assert!(!is_ending(script.push_event(end)));
}
