//! Tests the output of the plain, JSON, and live views on the same scripted runs.

mod waits;

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use multibeam_live_view::fixture::{ScriptedRun, at, busy_run};
use multibeam_model::event::{Event, EventKind, Work};
use multibeam_model::ids::{ClusterId, SessionId, TargetId};
use multibeam_model::outcome::{LossCause, NotRunCause, ProcessEnd, SpecState, Verdict};
use multibeam_model::plan::InitialForecast;
use multibeam_model::status::RunStatus;

use super::json::JsonView;
use super::live::Size;
use super::*;
use crate::terminal::Style;

/// Feeds the events of a scripted run to `view`, with a tick after each.
fn play(script: &ScriptedRun, view: &mut dyn View) -> RunStatus {
    let mut status = RunStatus::default();
    for event in &script.events {
        status.apply(event);
        view.update(&status, Some(event)).unwrap();
        view.tick(&status, event.at).unwrap();
    }
    status
}

fn plain(script: &ScriptedRun) -> String {
    let mut out = Vec::new();
    play(script, &mut PlainView::new(&mut out, Style::PLAIN));
    String::from_utf8(out).unwrap()
}

/// A run in which one target has many kinds of events and failures.
fn eventful_run() -> ScriptedRun {
    let mut script = ScriptedRun::new(&[("v1.36 / cilium", &["a"]), ("b", &["b"])]);
    script.at(0.5).joined(0, 2).at(1.0).prepared(0, 40, 4, 600).session(1, 0, 0, 2);
    script.at(5.0).pass(1, 10).outlook(0, 349).at(12.3).pass(1, 1).at(13.0).pass(1, 1);
    script.start(1, 1, "[sig-x] breaks");
    script.at(15.0).done(1, "[sig-x] breaks", SpecState::Failed, "Expected\n    1\n\x1b[2Jto be 2");
    script.start(1, 2, "[sig-x] dies");
    let cause = LossCause::ProcessDied {
        end: ProcessEnd::Signal(9),
        last_output: "fatal error\ngoroutine 1".to_owned(),
    };
    let attempt = script.attempt(1);
    script.at(16.0).push_event(EventKind::AttemptLost {
        attempt,
        spec: "[sig-x] dies".to_owned(),
        cause,
        given_up: false,
    });
    let cluster = ClusterId(0);
    script.at(20.0).push_event(EventKind::ClusterReady {
        cluster,
        ready: false,
        detail: "refused".into(),
    });
    script.at(30.0).push_event(EventKind::ClusterReady {
        cluster,
        ready: true,
        detail: String::new(),
    });
    let node = "SynchronizedAfterSuite".to_owned();
    let (session, message) = (SessionId(1), "left over".to_owned());
    script.at(40.0).push_event(EventKind::SuiteNodeDone {
        text: String::new(),
        session,
        node,
        state: SpecState::Failed,
        message,
    });
    script.push_event(EventKind::SessionClosed { session, lost: true });
    script.at(41.0).push_event(EventKind::warning("disk nearly full\nsee df"));
    let target = TargetId(0);
    let cause = Some(NotRunCause::Cancelled);
    script.at(75.0).push_event(EventKind::TargetEnded {
        target,
        verdict: Verdict::Incomplete,
        cause,
    });
    script
}

#[test]
fn the_plain_view_prints_each_important_event() {
    assert_eq!(
        plain(&eventful_run()),
        "\
[    0.0s] run 20260101-000000-ab12 of nightly: 2 targets, 2 clusters
[    0.5s] a               worker w0 joined, for up to 2 processes
[    1.0s] v1.36 / cilium  40 of 80 specs selected, 4 serial
[    1.0s] v1.36 / cilium  starting 2 processes on a
[    1.0s] v1.36 / cilium  parallel specs on a
[   12.3s] v1.36 / cilium  11 of 40 specs, 11 passed, about 5m41s left
[   15.0s] v1.36 / cilium  failed: [sig-x] breaks (a, 3.2s)
             Expected
                 1
             \\u{1b}[2Jto be 2
[   16.0s] v1.36 / cilium  lost: [sig-x] dies (attempt 1, will be run again)
             its suite process died (killed by signal 9); last output: fatal error
             goroutine 1
[   20.0s] a               is unavailable: refused
[   30.0s] a               is available again
[   40.0s] v1.36 / cilium  failed: SynchronizedAfterSuite (a)
             left over
[   40.0s] v1.36 / cilium  the session on a was lost
[   41.0s] warning: disk nearly full
             see df
[ 1m15.0s] v1.36 / cilium  incomplete: 13 of 40 specs, 12 passed, 1 failed, 1 suite node failed
             the run was cancelled
"
    );
}

#[test]
fn the_summary_compares_estimated_and_actual_time() {
    let mut script = ScriptedRun::new(&[("t", &["a"])]);
    let secs = Duration::from_secs;
    let planned = InitialForecast { expected: secs(725), low: secs(600), high: secs(850) };
    script.at(5.0).prepared(0, 4, 0, 700).push_event(EventKind::TargetPlanned {
        idle_waits: None,
        target: TargetId(0),
        planned,
    });
    script.session(1, 0, 0, 2).pass(1, 4);
    assert!(!summary(&script.status(), Style::PLAIN).contains("estimated"));
    let (target, verdict) = (TargetId(0), Verdict::Passed);
    script.at(756.0).push_event(EventKind::TargetEnded { target, verdict, cause: None });
    let text = summary(&script.status(), Style::PLAIN);
    assert!(text.contains("\nestimated 12m05s, took 12m31s\n"), "{text}");
}

#[test]
fn what_was_done_before_a_resume_is_counted() {
    let mut script = ScriptedRun::new(&[("t", &["a"])]);
    script.push_event(EventKind::TargetPrepared {
        target: TargetId(0),
        selected: 40,
        total: 80,
        serial: 0,
        done: 7,
        expected: Duration::ZERO,
        work: Work::default(),
        since: at(0.0),
    });
    script.session(1, 0, 0, 2).at(11.0).pass(1, 1);
    let text = plain(&script);
    assert!(text.contains("8 of 40 specs, 7 done before, 1 passed"), "{text}");
}

#[test]
fn nothing_is_run_again_after_a_cancel() {
    let mut script = ScriptedRun::new(&[("t", &["a"])]);
    script.prepared(0, 40, 4, 0).session(1, 0, 0, 2).start(1, 1, "[sig-x] dies");
    let attempt = script.attempt(1);
    script.push_event(EventKind::Cancelling { force: false });
    let cause = LossCause::ProcessDied { end: ProcessEnd::Exit(2), last_output: String::new() };
    let spec = "[sig-x] dies".to_owned();
    script.push_event(EventKind::AttemptLost { attempt, spec, cause, given_up: false });
    let text = plain(&script);
    assert!(text.contains("lost: [sig-x] dies (attempt 1)\n"), "{text}");
}

#[test]
fn progress_is_printed_every_ten_seconds_of_event_time() {
    let mut script = ScriptedRun::new(&[("t", &["a"])]);
    script.prepared(0, 1_000, 0, 0).session(1, 0, 0, 2);
    for tenth in 0..1_000 {
        script.at(f64::from(tenth) / 10.0).pass(1, 1);
    }
    let text = plain(&script);
    assert_eq!(text.lines().filter(|line| line.contains(" of 1000 specs, ")).count(), 9, "{text}");
}

#[test]
fn json_lines_are_the_events() {
    let script = eventful_run();
    let mut out = Vec::new();
    play(&script, &mut JsonView::new(&mut out));
    let text = String::from_utf8(out).unwrap();
    let mut lines = text.lines();
    assert_eq!(lines.next(), Some("{\"format\":1}"));
    let events: Vec<Event> = lines.map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(events, script.events);
}

#[test]
fn json_of_a_run_in_progress_starts_with_its_status() {
    let status = busy_run().status();
    let mut out = Vec::new();
    let mut view = JsonView::new(&mut out);
    view.update(&status, None).unwrap();
    view.update(&status, Some(&eventful_run().events[3])).unwrap();
    let text = String::from_utf8(out).unwrap();
    assert_eq!(text.lines().count(), 2);
    let head: serde_json::Value = serde_json::from_str(text.lines().next().unwrap()).unwrap();
    assert_eq!(head["format"], 1);
    let parsed: RunStatus = serde_json::from_value(head["status"].clone()).unwrap();
    assert_eq!(parsed, status);
}

#[test]
fn the_summary_groups_failures_by_message() {
    let mut script = ScriptedRun::new(&[("v1.36", &["a"]), ("v1.35", &["b"]), ("v1.34", &["c"])]);
    for target in 0..3 {
        script.at(1.0).prepared(target, 4, 0, 60).session(target + 1, target, target, 2);
    }
    script.at(61.0).pass(1, 2).pass(2, 3).pass(3, 1);
    script.done(1, "[sig-x] everywhere", SpecState::Failed, "a\n\nb\nc\nd");
    script.done(2, "[sig-x] everywhere", SpecState::Failed, "other");
    script.done(3, "[sig-x] everywhere", SpecState::Failed, "other");
    script.done(1, "[sig-x] once", SpecState::TimedOut, "\x1b[38;5;9mslow\x07\x1b[0m");
    script.done(3, "[sig-x] skips", SpecState::Skipped, "");
    for target in 0..2 {
        let target = TargetId(target);
        script.push_event(EventKind::TargetEnded { target, verdict: Verdict::Failed, cause: None });
    }
    let cause = Some(NotRunCause::NoCluster("c was not there".to_owned()));
    let verdict = Verdict::Environment;
    script.at(65.0).push_event(EventKind::TargetEnded { target: TargetId(2), verdict, cause });
    script.push_event(EventKind::warning("clock skew")).push_event(EventKind::RunEnded { verdict });
    assert_eq!(
        summary(&script.status(), Style::PLAIN),
        "\
target  verdict                   passed  failed  skipped  not run    time
v1.36   failed                         2       2        0        0   1m00s
v1.35   failed                         3       1        0        0   1m00s
v1.34   incomplete (environment)       1       1        1        1   1m04s

not everything ran in v1.34: no usable cluster: c was not there

2 specs failed (4 in all targets together)
  failed [sig-x] everywhere
    fails in 2 of 3 targets: v1.35, v1.34
    | other

  failed [sig-x] everywhere
    fails in v1.36
    | a
    | b
    | c
    | d

  timedout [sig-x] once
    fails in v1.36
    | slow\\u{7}

warning: clock skew

run 20260101-000000-ab12: incomplete (environment), 3 targets in 1m05s
"
    );
}

#[test]
fn the_summary_names_the_targets_in_which_a_spec_fails() {
    let mut script = ScriptedRun::new(&[("x", &["a"]), ("y", &["b"]), ("z", &["c"])]);
    for target in 0..3 {
        script.prepared(target, 1, 0, 60).session(target + 1, target, target, 2);
    }
    script.done(1, "s", SpecState::Failed, "").done(3, "s", SpecState::Failed, "");
    let text = summary(&script.status(), Style::PLAIN);
    assert!(text.contains("    fails in 2 of 3 targets: x, z\n"), "{text}");
    assert!(text.contains("x       running"), "{text}");
    assert!(text.ends_with("running, 3 targets in 0s\n"), "{text}");
}

/// A fake terminal that interprets the live view's escape sequences, and keeps the screen and the scrollback.
#[derive(Clone, Default)]
struct Terminal(Arc<Mutex<Screen>>);

#[derive(Default)]
struct Screen {
    lines: Vec<String>,
    row: usize,
    column: usize,
    cursor_hidden: bool,
    wraps: bool,
    rest: String,
}

impl std::io::Write for Terminal {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().feed(std::str::from_utf8(bytes).unwrap());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Screen {
    fn feed(&mut self, text: &str) {
        self.rest.push_str(text);
        let text = std::mem::take(&mut self.rest);
        let mut chars = text.chars();
        while let Some(c) = chars.next() {
            if self.lines.is_empty() {
                self.lines.push(String::new());
            }
            match c {
                '\r' => self.column = 0,
                '\n' => {
                    self.row += 1;
                    if self.row == self.lines.len() {
                        self.lines.push(String::new());
                    }
                }
                '\x1b' => {
                    assert_eq!(chars.next(), Some('['), "an unknown sequence");
                    let mut parameter = String::new();
                    let end = loop {
                        match chars.next().unwrap() {
                            c if c.is_ascii_alphabetic() => break c,
                            c => parameter.push(c),
                        }
                    };
                    self.apply_escape_sequence(&parameter, end);
                }
                c => {
                    let line = &mut self.lines[self.row];
                    let kept: String = line.chars().take(self.column).collect();
                    let after: String = line.chars().skip(self.column + 1).collect();
                    *line = format!("{kept}{c}{after}");
                    self.column += 1;
                }
            }
        }
    }

    fn apply_escape_sequence(&mut self, parameter: &str, end: char) {
        match (parameter, end) {
            (rows, 'A') => self.row -= rows.parse::<usize>().unwrap(),
            ("", 'K') => self.erase_to_end_of_line(),
            ("", 'J') => {
                self.erase_to_end_of_line();
                self.lines.truncate(self.row + 1);
            }
            ("?25", 'l') => self.cursor_hidden = true,
            ("?25", 'h') => self.cursor_hidden = false,
            ("?7", 'h' | 'l') => self.wraps = end == 'h',
            ("?2026", 'h' | 'l') | (_, 'm') => {}
            other => panic!("an unknown sequence: {other:?}"),
        }
    }

    fn erase_to_end_of_line(&mut self) {
        let line = &mut self.lines[self.row];
        *line = line.chars().take(self.column).collect();
    }
}

#[test]
fn the_live_view_redraws_in_place_below_persistent_notes() {
    let terminal = Terminal::default();
    let size = || Size { columns: 100, rows: 30 };
    let mut view = LiveView::new(terminal.clone(), Style::PLAIN, size);
    let script = eventful_run();
    let status = play(&script, &mut view);
    view.note("press Ctrl-C again").unwrap();
    {
        let screen = terminal.0.lock().unwrap();
        let text = screen.lines.join("\n");
        assert_eq!(text.matches("nightly  20260101").count(), 1, "{text}");
        assert_eq!(text.matches("✗ v1.36 / cilium  failed: [sig-x] breaks").count(), 1, "{text}");
        assert!(text.contains("!") && text.contains("will be run again"), "{text}");
        let note = text.find("press Ctrl-C again").unwrap();
        assert!(note < text.find("nightly  20260101").unwrap(), "{text}");
        let expected = multibeam_live_view::layout::render_live_view(
            &live(&status),
            at(75.0),
            97,
            29,
            Style::PLAIN,
        );
        assert!(text.ends_with(&expected.join("\n")), "{text}");
        assert!(!screen.cursor_hidden && screen.wraps, "a killed program leaves no mess");
    }
    view.finish(&status).unwrap();
    let screen = terminal.0.lock().unwrap();
    let text = screen.lines.join("\n");
    assert!(!screen.cursor_hidden && !text.contains("nightly  20260101"), "{text}");
    assert!(text.contains("failed: [sig-x] breaks") && text.contains("press Ctrl-C"), "{text}");
    assert_eq!((screen.column, screen.lines.last().unwrap().as_str()), (0, ""));
}

#[test]
fn an_echoed_ctrl_c_fits_on_the_last_line() {
    let terminal = Terminal::default();
    let size = || Size { columns: 60, rows: 30 };
    let mut view = LiveView::new(terminal.clone(), Style::PLAIN, size);
    let mut script = ScriptedRun::new(&[("t", &["a"])]);
    script.prepared(0, 40, 4, 600).session(1, 0, 0, 2);
    script.start(1, 1, &"a spec whose name is longer than the terminal is wide ".repeat(2));
    play(&script, &mut view);
    let screen = terminal.0.lock().unwrap();
    assert!(screen.lines[screen.row].contains('…'), "{:?}", screen.lines);
    assert!(screen.column + "^C".len() < 60, "{:?}", screen.lines);
}

#[test]
fn a_panic_clears_the_live_view() {
    let terminal = Terminal::default();
    let inner = terminal.clone();
    let result = std::panic::catch_unwind(move || {
        let mut view = LiveView::new(inner, Style::PLAIN, || Size { columns: 80, rows: 24 });
        play(&busy_run(), &mut view);
        panic!("a bug");
    });
    assert!(result.is_err());
    let screen = terminal.0.lock().unwrap();
    assert!(!screen.cursor_hidden && screen.wraps);
    assert!(!screen.lines.join("\n").contains("nightly  2026"));
}

#[test]
fn a_terminal_made_narrower_is_cleared_of_wrapped_lines() {
    let terminal = Terminal::default();
    let columns = Arc::new(std::sync::atomic::AtomicU16::new(100));
    let current_columns = Arc::clone(&columns);
    let size = move || Size {
        columns: current_columns.load(std::sync::atomic::Ordering::Relaxed),
        rows: 50,
    };
    let mut view = LiveView::new(terminal.clone(), Style::PLAIN, size);
    let status = play(&busy_run(), &mut view);
    // The terminal wraps what it shows, as real ones do.
    columns.store(50, std::sync::atomic::Ordering::Relaxed);
    {
        let mut screen = terminal.0.lock().unwrap();
        let wrapped: Vec<String> = screen.lines.iter().flat_map(|line| wrap(line, 50)).collect();
        screen.row = wrapped.len() - 1;
        screen.lines = wrapped;
    }
    view.tick(&status, at(300.0)).unwrap();
    let text = terminal.0.lock().unwrap().lines.join("\n");
    assert_eq!(text.matches("nightly").count(), 1, "{text}");
    assert_eq!(text.matches("v1.35 / cilium").count(), 2, "one line and one failure: {text}");
}

fn wrap(line: &str, columns: usize) -> Vec<String> {
    let chars: Vec<char> = line.chars().collect();
    if chars.is_empty() {
        return vec![String::new()];
    }
    chars.chunks(columns).map(|chunk| chunk.iter().collect()).collect()
}

fn live(status: &RunStatus) -> multibeam_run_format::summary::Summary<'_> {
    multibeam_run_format::summary::Summary::from_live_status(std::borrow::Cow::Borrowed(status))
}

/// The summary of a run that has no result files.
fn summary(status: &RunStatus, style: Style) -> String {
    multibeam_live_view::summary::render_summary(
        &live(status),
        &Default::default(),
        None,
        None,
        style,
    )
}
