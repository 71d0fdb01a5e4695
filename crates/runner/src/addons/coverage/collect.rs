//! Adds the requests of a run to the database of API coverage.

use std::collections::BTreeMap;
use std::io::BufReader;
use std::path::Path;

use multibeam_conformance::Minor;
use multibeam_coverage::answers::Counts;
use multibeam_coverage::schedule::{Schedule, Turn};
use multibeam_coverage::{Log, Outdated, Store, StoreError};
use multibeam_ginkgo::report::{SpecSummary, read_reports};
use multibeam_results::TargetJson;
use multibeam_results::layout::REPORT;
use multibeam_results::run_json::timestamp;
use serde_json::value::RawValue;

use super::description;
use super::sources::Sources;
use super::store::{STORE, complain};
use crate::results::runs::paste::{RunAt, command};
use crate::results::runs::read::RunResults;
use crate::support::clock::now;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _, with_causes};
use crate::support::notice::Notices;

/// Collects the coverage of a run whose files were just written to `directory`, if its run file asked for it. Doing so
/// again only adds what is new. A failure is announced, and does not change how the run ended.
pub fn collect(directory: &Path, notices: &Notices) {
    let Some(sources) = Sources::load(directory) else { return };
    let Some(found) = RunResults::of(directory) else { return };
    notices.info("reading the audit events of the run");
    if let Err(error) = add(&sources, &found, notices) {
        let _ = notices.announce(error.within("while measuring the API coverage"));
    }
}

fn add(sources: &Sources, found: &RunResults, notices: &Notices) -> Result<(), Error> {
    let results = found.directory.parent().unwrap_or(Path::new("."));
    let run = &found.summary.run;
    let mut store = Store::create(&results.join(STORE))?;
    store.borrow_operations();
    for (release, file) in Sources::described(&found.directory) {
        store.describe(release, &description::read(&file)?.operations)?;
    }
    let mut releases = Vec::new();
    for (cluster, schedule) in schedules(found)? {
        let name = format!("{run}/{cluster}");
        let mut log =
            Log { paths: vec![sources.log(&found.directory, &cluster)], run: name, release: None };
        let mut added = store.add_run(&log, schedule.clone());
        if let Err(StoreError::Release(_)) = added {
            log.release = release_of_suite(found, &cluster);
            added = store.add_run(&log, schedule);
        }
        let added = added.inspect(|added| complain(added, notices));
        let why = match (added, store.scope(None, Some(&log.run))) {
            // Once it is counted, a log may be removed.
            (Ok(_) | Err(StoreError::Read { .. } | StoreError::Empty(_)), Ok(scope)) => {
                releases.push(scope.release);
                continue;
            }
            (Ok(_) | Err(StoreError::Read { .. }), _) if sources.listen.is_some() => {
                "it has sent no audit event of this run (hint: `multibeam coverage policy --for webhook`)".to_owned()
            }
            (Ok(_), _) => format!("{} has no new request of this run", log.paths[0].display()),
            (Err(error @ StoreError::Read { .. }), _) => {
                let again = command(&["results", run], RunAt::Here(results));
format!("{} (hint: `{again}` tries again)", with_causes(&error))
            }
            (Err(error), _) => with_causes(&error),
        };
        notices.warn(format_args!("no API coverage of cluster {cluster}: {why}"));
    }
    releases.sort();
    releases.dedup();
    for release in &releases {
        if let Some(outdated @ Outdated::Operations { .. }) = store.outdated(*release)? {
            notices.warn(outdated);
        }
        let coverage = store.coverage(&store.scope(Some(*release), Some(run))?)?;
        let Counts { operations, tested, tested_with_helpers, .. } =
            Counts::of(coverage.iter().filter(|operation| operation.is_stable()));
        let words = ["coverage", "summary", "--run", run, "--release", &release.to_string()];
        let more = command(&words[..if releases.len() > 1 { 6 } else { 4 }], RunAt::Here(results));
        notices.info(format_args!(
            "API coverage of {release}: {tested} of {operations} stable operations, {tested_with_helpers} with helpers (`{more}`)"
        ));
    }
    Ok(())
}

/// The release of the suite that ran on a cluster. It is used if the audit log names none.
fn release_of_suite(found: &RunResults, cluster: &String) -> Option<Minor> {
    let mut targets =
        found.summary.targets.iter().filter(|target| target.clusters.contains(cluster));
    targets.find_map(|target| Minor::parse(target.suite.as_ref()?.version.as_ref()?))
}

/// The schedule of each cluster that had a session.
fn schedules(found: &RunResults) -> Result<BTreeMap<String, Schedule>, Error> {
    let summary = &found.summary;
    let period =
        [timestamp(&summary.started).0, summary.ended.as_ref().map_or_else(now, timestamp).0];
    let empty = Schedule { run: summary.run.clone(), period, ..Schedule::default() };
    let mut schedules = BTreeMap::new();
    for target in summary.targets.iter().filter(|target| !target.sessions.is_empty()) {
        // The file has the reports of each session one after the other.
        let mut reports = reports(found, target)?.into_iter();
        for session in &target.sessions {
            let schedule =
                schedules.entry(session.cluster.clone()).or_insert_with(|| empty.clone());
            let own = reports.by_ref().take(session.reports.unwrap_or_default()).flatten();
            schedule.turns.extend(
                own.map(|turn| Turn { process: [session.session, turn.process[1]], ..turn }),
            );
            let processes = format!("s{}p", session.session);
            if session.lost != Some(false)
                || target.lost_attempts.iter().any(|lost| lost.process.starts_with(&processes))
            {
                schedule.with_losses.insert(session.session);
            }
        }
    }
    Ok(schedules)
}

/// For each spec report of a target, when and in which process it ran, if it did. Reports do not know their session.
fn reports(found: &RunResults, target: &TargetJson) -> Result<Vec<Option<Turn>>, Error> {
    let (file, _) = found.file(target, REPORT)?;
    let mut turns = Vec::new();
    let take = |raw: Box<RawValue>| {
        turns.push(SpecSummary::parse(raw.get().as_bytes()).ok().and_then(turn))
    };
    read_reports(BufReader::new(file), take).or_fail(ErrorKind::Input)?;
    Ok(turns)
}

fn turn(report: SpecSummary) -> Option<Turn> {
    if report.is_unselected() || report.start_time.is_zero() || report.end_time.is_zero() {
        return None;
    }
    // As Kubernetes' framework joins them for the user agent.
    let text = format!("{} {}", report.container_texts.join(" "), report.leaf_text);
    Some(Turn {
        spec: report.is_spec().then(|| text.trim().to_owned()),
        process: [0, report.parallel_process.try_into().ok()?],
        period: [&report.start_time, &report.end_time].map(|time| timestamp(time).0),
    })
}
