//! The rules for what users see: answers, causes, events, and logs.

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use multibeam_e2e::{Results, Scratch, fold};
use serde_json::{Value, json};

use super::clients::Finished;
use super::plan::Request;
use super::suite::{LARGE_LOG_BYTES, Suite, TARGET};

/// For how long a run may stand still before its status has to say why.
const CAUSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The warnings that say what a run waits for contain one of these.
const CAUSES: [&str; 4] = [
    "no aggregator answers",
    "every aggregator refuses",
    "cannot store results",
    "waiting for a worker",
];

/// A watcher reconnects after an outage. Only one within this time before its end can break its last requests.
const LAST_REQUESTS_TIME: Duration = Duration::from_secs(20);

/// Checks that a command has succeeded, and has printed all that it was asked for.
pub(super) fn check_answer(client: &Finished, suite: &Suite<'_>) -> Result<(), String> {
    let Finished { name, stdout, stderr, status, .. } = client;
    let is_right = match client.request {
        Request::Watch => suite.has_right_ending(status.code(), stdout),
        Request::LargeLog => status.success() && stdout.len() >= LARGE_LOG_BYTES,
        Request::HalfOfLargeLog => status.success() && stdout.len() >= LARGE_LOG_BYTES / 2,
        _ => status.success(),
    };
    if is_right {
        return Ok(());
    }
    Err(format!(
        "{name} ended with {} after {} bytes: {}",
        client.status,
        stdout.len(),
        stderr.trim()
    ))
}

/// Whether a command may fail as it has. `last_excuse` is when the services last could not be expected to answer.
pub(super) fn is_excused(client: &Finished, last_excuse: Option<Instant>) -> bool {
    let is_relevant = |time: Instant| {
        time >= client.started
            && (client.request != Request::Watch || time.elapsed() < LAST_REQUESTS_TIME)
    };
    client.status.code() == Some(4) && last_excuse.is_some_and(is_relevant)
}

/// Notices a run that stands still without showing a cause.
#[derive(Default)]
pub(super) struct Standstill {
    begun_specs: usize,
    /// Since when no spec has begun, and no status has shown a cause.
    since: Option<Duration>,
}

impl Standstill {
    /// Starts again, because a command has failed, and so has told its user that something is wrong.
    pub(super) fn reset(&mut self) {
        self.since = None;
    }

    pub(super) fn check(
        &mut self,
        status: &Value,
        begun_specs: usize,
        now: Duration,
    ) -> Result<(), String> {
        let has_moved = std::mem::replace(&mut self.begun_specs, begun_specs) != begun_specs;
        if has_moved || !status["verdict"].is_null() || shows_cause(status) {
            self.reset();
        } else if now - *self.since.get_or_insert(now) > CAUSE_TIMEOUT {
            let status = summary(status);
            return Err(format!(
                "the run stands still for {CAUSE_TIMEOUT:?} without a cause:{status}"
            ));
        }
        Ok(())
    }
}

/// The parts of a status that help to understand a run that does not end.
pub(super) fn summary(status: &Value) -> String {
    ["counts", "warnings", "clusters", "sessions"]
        .map(|key| format!("\n  {key}: {}", status[key]))
        .concat()
}

fn shows_cause(status: &Value) -> bool {
    let mut clusters = status["clusters"].as_array().unwrap().iter();
    let mut warnings = status["warnings"].as_array().unwrap().iter().filter_map(Value::as_str);
    warnings.any(|warning| CAUSES.iter().any(|cause| warning.contains(cause)))
        || !status["queued"].is_null()
        || clusters.any(|cluster| !cluster["silent"].is_null())
}

/// What a watcher was told that the files do not say.
pub(super) fn check_watcher(watcher: &Finished, results: &Results) -> Vec<String> {
    let report = results.report(TARGET);
    let states: BTreeMap<_, _> = report.specs().map(|spec| (spec.text(), &spec.state)).collect();
    let lines = watcher.stdout.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let events = Vec::from_iter(lines);
    let of_kind = |kind: &'static str| events.iter().filter(move |event| event["event"] == kind);
    let mut errors = Vec::new();
    for done in of_kind("spec-done") {
        let (spec, state) = (done["spec"].as_str().unwrap(), done["state"].as_str().unwrap());
        // Until an attempt is sealed, its results can be taken back.
        let is_sealed =
            of_kind("attempt-sealed").any(|sealed| sealed["attempt"] == done["attempt"]);
        if is_sealed && states.get(spec).is_none_or(|stored| *stored != state) {
            errors.push(format!("{spec} as {state}, but the files say {:?}", states.get(spec)));
        }
    }
    let mut counts = fold(&watcher.stdout).targets.remove(0).states;
    counts.retain(|_, count| *count > 0);
    let stored = &results.target(TARGET)["specs"]["states"];
    if json!(counts) != *stored {
        errors.push(format!("{} in the end, but the files say {stored}", json!(counts)));
    }
    errors.into_iter().map(|error| format!("{} saw {error}", watcher.name)).collect()
}

/// The lines about panics in the logs of all services and commands.
pub(super) fn panics(scratch: &Scratch) -> Vec<String> {
    let files = fs::read_dir(scratch.path().join("logs")).unwrap().map(|file| file.unwrap().path());
    let mut panics = Vec::new();
    for path in files.filter(|path| path.extension().is_some_and(|extension| extension == "log")) {
        let text = fs::read_to_string(&path).unwrap();
        let lines = text.lines().filter(|line| line.contains("panicked"));
        panics.extend(lines.map(|line| format!("{}: {line}", path.display())));
    }
    panics
}
