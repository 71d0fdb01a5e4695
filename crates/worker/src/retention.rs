//! Deletes the suite output of finished runs from the worker's disk, by age and total size. The runs' results are
//! stored elsewhere, and are unaffected.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use multibeam_model::RunId;

/// Output that was written within this time is always kept. It may belong to an active run that a freshly restarted
/// worker has not been told about yet.
const MIN_AGE: Duration = Duration::from_secs(60 * 60);

/// How much output is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutputRetention {
    /// How long output is kept; `None` for no limit.
    pub time: Option<Duration>,
    /// The size limit for all runs together; `None` for no limit.
    pub bytes: Option<u64>,
}

/// The output of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
struct RunOutput {
    run: RunId,
    /// The directories of the run's processes. They are emptied but not removed, because a resumed run learns from
    /// their names which processes existed.
    processes: Vec<PathBuf>,
    bytes: u64,
    /// How long ago something was last written there.
    age: Duration,
    is_active: bool,
}

/// Removes output that is too old or exceeds the limit. `processes` finds the directories of a run's suite
/// processes in the directory of the run.
pub(crate) fn prune(
    data: &Path,
    retention: OutputRetention,
    active_runs: &BTreeSet<RunId>,
    processes: impl Fn(&Path) -> Vec<PathBuf>,
) {
    let now = SystemTime::now();
    let runs = entries(data).map(|path| {
        let run = RunId(path.file_name().unwrap_or_default().to_string_lossy().into_owned());
        let processes = processes(&path);
        let files = processes
            .iter()
            .flat_map(|path| entries(path))
            .map(|path| size_and_modified_time(&path));
        let (bytes, modified_at) = files.fold((0, SystemTime::UNIX_EPOCH), merge_measurements);
        let age = now.duration_since(modified_at).unwrap_or_default();
        RunOutput { is_active: active_runs.contains(&run), run, processes, bytes, age }
    });
    for RunOutput { run, processes, bytes, .. } in select_for_removal(runs.collect(), retention) {
        let mut files = processes.iter().flat_map(|path| entries(path));
        let removed = files.try_for_each(|path| {
            if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) }
        });
        match removed {
            Ok(()) => tracing::info!(%run, bytes, "removed the output of a run that is over"),
            Err(error) => tracing::warn!(%run, %error, "cannot remove the output of a run"),
        }
    }
}

/// The runs whose output is removed, the oldest first.
fn select_for_removal(mut runs: Vec<RunOutput>, retention: OutputRetention) -> Vec<RunOutput> {
    runs.retain(|run| run.bytes > 0);
    runs.sort_by_key(|run| std::cmp::Reverse(run.age));
    let mut bytes: u64 = runs.iter().map(|run| run.bytes).sum();
    runs.retain(|run| {
        let is_too_old = retention.time.is_some_and(|time| run.age > time);
        let is_over_limit = retention.bytes.is_some_and(|limit| bytes > limit);
        let should_remove = (is_too_old || is_over_limit) && !run.is_active && run.age > MIN_AGE;
        if should_remove {
            bytes -= run.bytes;
        }
        should_remove
    });
    runs
}

/// The size of all files under a path, and when the newest one was written.
fn size_and_modified_time(path: &Path) -> (u64, SystemTime) {
    let Ok(metadata) = fs::symlink_metadata(path) else { return (0, SystemTime::UNIX_EPOCH) };
    let modified_at = metadata.modified().unwrap_or(SystemTime::UNIX_EPOCH);
    if !metadata.is_dir() {
        return (metadata.len(), modified_at);
    }
    let children = entries(path).map(|path| size_and_modified_time(&path));
    children.fold((0, modified_at), merge_measurements)
}

fn merge_measurements(first: (u64, SystemTime), second: (u64, SystemTime)) -> (u64, SystemTime) {
    (first.0 + second.0, first.1.max(second.1))
}

fn entries(path: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path())
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 60 * 60);

    fn run(name: &str, bytes: u64, days: u32) -> RunOutput {
        let (run, processes) = (RunId(name.into()), Vec::new());
        RunOutput { run, processes, bytes, age: DAY * days, is_active: false }
    }

    fn names(retention: OutputRetention, runs: &[RunOutput]) -> Vec<String> {
        let surplus = select_for_removal(runs.to_vec(), retention);
        surplus.into_iter().map(|run| run.run.0).collect()
    }

    #[test]
    fn old_output_is_removed_and_then_the_oldest_until_the_rest_fits() {
        let mut runs = [run("new", 50, 1), run("old", 10, 40), run("middle", 30, 5)];
        let days = |days| Some(DAY * days);
        assert_eq!(names(OutputRetention::default(), &runs), [""; 0], "for ever");
        assert_eq!(names(OutputRetention { time: days(30), bytes: None }, &runs), ["old"]);
        assert_eq!(names(OutputRetention { time: None, bytes: Some(85) }, &runs), ["old"]);
        assert_eq!(
            names(OutputRetention { time: days(30), bytes: Some(60) }, &runs),
            ["old", "middle"]
        );
        runs[1].is_active = true;
        assert_eq!(names(OutputRetention { time: days(30), bytes: Some(60) }, &runs), ["middle"]);
        runs[2].age = MIN_AGE;
        assert_eq!(names(OutputRetention { time: days(30), bytes: Some(40) }, &runs), ["new"]);
    }

    #[test]
    fn only_the_output_of_processes_is_removed() {
        let data = tempfile::tempdir().unwrap();
        let old = SystemTime::now() - DAY * 2;
        let files = ["r1/s1p1/output", "r1/baseline.json", "r2/s1p1/output", "other/file"]
            .map(|file| data.path().join(file));
        for path in &files {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "x").unwrap();
            fs::File::open(path).unwrap().set_modified(old).unwrap();
        }
        let retention = OutputRetention { time: Some(DAY), bytes: None };
        let busy = BTreeSet::from([RunId("r2".into())]);
        let processes = |run: &Path| {
            let process = run.join("s1p1");
            process.exists().then_some(process).into_iter().collect::<Vec<_>>()
        };
        prune(data.path(), retention, &busy, processes);
        assert_eq!(files.map(|path| path.exists()), [false, true, true, true]);
        assert!(data.path().join("r1/s1p1").exists());
    }
}
