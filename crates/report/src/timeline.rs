//! When everything ran, on which cluster and in which process, and what decided how long it took.

use std::collections::BTreeSet;

use multibeam_results::TargetJson;
use multibeam_results::run_json::LostAttemptJson;

use crate::reading::Ran;

/// What ran on a cluster in one session.
#[derive(Clone, Debug)]
pub struct Session<'a> {
    /// The cluster's name; all names if it is not known which of them ran what.
    pub cluster: String,
    /// Whether the session was lost.
    pub lost: bool,
    /// When the first suite node or spec began, in nanoseconds since 1970.
    pub from: i64,
    /// When the last one ended.
    pub to: i64,
    /// The processes, by number.
    pub lanes: Vec<Lane<'a>>,
    /// How its time was spent.
    pub phases: Phases<'a>,
}

/// What ran in a process, one after the other.
#[derive(Clone, Debug, Default)]
pub struct Lane<'a> {
    /// Its number.
    pub process: u32,
    /// What it ran, in order.
    pub ran: Vec<&'a Ran>,
    /// What was lost with it.
    pub lost: Vec<&'a LostAttemptJson>,
}

/// How the time of a session was spent, in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Phases<'a> {
    /// Before the first spec: the before-suite.
    pub start: i64,
    /// While specs ran in parallel.
    pub parallel: i64,
    /// The part of the processes' time that they were busy meanwhile, from 0 to 1.
    pub busy: f64,
    /// At the end of that, the time for which at least half of the processes had nothing left to run.
    pub waited: i64,
    /// While serial specs ran, one at a time.
    pub serial: i64,
    /// How many these were.
    pub serial_specs: usize,
    /// After the last spec: the after-suite.
    pub end: i64,
    /// What the end waited for, from the last spec to the first. Without any of these, it would have been earlier.
    pub critical: Vec<&'a Ran>,
}

/// The sessions of a target, by cluster and beginning.
#[must_use]
pub fn sessions<'a>(target: &'a TargetJson, ran: &'a [Ran]) -> Vec<Session<'a>> {
    let mut found = Vec::new();
    let counted: usize = target.sessions.iter().filter_map(|session| session.reports).sum();
    if counted == 0 {
        let attempts: Vec<&LostAttemptJson> = target.lost_attempts.iter().collect();
        found.push(session(target.clusters.join(", "), false, ran.iter().collect(), &attempts));
    }
    // The file has the reports of each session one after the other. What follows them was never reported.
    let mut from = 0;
    for one in target.sessions.iter().filter(|_| counted > 0) {
        let to = from + one.reports.unwrap_or_default();
        let own = ran.iter().filter(|ran| (from..to).contains(&ran.position)).collect();
        let prefix = format!("s{}p", one.session);
        let lost = target.lost_attempts.iter().filter(|lost| lost.process.starts_with(&prefix));
        let lost: Vec<&LostAttemptJson> = lost.collect();
        found.push(session(one.cluster.clone(), one.lost == Some(true), own, &lost));
        from = to;
    }
    found.retain(|session| !session.lanes.is_empty());
    found.sort_by(|a, b| (&a.cluster, a.from).cmp(&(&b.cluster, b.from)));
    found
}

/// The indices of the sessions that the ends of their targets waited for. Each comes with the name of its target.
///
/// These are the last session of each target, the one that ended last before that began, and so on: a session opens when
/// its cluster becomes free, or when another one has given work back.
#[must_use]
pub fn waited_for(all: &[(&str, &Session<'_>)]) -> BTreeSet<usize> {
    let last = |fits: &dyn Fn(usize) -> bool| {
        (0..all.len()).filter(|index| fits(*index)).max_by_key(|index| all[*index].1.to)
    };
    let mut found = BTreeSet::new();
    for (target, _) in all {
        let mut next = last(&|index| all[index].0 == *target);
        while let Some((target, session)) =
            next.filter(|index| found.insert(*index)).map(|index| all[index])
        {
            next = last(&|index| {
                let (of, other) = all[index];
                other.to <= session.from && (of == target || other.cluster == session.cluster)
            });
        }
    }
    found
}

fn session<'a>(
    cluster: String,
    lost: bool,
    mut ran: Vec<&'a Ran>,
    attempts: &[&'a LostAttemptJson],
) -> Session<'a> {
    ran.sort_by_key(|ran| (ran.process, ran.from, ran.to));
    let mut lanes: Vec<Lane<'a>> = Vec::new();
    for one in ran.iter().copied() {
        // If it is not known which cluster ran what, several ran something under the same number.
        let free = |lane: &&mut Lane<'_>| {
            lane.process == one.process && lane.ran.last().is_none_or(|last| last.to <= one.from)
        };
        match lanes.iter_mut().find(free) {
            Some(lane) => lane.ran.push(one),
            None => {
                lanes.push(Lane { process: one.process, ran: vec![one], ..Lane::default() });
            }
        }
    }
    for attempt in attempts.iter().copied() {
        let process = number(&attempt.process);
        match lanes.iter_mut().find(|lane| lane.process == process) {
            Some(lane) => lane.lost.push(attempt),
            None => lanes.push(Lane { process, ran: Vec::new(), lost: vec![attempt] }),
        }
    }
    lanes.sort_by_key(|lane| lane.process);
    let from = ran.iter().map(|ran| ran.from).min().unwrap_or_default();
    let to = ran.iter().map(|ran| ran.to).max().unwrap_or_default();
    let phases = phases(&lanes, from, to);
    Session { cluster, lost, from, to, lanes, phases }
}

/// The number in a process's name, such as `s0p3` or `s0p1.2`.
fn number(process: &str) -> u32 {
    let rest = process.rsplit_once('p').map_or("", |(_, rest)| rest);
    let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
    digits.parse().unwrap_or_default()
}

fn phases<'a>(lanes: &[Lane<'a>], from: i64, to: i64) -> Phases<'a> {
    let specs_of = |lane: &Lane<'a>| -> Vec<&'a Ran> {
        lane.ran.iter().copied().filter(|ran| !ran.is_node).collect()
    };
    let mut specs: Vec<Vec<&Ran>> = lanes.iter().map(specs_of).collect();
    let Some(first) = specs.iter().flatten().map(|ran| ran.from).min() else {
        return Phases { start: to - from, ..Phases::default() };
    };
    let last = specs.iter().flatten().map(|ran| ran.to).max().unwrap_or(first);
    // Process 1 runs the serial specs when all others have ended.
    let others =
        lanes.iter().zip(&specs).filter(|(lane, _)| lane.process != 1).flat_map(|(_, specs)| specs);
    let others = others.map(|ran| ran.to).max();
    let mut serial: Vec<&Ran> = Vec::new();
    if let Some(own) = lanes.iter().position(|lane| lane.process == 1) {
        let is_serial = |ran: &&Ran| others.map_or(ran.is_serial, |others| ran.from >= others);
        (serial, specs[own]) = specs[own].iter().copied().partition(is_serial);
    }
    let parallel_end = specs.iter().flatten().map(|ran| ran.to).max().unwrap_or(first);
    let busy: i64 = specs.iter().flatten().map(|ran| ran.to - ran.from).sum();
    let working: Vec<i64> =
        specs.iter().filter_map(|specs| specs.iter().map(|ran| ran.to).max()).collect();
    let parallel = parallel_end - first;
    let whole = parallel as f64 * working.len() as f64;
    let mut ends = working;
    ends.sort_unstable();
    let waited_for = specs.iter().flatten().copied().max_by_key(|ran| ran.to);
    let own = waited_for.and_then(|last| specs.iter().find(|specs| specs.contains(&last)));
    let critical = serial.iter().rev().chain(own.into_iter().flat_map(|own| own.iter().rev()));
    let half = ends.get(ends.len().saturating_sub(1) / 2).copied().unwrap_or(parallel_end);
    Phases {
        start: first - from,
        parallel,
        busy: if whole > 0.0 { busy as f64 / whole } else { 1.0 },
        waited: if ends.len() > 1 { parallel_end - half } else { 0 },
        serial: if serial.is_empty() { 0 } else { last - parallel_end },
        serial_specs: serial.len(),
        end: to - last,
        critical: critical.copied().collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::reading::How;

    const SECOND: i64 = 1_000_000_000;

    fn ran(position: usize, process: u32, from: i64, to: i64) -> Ran {
        let (from, to) = (from * SECOND, to * SECOND);
        let name = format!("spec {position}");
        Ran {
            name,
            position,
            process,
            from,
            to,
            how: How::Passed,
            is_node: false,
            is_serial: false,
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
        let mut all = vec![
            ran(0, 1, 10, 20),
            // Serial.
            ran(1, 1, 40, 70),
            ran(2, 2, 10, 30),
            ran(3, 2, 30, 40),
            ran(4, 1, 5, 15),
        ];
        all.push(Ran { is_node: true, ..ran(0, 1, 8, 9) });
        let found = sessions(&target, &all);
        let clusters: Vec<_> =
            found.iter().map(|session| (&*session.cluster, session.lanes.len())).collect();
        assert_eq!(clusters, [("a", 2), ("b", 2)]);
        assert_eq!(found[1].lanes[1].lost.len(), 1);
        let phases = &found[0].phases;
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
            let all = [
                Ran { is_serial, ..ran(0, 1, 10, 20) },
                Ran { is_serial: true, ..ran(1, 1, 20, 50) },
            ];
            let phases = &sessions(&target, &all)[0].phases;
            assert_eq!(
                (phases.parallel / SECOND, phases.serial / SECOND, phases.serial_specs),
                expected
            );
        }
    }

    #[test]
    fn without_that_what_ran_at_once_is_kept_apart() {
        let target = target(&json!([{"session": 0, "cluster": "a", "lost": null}]));
        let all = [ran(0, 1, 0, 9), ran(1, 1, 3, 5), ran(2, 1, 5, 7)];
        let found = sessions(&target, &all);
        assert_eq!((found.len(), &*found[0].cluster), (1, "a, b"));
        let lanes: Vec<usize> = found[0].lanes.iter().map(|lane| lane.ran.len()).collect();
        assert_eq!(lanes, [1, 2, 0], "the last one is that of the lost attempt");
    }

    #[test]
    fn a_short_last_session_does_not_hide_what_it_waited_for() {
        let span = |cluster: &str, from, to| Session {
            from,
            to,
            ..session(cluster.to_owned(), false, Vec::new(), &[])
        };
        let all =
            [span("a", 0, 700), span("a", 1305, 1340), span("b", 0, 1300), span("b", 1305, 1380)];
        let named: Vec<_> = all.iter().map(|span| ("t", span)).collect();
        assert_eq!(waited_for(&named), BTreeSet::from([2, 3]));
        let other = span("c", 0, 1302);
        let named = [named, vec![("u", &other)]].concat();
        assert_eq!(waited_for(&named), BTreeSet::from([2, 3, 4]), "it shares nothing with them");
    }

    #[test]
    fn a_process_is_known_by_its_number() {
        for (name, expected) in [("s0p3", 3), ("s10p1.2", 1), ("", 0)] {
            assert_eq!(number(name), expected, "{name}");
        }
    }
}
