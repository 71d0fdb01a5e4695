//! The traces that the suites write. They are the only independent record of which specs ran, how often, and
//! at the same time as which others.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Deserialize;

use crate::scratch::Scratch;

/// A line of a trace. See tests/suites/README.md.
#[derive(Clone, Debug, Deserialize)]
pub struct Line {
    /// `start`, `end`, `again`, `node`, or `note`.
    pub event: String,
    /// The full text of the spec, or the suite node's name.
    pub text: String,
    /// `file:line` of the leaf.
    #[serde(default)]
    pub location: String,
    /// The suite process.
    pub pid: i32,
    /// Its number in its session, from 1.
    pub process: u32,
    /// The time in nanoseconds since 1970.
    pub time: i64,
    /// Whether the spec is Serial.
    pub serial: bool,
    /// Whether it is in an Ordered container.
    pub ordered: bool,
    /// The final state, at the end.
    #[serde(default)]
    pub state: String,
    /// Free text.
    #[serde(default)]
    pub note: String,
}

/// One execution of a spec.
#[derive(Clone, Debug)]
pub struct Execution {
    /// Its start.
    pub start: Line,
    /// Its end; `None` if its process died during it.
    pub end: Option<Line>,
}

/// Reads a trace. A missing file counts as empty. An incomplete last line is ignored, because a process may
/// be writing it or was killed.
pub fn read(path: &Path) -> Vec<Line> {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let whole = text.rfind('\n').map_or("", |end| &text[..end]);
    whole
        .lines()
        .map(|line| serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}")))
        .collect()
}

/// Pairs starts and ends, in the order of the starts. Panics unless each process runs one spec at a time.
pub fn executions(lines: &[Line]) -> Vec<Execution> {
    let mut open: BTreeMap<i32, usize> = BTreeMap::new();
    let mut executions: Vec<Execution> = Vec::new();
    for line in lines {
        match line.event.as_str() {
            "start" => {
                let before = open.insert(line.pid, executions.len());
                assert_eq!(
                    before, None,
                    "process {} starts {:?} during another spec",
                    line.pid, line.text
                );
                executions.push(Execution { start: line.clone(), end: None });
            }
            "end" => {
                let execution = open.remove(&line.pid).map(|index| &mut executions[index]);
                let execution =
                    execution.unwrap_or_else(|| panic!("{:?} ends without a start", line.text));
                assert_eq!(execution.start.text, line.text);
                execution.end = Some(line.clone());
            }
            _ => {}
        }
    }
    executions
}

/// The zoo's executions on all clusters of a target. A spec that skips itself is offered to every cluster, and is
/// included only once. Panics unless every cluster ran the same such specs, and ran its Serial specs alone.
pub fn target_executions(scratch: &Scratch, clusters: &[&str]) -> Vec<Execution> {
    let is_offered = |execution: &Execution| {
        execution.start.text.contains("skipping in the middle")
            || execution.end.as_ref().is_some_and(|end| end.state == "skipped")
    };
    let (mut all, mut first) = (Vec::new(), None);
    for cluster in clusters {
        let on_cluster = executions(&scratch.trace(cluster));
        assert_serial_alone(cluster, &on_cluster);
        let (offered, exclusive): (Vec<_>, Vec<_>) = on_cluster.into_iter().partition(is_offered);
        all.extend(exclusive);
        let times = times_run(&offered);
        assert_eq!(times_run(first.get_or_insert(offered)), times, "what {cluster} was offered");
    }
    all.extend(first.unwrap_or_default());
    all
}

/// How often each spec ran to its end, by text and location. Several specs may have the same of both.
pub fn times_run(executions: &[Execution]) -> BTreeMap<(String, String), usize> {
    let mut times = BTreeMap::new();
    for end in executions.iter().filter_map(|execution| execution.end.as_ref()) {
        *times.entry((end.text.clone(), end.location.clone())).or_default() += 1;
    }
    times
}

/// The most executions that ran at the same time. Those without an end do not count.
pub fn peak_concurrency<'a>(executions: impl Iterator<Item = &'a Execution>) -> usize {
    let ended = executions
        .filter_map(|execution| Some((execution.start.time, execution.end.as_ref()?.time)));
    // At the same moment, ends come first, because the next spec may begin exactly when the previous one
    // ends.
    let mut changes: Vec<(i64, i32)> = ended.flat_map(|(from, to)| [(from, 1), (to, -1)]).collect();
    changes.sort_unstable();
    let counts = changes.into_iter().scan(0, |count, (_, change)| {
        *count += change;
        Some(*count)
    });
    usize::try_from(counts.max().unwrap_or(0)).unwrap_or(0)
}

/// Panics unless every Serial spec of a cluster ran alone. An execution whose process died counts as if it
/// had ended at once, because the trace does not show when it died.
pub fn assert_serial_alone(cluster: &str, executions: &[Execution]) {
    let end = |execution: &Execution| execution.end.as_ref().unwrap_or(&execution.start).time;
    for (i, serial) in executions.iter().enumerate().filter(|(_, e)| e.start.serial) {
        for (j, other) in executions.iter().enumerate() {
            let overlaps = serial.start.time < end(other) && other.start.time < end(serial);
            assert!(
                i == j || !overlaps,
                "on {cluster}: Serial {:?} ran at the same time as {:?}",
                serial.start.text,
                other.start.text
            );
        }
    }
    let refused = executions.iter().find(|execution| execution.start.note.starts_with("overlap"));
    assert!(refused.is_none(), "on {cluster}: {refused:?}");
}
