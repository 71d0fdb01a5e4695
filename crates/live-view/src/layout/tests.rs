use multibeam_model::event::{EventKind, Phase};
use multibeam_model::ids::{ClusterId, TargetId};
use multibeam_model::outcome::{NotRunCause, SpecState, Verdict};
use multibeam_text::width as width_of;

use super::super::fixture::{ScriptedRun, at, busy_run};
use super::*;

fn live(status: &RunStatus) -> multibeam_run_format::summary::Summary<'_> {
    multibeam_run_format::summary::Summary::from_live_status(std::borrow::Cow::Borrowed(status))
}

fn render(
    status: &RunStatus,
    now: Timestamp,
    width: usize,
    height: usize,
    style: Style,
) -> Vec<String> {
    render_live_view(&live(status), now, width, height, style)
}

fn status_text(status: &RunStatus, now: Timestamp, width: usize, style: Style) -> String {
    render_full_status(&live(status), now, width, style)
}

fn render_plain(script: &ScriptedRun, secs: f64, width: usize, height: usize) -> String {
    let lines = render(&script.status(), at(secs), width, height, Style::PLAIN);
    assert!(lines.len() <= height, "{} lines in {height} rows", lines.len());
    for line in &lines {
        assert!(width_of(line) <= width, "{line:?} is wider than {width}");
    }
    lines.join("\n")
}

#[test]
fn a_wide_terminal_shows_clusters_and_running_specs() {
    assert_screen(
        &render_plain(&busy_run(), 245.0, 100, 29),
        "
nightly  20260101-000000-ab12                                             4m05s elapsed, 10m57s left
  v1.36 / cilium  parallel         ━━━━━━━━━───────────────  160/402
    a1  parallel, 1 of 4 running
    a2  parallel, 1 of 4 running
  v1.35 / cilium  parallel+serial  ━━━━━━━━━━━━━━──────────  241/400  1 failed
    b1  parallel, 0 of 4 running
    b2  serial, 0 of 4 running
  v1.34 / calico  parallel         ────────────────────────   12/398
    c1  parallel, 0 of 4 running
    c2  parallel, 0 of 4 running
running: 2
   3m05s  a1  [sig-apps] StatefulSet Basic Stat…d roll backs of template modifications [Conformance]
     45s  a2  [sig-network] DNS should provide DNS for services [Conformance]
",
    );
}

#[test]
fn an_80_column_terminal_omits_clusters() {
    assert_screen(
        &render_plain(&busy_run(), 245.0, 79, 23),
        "
nightly  20260101-000000-ab12                        4m05s elapsed, 10m57s left
  v1.36 / cilium  parallel         ━━━━━━━━━───────────────  160/402
  v1.35 / cilium  parallel+serial  ━━━━━━━━━━━━━━──────────  241/400  1 failed
  v1.34 / calico  parallel         ────────────────────────   12/398
running: 2
   3m05s  a1  [sig-apps] StatefulSet Ba…of template modifications [Conformance]
     45s  a2  [sig-network] DNS should provide DNS for services [Conformance]
",
    );
}

#[test]
fn a_40_column_terminal_shows_compact_rows() {
    assert_screen(
        &render_plain(&busy_run(), 245.0, 39, 23),
        "
nightly      4m05s elapsed, 10m57s left
  v1.36 / cilium  ━━━─────  160/402
  v1.35 / cilium  ━━━━────  241/400  ✗1
  v1.34 / calico  ────────   12/398
running: 2
   3m05s  [sig-apps]…ions [Conformance]
     45s  [sig-netwo…ices [Conformance]
",
    );
}

#[test]
fn a_10_row_terminal_shows_only_the_oldest_running_spec() {
    assert_screen(
        &render_plain(&busy_run(), 245.0, 79, 9),
        "
nightly  20260101-000000-ab12                        4m05s elapsed, 10m57s left
  v1.36 / cilium  parallel         ━━━━━━━━━───────────────  160/402
  v1.35 / cilium  parallel+serial  ━━━━━━━━━━━━━━──────────  241/400  1 failed
  v1.34 / calico  parallel         ────────────────────────   12/398
running: 2
   3m05s  a1  [sig-apps] StatefulSet Ba…of template modifications [Conformance]
",
    );
}

fn assert_screen(actual: &str, expected: &str) {
    assert_eq!(actual, expected.trim_matches('\n'), "found:\n{actual}\n");
}

#[test]
fn many_targets_take_one_line_each_and_finished_ones_are_hidden_first() {
    let names: Vec<String> = (0..12).map(|n| format!("v1.{n} / cilium / nftables")).collect();
    let clusters: Vec<String> = (0..12).map(|n| format!("cluster-{n}")).collect();
    let clusters: Vec<[&str; 1]> = clusters.iter().map(|c| [c.as_str()]).collect();
    let targets: Vec<(&str, &[&str])> =
        names.iter().zip(&clusters).map(|(n, c)| (n.as_str(), c.as_slice())).collect();
    let mut script = ScriptedRun::new(&targets);
    for index in 0..12 {
        script.prepared(index, 100, 10, 600).session(index + 1, index, index, 4);
        script.pass(index + 1, index as usize * 8);
    }
    for target in [0, 3] {
        let target = TargetId(target);
        script.at(90.0).push_event(EventKind::TargetEnded {
            target,
            verdict: Verdict::Passed,
            cause: None,
        });
    }
    let all = render_plain(&script, 100.0, 80, 24);
    for name in &names {
        assert!(all.contains(name.as_str()), "{name} is missing in\n{all}");
    }
    let few = render_plain(&script, 100.0, 80, 12);
    assert!(!few.contains(&names[0]) && !few.contains(&names[3]), "{few}");
    assert!(few.contains(&names[1]) && few.contains("… and 2 more targets"), "{few}");
}

#[test]
fn the_layout_fits_any_terminal_size() {
    for width in 0..60 {
        for height in 0..14 {
            render_plain(&busy_run(), 245.0, width, height);
        }
    }
}

#[test]
fn hostile_names_stay_within_their_cells() {
    let mut script = ScriptedRun::new(&[
        ("日本語のターゲット名前がとても長い", &["クラスタ"]),
        ("evil\x1b[2J\x07\u{202e}name", &["b"]),
    ]);
    script.prepared(0, 10, 0, 60).prepared(1, 10, 0, 60).session(1, 0, 0, 4).session(2, 1, 1, 4);
    script.start(1, 1, "[sig-x] \x1b]0;owned\x07 \r\n\u{9b}31m 👩‍🔬 spec");
    for width in [30, 50, 79, 120] {
        let text = render_plain(&script, 10.0, width, 24);
        let bad = |c: char| c != '\n' && (c.is_control() || c == '\u{202e}');
        assert!(!text.contains(bad), "{text:?}");
    }
    assert!(render_plain(&script, 10.0, 120, 24).contains("\\u{1b}]0;owned\\u{7}"));
}

#[test]
fn colours_only_add_escape_sequences() {
    let status = busy_run().status();
    let painted = render(&status, at(245.0), 100, 29, Style { color: true });
    let plain = render(&status, at(245.0), 100, 29, Style::PLAIN);
    assert!(painted.iter().any(|line| line.contains("\x1b[1;31m1 failed")), "{painted:?}");
    let stripped = painted.iter().map(|line| {
        let pieces = line.split('\x1b').enumerate();
        let pieces =
            pieces.map(|(n, piece)| if n == 0 { piece } else { piece.split_once('m').unwrap().1 });
        pieces.collect::<String>().trim_end().to_owned()
    });
    assert_eq!(stripped.collect::<Vec<_>>(), plain);
}

#[test]
fn cluster_problems_and_cancellation_are_shown() {
    let mut script = busy_run();
    let text = |script: &ScriptedRun| render_plain(script, 250.0, 100, 40);
    assert!(!text(&script).contains("unavailable"));
    let cluster = ClusterId(4);
    script.push_event(EventKind::ClusterReady { cluster, ready: false, detail: "refused".into() });
    assert!(text(&script).contains("! c1 is unavailable: refused"), "{}", text(&script));
    let reason = "no answer for 5m".to_owned();
    script.push_event(EventKind::ClusterGivenUp { cluster, reason });
    assert!(text(&script).contains("! c1 given up: no answer for 5m"), "{}", text(&script));
    script.push_event(EventKind::Cancelling { force: false });
    assert!(text(&script).lines().next().unwrap().contains("cancelling"));
}

#[test]
fn a_queued_run_says_what_it_waits_for() {
    let mut script = ScriptedRun::new(&[("t", &["east", "west"])]);
    let behind = multibeam_model::ids::RunId::from("20260101-000000-0001");
    script.push_event(EventKind::Queued { behind, cluster: ClusterId(0) });
    assert_screen(
        &render_plain(&script, 12.0, 90, 24),
        "
nightly  20260101-000000-ab12                                               queued for 12s
  t  queued
! queued: waits for run 20260101-000000-0001, which also needs cluster east
",
    );
    script.at(13.0).push_event(EventKind::Dequeued);
    let text = render_plain(&script, 14.0, 90, 24);
    assert!(text.contains("14s elapsed") && text.contains("preparing"), "{text}");
    assert!(!text.contains("queued"), "{text}");
}

/// A worker of a cluster falls silent at 100 s and is given up at 171 s.
fn fall_silent(script: &mut ScriptedRun, worker: &str, cluster: u32) {
    let (worker, cluster) = (worker.to_owned(), ClusterId(cluster));
    let (since, until) = (at(100.0), at(171.0));
    script.push_event(EventKind::WorkerSilent { worker, cluster, since, until });
}

#[test]
fn a_silent_worker_is_shown_as_unresponsive() {
    let mut script = ScriptedRun::new(&[("t", &["east", "west"])]);
    script.joined(0, 4).joined(1, 4).prepared(0, 40, 0, 600);
    script.session(1, 0, 0, 4).session(2, 0, 1, 4);
    fall_silent(&mut script, "w0", 0);
    let text = render_plain(&script, 125.0, 90, 40);
    assert!(text.contains("    east  unresponsive for 25s, times out in 46s\n"), "{text}");
    assert!(text.contains("    west  parallel, 0 of 4 running\n"), "{text}");
    assert!(text.contains("\n! east unresponsive for 25s, times out in 46s"), "{text}");
    // A second worker joins the same cluster.
    let (worker, cluster) = ("new".to_owned(), ClusterId(0));
    script.push_event(EventKind::WorkerJoined { worker, cluster, slots: 4 });
    let text = render_plain(&script, 125.0, 90, 40);
    let line = "parallel, 0 of 4 running, 1 of 2 workers unresponsive for 25s, times out in 46s";
    assert!(text.contains(&format!("    east  {line}\n")), "{text}");
    script.push_event(EventKind::WorkerHeard { worker: "w0".to_owned(), cluster });
    assert!(!render_plain(&script, 126.0, 90, 40).contains("unresponsive"));
}

#[test]
fn a_silent_worker_is_shown_even_if_it_never_joined() {
    let mut script = ScriptedRun::new(&[("t", &["east"])]);
    script.prepared(0, 40, 0, 600).session(1, 0, 0, 4);
    fall_silent(&mut script, "of another time", 0);
    let text = render_plain(&script, 125.0, 90, 40);
    assert!(text.contains("\n! east unresponsive for 25s, times out in 46s"), "{text}");
    let (worker, cluster) = ("of another time".to_owned(), ClusterId(0));
    script.push_event(EventKind::WorkerLeft { worker, cluster, reason: String::new() });
    assert!(!render_plain(&script, 172.0, 90, 40).contains("unresponsive"));
}

#[test]
fn targets_that_share_a_cluster_say_whose_turn_it_is() {
    let mut script = ScriptedRun::new(&[("v1.36", &["east", "west"]), ("v1.36-b", &["east"])]);
    script.joined(0, 4).joined(1, 4).prepared(0, 40, 0, 600).prepared(1, 40, 0, 600);
    script.session(1, 1, 0, 4).session(2, 0, 1, 4);
    let clusters = |script: &ScriptedRun| {
        let text = render_plain(script, 1.0, 100, 40);
        let lines = text.lines().filter_map(|line| line.strip_prefix("    "));
        lines.map(str::to_owned).collect::<Vec<_>>()
    };
    let running = "parallel, 0 of 4 running";
    let west = format!("west  {running}");
    let east_for_second_target = format!("east  {running}");
    assert_eq!(
        clusters(&script),
        ["east  busy with v1.36-b".to_owned(), west.clone(), east_for_second_target]
    );
    script.push_event(EventKind::SessionClosed {
        session: multibeam_model::ids::SessionId(1),
        lost: false,
    });
    assert_eq!(clusters(&script), ["east  idle".to_owned(), west.clone(), "east  idle".to_owned()]);
    script.session(3, 0, 0, 4);
    let east_for_first_target = format!("east  {running}");
    assert_eq!(
        clusters(&script),
        [east_for_first_target, west, "east  busy with v1.36".to_owned()]
    );
}

#[test]
fn the_header_shows_elapsed_time_after_a_takeover_or_resume() {
    let mut script = ScriptedRun::new(&[("t", &["a"])]);
    let run_started = |resumed| EventKind::RunStarted {
        run: multibeam_model::ids::RunId::from("20260101-000000-ab12"),
        name: "nightly".to_owned(),
        certified: false,
        targets: vec!["t".to_owned()],
        clusters: vec!["a".to_owned()],
        serves: vec![vec![ClusterId(0)]],
        since: at(5.0),
        resumed,
    };
    let header = |script: &ScriptedRun| {
        render_plain(script, 60.0, 79, 24).lines().next().unwrap().to_owned()
    };
    script.at(50.0).push_event(run_started(false));
    assert!(header(&script).ends_with("  55s elapsed, – left"), "{}", header(&script));
    script.at(50.0).push_event(run_started(true));
    let resumed = "  55s elapsed since it was resumed, – left";
    assert!(header(&script).ends_with(resumed), "{}", header(&script));
    // A run that no process serves has only its summary, so its state is unknown.
    let status = RunStatus { updated: Timestamp::default(), ..script.status() };
    let text = status_text(&status, at(60.0), 79, Style::PLAIN);
    assert!(text.lines().next().unwrap().ends_with("  unknown"), "{text}");
}

#[test]
fn a_finished_run_shows_its_verdicts() {
    let mut script = ScriptedRun::new(&[("a", &["x"]), ("b", &["y"])]);
    script.at(1.0).prepared(0, 4, 0, 0).session(1, 0, 0, 2).pass(1, 3);
    script.done(1, "s", SpecState::Panicked, "boom");
    script.at(65.0).push_event(EventKind::SessionClosed {
        session: multibeam_model::ids::SessionId(1),
        lost: false,
    });
    script.push_event(EventKind::TargetEnded {
        target: TargetId(0),
        verdict: Verdict::Failed,
        cause: None,
    });
    let cause = Some(NotRunCause::NoCluster("y".into()));
    script.push_event(EventKind::TargetEnded {
        target: TargetId(1),
        verdict: Verdict::Environment,
        cause,
    });
    script.at(66.0).push_event(EventKind::RunEnded { verdict: Verdict::Environment });
    assert_screen(
        &render_plain(&script, 999.0, 79, 24),
        "
nightly  20260101-000000-ab12                 incomplete (environment) in 1m06s
  a  failed       ━━━━━━━━━━━━━━━━━━━━━━━━  4/4  1 failed  in 1m04s
  b  environment  ────────────────────────
",
    );
}

#[test]
fn the_status_text_lists_all_running_specs() {
    let mut script = busy_run();
    for number in 0..30 {
        script.start(6, number + 1, "[sig-storage] many");
    }
    let text = status_text(&script.status(), at(300.0), 100, Style::PLAIN);
    assert_eq!(text.matches("[sig-storage] many").count(), 30);
    assert!(!text.contains('…') || text.contains("StatefulSet"));
}

#[test]
fn phases_of_clusters_are_summed_up() {
    let mut script = ScriptedRun::new(&[("a", &["x", "y"])]);
    let state = |script: &ScriptedRun| render_plain(script, 1.0, 120, 5);
    assert!(state(&script).contains("preparing"));
    script.prepared(0, 10, 2, 60);
    assert!(state(&script).contains("waiting"));
    script.session(1, 0, 0, 2).session(2, 0, 1, 2);
    assert!(state(&script).contains("parallel "));
    script.phase(1, Phase::Draining);
    assert!(state(&script).contains("parallel "));
    script.phase(1, Phase::Serial);
    assert!(state(&script).contains("parallel+serial"));
    script.phase(2, Phase::Serial);
    assert!(state(&script).contains(" serial") && !state(&script).contains("parallel"));
}

#[test]
fn the_cluster_that_serial_specs_wait_for_is_shown() {
    let mut script = ScriptedRun::new(&[("a", &["x", "y"])]);
    script.prepared(0, 10, 2, 60).session(1, 0, 0, 2).session(2, 0, 1, 2);
    script.start(1, 1, "hangs");
    script.start(2, 1, "runs");
    assert!(!render_plain(&script, 600.0, 120, 12).contains("wait for"));
    script.phase(1, Phase::Draining);
    let text = render_plain(&script, 600.0, 120, 12);
    assert!(text.contains("running: 2; serial specs wait for those on x"), "{text}");
    script.phase(1, Phase::Serial);
    assert!(!render_plain(&script, 600.0, 120, 12).contains("wait for"));

    let mut without = ScriptedRun::new(&[("a", &["x"])]);
    without.prepared(0, 10, 0, 60).session(1, 0, 0, 2).start(1, 2, "runs");
    without.phase(1, Phase::Draining);
    assert!(!render_plain(&without, 600.0, 120, 12).contains("wait for"));
}

#[test]
fn interrupted_specs_are_not_counted_as_failed_after_a_cancel() {
    let mut script = ScriptedRun::new(&[("t", &["a"])]);
    script.prepared(0, 10, 0, 600).session(1, 0, 0, 2).pass(1, 3);
    script.done(1, "was cut short", SpecState::Interrupted, "interrupted by the user");
    let mut status = script.status();
    status.cancelling = true;
    let text = render(&status, at(60.0), 100, 20, Style::PLAIN).join("\n");
    assert!(text.contains("3/10  1 interrupted") && !text.contains("failed"), "{text}");
    let text = render(&script.status(), at(60.0), 100, 20, Style::PLAIN).join("\n");
    assert!(text.contains("1 failed"), "{text}");
}
