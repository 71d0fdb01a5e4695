//! Reconstructs a run's timeline: when each spec ran, on which cluster and process, and the critical path.

use std::collections::BTreeSet;

use multibeam_html::State;
use multibeam_reader::attempt::Span;
use multibeam_reader::{TargetRun, TestRole};
use multibeam_run_format::run_json::{LostAttemptJson, TargetJson};

use crate::page::formatting::state_of;

/// An attempt of a spec or suite node, as a bar of the timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpecExecution {
    /// The name of its test.
    pub name: String,
    /// Its index among the executions of its target.
    pub position: usize,
    /// The number of its session, if known.
    pub session: Option<u32>,
    /// The Ginkgo process number.
    pub process: u32,
    /// The start time, in nanoseconds since 1970.
    pub from: i64,
    /// The end time, in nanoseconds since 1970.
    pub to: i64,
    /// How it ended.
    pub how: State,
    /// Whether this is a suite node, such as `BeforeSuite`, rather than a spec.
    pub is_node: bool,
    /// Whether the spec has the label `Serial`, as the serial specs of Kubernetes do.
    pub is_serial: bool,
    /// The link to the details of its failure.
    pub link: Option<String>,
}

/// The attempts of a target whose times are known. The first `max_links` that failed get a link.
pub(crate) fn executions(target: &TargetRun, mut max_links: usize) -> Vec<SpecExecution> {
    let attempts = target
        .tests
        .iter()
        .flat_map(|test| test.attempts.iter().map(move |attempt| (test, attempt)));
    let executions = attempts.enumerate().filter_map(|(position, (test, attempt))| {
        let Span { process, from, to } = attempt.span?;
        let has_link = attempt.is_unsuccessful() && max_links > 0;
        max_links -= usize::from(has_link);
        Some(SpecExecution {
            name: test.name.clone(),
            position,
            session: attempt.session,
            process,
            from,
            to,
            how: state_of(&attempt.outcome),
            is_node: test.role != TestRole::Test,
            is_serial: test.is_serial,
            link: has_link.then(|| format!("#{}", target.anchor(test))),
        })
    });
    executions.collect()
}

/// The timeline of one session: a Ginkgo run on one cluster.
#[derive(Clone, Debug)]
pub(crate) struct SessionTimeline<'a> {
    /// The cluster's name. If the results do not say where specs ran, the names of all the target's clusters.
    pub cluster: String,
    /// Whether the session was lost.
    pub lost: bool,
    /// When the first suite node or spec started, in nanoseconds since 1970.
    pub from: i64,
    /// When the last one ended.
    pub to: i64,
    /// The processes, by number.
    pub lanes: Vec<Lane<'a>>,
    /// How the session's time was spent.
    pub phases: PhaseDurations<'a>,
}

/// The timeline of one Ginkgo process.
#[derive(Clone, Debug, Default)]
pub struct Lane<'a> {
    /// The process number.
    pub process: u32,
    /// The specs and suite nodes that the process ran, in order.
    pub ran: Vec<&'a SpecExecution>,
    /// The attempts that were lost with the process.
    pub lost: Vec<&'a LostAttemptJson>,
}

/// How the time of a session was spent, in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct PhaseDurations<'a> {
    /// Time before the first spec, in `BeforeSuite`.
    pub start: i64,
    /// Duration of the parallel phase.
    pub parallel: i64,
    /// Process utilization in the parallel phase, from 0 to 1.
    pub busy: f64,
    /// The tail of the parallel phase, in which at least half of the processes had nothing left to run.
    pub waited: i64,
    /// Duration of the serial phase.
    pub serial: i64,
    /// The number of serial specs.
    pub serial_specs: usize,
    /// Time after the last spec, in `AfterSuite`.
    pub end: i64,
    /// The critical path, from the last spec to the first. Each of these specs delayed the end of the session.
    pub critical: Vec<&'a SpecExecution>,
}

/// The sessions of a target, sorted by cluster and start time. Without a `record`, there is one, which has the
/// target's `name`.
pub(crate) fn session_timelines<'a>(
    name: &str,
    record: Option<&'a TargetJson>,
    ran: &'a [SpecExecution],
) -> Vec<SessionTimeline<'a>> {
    let Some(target) = record else {
        let session = build_session(name.to_owned(), false, ran.iter().collect(), &[]);
        return if session.lanes.is_empty() { Vec::new() } else { vec![session] };
    };
    let mut sessions = Vec::new();
    let report_count: usize = target.sessions.iter().filter_map(|session| session.reports).sum();
    if report_count == 0 {
        let attempts: Vec<&LostAttemptJson> = target.lost_attempts.iter().collect();
        sessions.push(build_session(
            target.clusters.join(", "),
            false,
            ran.iter().collect(),
            &attempts,
        ));
    } else {
        for session_json in &target.sessions {
            let executions =
                ran.iter().filter(|ran| ran.session == Some(session_json.session)).collect();
            let prefix = format!("s{}p", session_json.session);
            let lost = target.lost_attempts.iter().filter(|lost| lost.process.starts_with(&prefix));
            let lost: Vec<&LostAttemptJson> = lost.collect();
            sessions.push(build_session(
                session_json.cluster.clone(),
                session_json.lost == Some(true),
                executions,
                &lost,
            ));
        }
    }
    sessions.retain(|session| !session.lanes.is_empty());
    sessions.sort_by(|a, b| (&a.cluster, a.from).cmp(&(&b.cluster, b.from)));
    sessions
}

/// The indices of the sessions on the targets' critical paths. `sessions` pairs each session with its target's name.
///
/// Each path is traced backward from a target's last session. A session's predecessor is the latest one that ended
/// before it started, on the same cluster or for the same target. Such a session either freed the cluster or handed
/// over work.
pub(crate) fn critical_sessions(sessions: &[(&str, &SessionTimeline<'_>)]) -> BTreeSet<usize> {
    let latest_matching = |predicate: &dyn Fn(usize) -> bool| {
        (0..sessions.len())
            .filter(|index| predicate(*index))
            .max_by_key(|index| sessions[*index].1.to)
    };
    let mut critical = BTreeSet::new();
    for (target, _) in sessions {
        let mut next = latest_matching(&|index| sessions[index].0 == *target);
        while let Some((target, session)) =
            next.filter(|index| critical.insert(*index)).map(|index| sessions[index])
        {
            next = latest_matching(&|index| {
                let (other_target, other) = sessions[index];
                other.to <= session.from
                    && (other_target == target || other.cluster == session.cluster)
            });
        }
    }
    critical
}

fn build_session<'a>(
    cluster: String,
    lost: bool,
    mut ran: Vec<&'a SpecExecution>,
    attempts: &[&'a LostAttemptJson],
) -> SessionTimeline<'a> {
    ran.sort_by_key(|ran| (ran.process, ran.from, ran.to));
    let mut lanes: Vec<Lane<'a>> = Vec::new();
    for execution in ran.iter().copied() {
        // If the results do not record clusters, specs with the same process number can overlap in time, and need
        // separate lanes.
        let is_free = |lane: &&mut Lane<'_>| {
            lane.process == execution.process
                && lane.ran.last().is_none_or(|last| last.to <= execution.from)
        };
        match lanes.iter_mut().find(is_free) {
            Some(lane) => lane.ran.push(execution),
            None => {
                lanes.push(Lane {
                    process: execution.process,
                    ran: vec![execution],
                    ..Lane::default()
                });
            }
        }
    }
    for attempt in attempts.iter().copied() {
        let process = process_number(&attempt.process);
        match lanes.iter_mut().find(|lane| lane.process == process) {
            Some(lane) => lane.lost.push(attempt),
            None => lanes.push(Lane { process, ran: Vec::new(), lost: vec![attempt] }),
        }
    }
    lanes.sort_by_key(|lane| lane.process);
    let from = ran.iter().map(|ran| ran.from).min().unwrap_or_default();
    let to = ran.iter().map(|ran| ran.to).max().unwrap_or_default();
    let phases = phases(&lanes, from, to);
    SessionTimeline { cluster, lost, from, to, lanes, phases }
}

/// The number in a process's name, such as `s0p3` or `s0p1.2`.
fn process_number(process: &str) -> u32 {
    let rest = process.rsplit_once('p').map_or("", |(_, rest)| rest);
    let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
    digits.parse().unwrap_or_default()
}

/// Splits a session's time, `from` to `to`, into its phases, and finds its critical path.
fn phases<'a>(lanes: &[Lane<'a>], from: i64, to: i64) -> PhaseDurations<'a> {
    let specs_of = |lane: &Lane<'a>| -> Vec<&'a SpecExecution> {
        lane.ran.iter().copied().filter(|execution| !execution.is_node).collect()
    };
    let mut specs: Vec<Vec<&SpecExecution>> = lanes.iter().map(specs_of).collect();
    let Some(first_start) = specs.iter().flatten().map(|execution| execution.from).min() else {
        return PhaseDurations { start: to - from, ..PhaseDurations::default() };
    };
    let last_spec_end =
        specs.iter().flatten().map(|execution| execution.to).max().unwrap_or(first_start);
    // Process 1 runs the serial specs when all others have ended.
    let others_end =
        lanes.iter().zip(&specs).filter(|(lane, _)| lane.process != 1).flat_map(|(_, specs)| specs);
    let others_end = others_end.map(|execution| execution.to).max();
    let mut serial: Vec<&SpecExecution> = Vec::new();
    if let Some(lane_entry) = lanes.iter().position(|lane| lane.process == 1) {
        let is_serial = |execution: &&SpecExecution| {
            others_end.map_or(execution.is_serial, |others_end| execution.from >= others_end)
        };
        (serial, specs[lane_entry]) = specs[lane_entry].iter().copied().partition(is_serial);
    }
    let parallel_end =
        specs.iter().flatten().map(|execution| execution.to).max().unwrap_or(first_start);
    let busy_time: i64 =
        specs.iter().flatten().map(|execution| execution.to - execution.from).sum();
    let process_ends: Vec<i64> =
        specs.iter().filter_map(|specs| specs.iter().map(|execution| execution.to).max()).collect();
    let parallel = parallel_end - first_start;
    let total_process_time = parallel as f64 * process_ends.len() as f64;
    let mut sorted_ends = process_ends;
    sorted_ends.sort_unstable();
    let last_parallel_spec = specs.iter().flatten().copied().max_by_key(|execution| execution.to);
    let lane_entry = last_parallel_spec
        .and_then(|last_spec_end| specs.iter().find(|specs| specs.contains(&last_spec_end)));
    let critical = serial
        .iter()
        .rev()
        .chain(lane_entry.into_iter().flat_map(|lane_entry| lane_entry.iter().rev()));
    let median_end =
        sorted_ends.get(sorted_ends.len().saturating_sub(1) / 2).copied().unwrap_or(parallel_end);
    PhaseDurations {
        start: first_start - from,
        parallel,
        busy: if total_process_time > 0.0 { busy_time as f64 / total_process_time } else { 1.0 },
        waited: if sorted_ends.len() > 1 { parallel_end - median_end } else { 0 },
        serial: if serial.is_empty() { 0 } else { last_spec_end - parallel_end },
        serial_specs: serial.len(),
        end: to - last_spec_end,
        critical: critical.copied().collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const SECOND: i64 = 1_000_000_000;

    fn ran(position: usize, process: u32, from: i64, to: i64) -> SpecExecution {
        let (from, to) = (from * SECOND, to * SECOND);
        let name = format!("spec {position}");
        SpecExecution {
            name,
            position,
            process,
            from,
            to,
            how: State::Passed,
            is_node: false,
            is_serial: false,
            session: Some(u32::from(position > 3)),
            link: None,
        }
    }

    fn target(sessions: &serde_json::Value) -> TargetJson {
        serde_json::from_value(json!({
            "name": "t", "dir": "t", "labels": {}, "clusters": ["a", "b"], "verdict": "passed",
            "cause": null, "started": null, "ended": null, "suite": null, "specs": null, "failures": [],
            "sessions": sessions, "lostAttempts": [{
                "attempt": "t0g1#1", "specs": ["x"], "process": "s1p2", "worker": "w", "cluster": "b",
                "cause": "lost", "reported": [], "final": false,
            }],
        }))
        .unwrap()
    }

    #[test]
    fn each_session_has_the_reports_that_came_from_it() {
        let target = target(&json!([
            {"session": 0, "cluster": "a", "lost": false, "reports": 4},
            {"session": 1, "cluster": "b", "lost": false, "reports": 1},
        ]));
        let mut executions = vec![
            ran(0, 1, 10, 20),
            // Serial.
            ran(1, 1, 40, 70),
            ran(2, 2, 10, 30),
            ran(3, 2, 30, 40),
            ran(4, 1, 5, 15),
        ];
        executions.push(SpecExecution { is_node: true, ..ran(0, 1, 8, 9) });
        let timelines = session_timelines("", Some(&target), &executions);
        let clusters: Vec<_> =
            timelines.iter().map(|session| (&*session.cluster, session.lanes.len())).collect();
        assert_eq!(clusters, [("a", 2), ("b", 2)]);
        assert_eq!(timelines[1].lanes[1].lost.len(), 1);
        let phases = &timelines[0].phases;
        let seconds = [phases.start, phases.parallel, phases.waited, phases.serial, phases.end]
            .map(|time| time / SECOND);
        assert_eq!(seconds, [2, 30, 20, 30, 0]);
        assert_eq!(phases.serial_specs, 1);
        let critical: Vec<usize> = phases.critical.iter().map(|ran| ran.position).collect();
        assert_eq!(critical, [1, 3, 2], "the serial spec, and what it waited for");
        assert!((phases.busy - 40.0 / 60.0).abs() < 1e-9, "{phases:?}");
    }

    #[test]
    fn a_single_process_has_a_serial_phase_too() {
        let target = target(&json!([{"session": 0, "cluster": "a", "lost": false, "reports": 2}]));
        for (is_serial, expected) in [(false, (10, 30, 1)), (true, (0, 40, 2))] {
            let executions = [
                SpecExecution { is_serial, ..ran(0, 1, 10, 20) },
                SpecExecution { is_serial: true, ..ran(1, 1, 20, 50) },
            ];
            let phases = &session_timelines("", Some(&target), &executions)[0].phases;
            assert_eq!(
                (phases.parallel / SECOND, phases.serial / SECOND, phases.serial_specs),
                expected
            );
        }
    }

    #[test]
    fn without_report_counts_overlapping_specs_get_separate_lanes() {
        let target = target(&json!([{"session": 0, "cluster": "a", "lost": null}]));
        let executions = [ran(0, 1, 0, 9), ran(1, 1, 3, 5), ran(2, 1, 5, 7)];
        let timelines = session_timelines("", Some(&target), &executions);
        assert_eq!((timelines.len(), &*timelines[0].cluster), (1, "a, b"));
        let lanes: Vec<usize> = timelines[0].lanes.iter().map(|lane| lane.ran.len()).collect();
        assert_eq!(lanes, [1, 2, 0], "the last one is that of the lost attempt");
    }

    #[test]
    fn the_critical_path_includes_sessions_before_a_short_last_one() {
        let span = |cluster: &str, from, to| SessionTimeline {
            from,
            to,
            ..build_session(cluster.to_owned(), false, Vec::new(), &[])
        };
        let spans =
            [span("a", 0, 700), span("a", 1305, 1340), span("b", 0, 1300), span("b", 1305, 1380)];
        let named: Vec<_> = spans.iter().map(|span| ("t", span)).collect();
        assert_eq!(critical_sessions(&named), BTreeSet::from([2, 3]));
        let other = span("c", 0, 1302);
        let named = [named, vec![("u", &other)]].concat();
        assert_eq!(
            critical_sessions(&named),
            BTreeSet::from([2, 3, 4]),
            "it shares nothing with them"
        );
    }

    #[test]
    fn the_process_number_is_parsed_from_its_name() {
        for (name, expected) in [("s0p3", 3), ("s10p1.2", 1), ("", 0)] {
            assert_eq!(process_number(name), expected, "{name}");
        }
    }
}
