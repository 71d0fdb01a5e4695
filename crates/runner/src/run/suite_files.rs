//! Backs up and restores the files that a suite writes itself, such as a report, because retried specs would overwrite
//! them.
//!
//! There is no record of which process wrote a file. So a file is assumed to be the suite's, and is restored, only if
//! it was last modified while a failed spec or a suite node (such as `AfterSuite`) ran, and no process has it open. The
//! content from the retries is saved as `<name>.again`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::RangeInclusive;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use multibeam_ginkgo::report::GoTime;
use multibeam_model::run::RunSpec;
use multibeam_reader::RunResults;
use multibeam_reader::own::has_run_json;
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_runs::triage::target_report::TargetSpecReport;
use multibeam_support::error::Error;
use multibeam_support::files::{read_limited, write_file};
use multibeam_support::notice::Notices;
use multibeam_worker::agent::host::suite_working_dir;

/// The limit on directory entries, which are scanned breadth-first.
const MAX_SCANNED_ENTRIES: usize = 20_000;

/// The limit on the total size of the backups.
const MAX_BACKUP_BYTES: usize = 64 << 20;

/// How far a file's modification time may lag behind the clock.
const MTIME_TOLERANCE_NANOS: i64 = 20_000_000;

/// In-memory copies of the files that were modified during a run. They are searched for in the suites' working
/// directories, and at absolute paths in the suites' arguments and environment variables.
#[derive(Debug, Default)]
pub(super) struct SuiteFileBackups(BTreeMap<PathBuf, FileBackup>);

#[derive(Debug)]
struct FileBackup {
    modified_at: i64,
    /// `None` if the file is too large.
    content: Option<Vec<u8>>,
    was_written_by_suite: bool,
}

impl SuiteFileBackups {
    pub(super) fn capture(spec: &RunSpec, results: &RunResults) -> Result<Self, Error> {
        let mut files = BTreeMap::new();
        if spec.pods.is_some() {
            return Ok(Self(files));
        }
        let Some(ended) = results.summary.ended else {
            return Ok(Self(files));
        };
        let mut suite_write_spans = Vec::new();
        for target in &results.summary.targets {
            let target_report = TargetSpecReport::read(results, target)?;
            let failed = target_report.specs.iter().filter(|spec| spec.outcome.is_failure());
            let reports = failed.map(|spec| &spec.report).chain(&target_report.suite_nodes);
            suite_write_spans
                .extend(reports.map(|report| mtime_range(&report.start_time, &report.end_time)));
        }
        let run_span = mtime_range(&results.summary.started, &ended);
        let mut remaining_bytes = MAX_BACKUP_BYTES;
        for path in candidate_paths(spec) {
            if let Some(modified_at) =
                written_at(&path).filter(|modified_at| run_span.contains(modified_at))
            {
                let content = read_limited(&path, remaining_bytes).ok();
                remaining_bytes -= content.as_ref().map_or(0, Vec::len);
                files.insert(
                    path,
                    FileBackup {
                        modified_at,
                        content,
                        was_written_by_suite: suite_write_spans
                            .iter()
                            .any(|span| span.contains(&modified_at)),
                    },
                );
            }
        }
        Ok(Self(files))
    }

    /// Restores overwritten files, or warns if it cannot. A file that was only appended to is left as it is.
    pub(super) fn restore(&self, notices: &Notices) {
        for (path, backup) in self.0.iter().filter(|(path, backup)| {
            written_at(path).is_some_and(|modified_at| modified_at != backup.modified_at)
        }) {
            let contents = backup.content.as_ref().zip(read_limited(path, MAX_BACKUP_BYTES).ok());
            if contents.as_ref().is_some_and(|(old, new)| new.starts_with(old))
                || is_open_in_any_process(path)
            {
                continue;
            }
            let name = path.display();
            let is_restored = backup.was_written_by_suite
                && contents.is_some_and(|(old, new)| {
                    write_file(&path.with_added_extension("again"), &new)
                        .and_then(|()| write_file(path, old))
                        .is_ok()
                });
            if is_restored {
                notices.note(format_args!(
                    "{name} is that of the run; specs that ran again wrote {name}.again"
                ));
            } else {
                notices.warn(format_args!("{name} was overwritten while specs ran again"));
            }
        }
    }
}

fn mtime_range(from: &GoTime, to: &GoTime) -> RangeInclusive<i64> {
    timestamp_from_go(from).0.saturating_sub(MTIME_TOLERANCE_NANOS)..=timestamp_from_go(to).0
}

/// When a regular file was last written, in nanoseconds since 1970.
fn written_at(path: &Path) -> Option<i64> {
    let file = path.symlink_metadata().ok().filter(fs::Metadata::is_file)?;
    Some(file.mtime().saturating_mul(1_000_000_000).saturating_add(file.mtime_nsec()))
}

/// The paths that the suites may write to. Hidden files, symlinks, and run results are not scanned.
fn candidate_paths(spec: &RunSpec) -> BTreeSet<PathBuf> {
    let mut roots = BTreeSet::new();
    for suite in spec.targets.iter().map(|target| &target.suite) {
        let values = suite
            .args
            .iter()
            .chain(suite.env.values())
            .filter_map(|setting| setting.rsplit('=').next());
        roots.extend(
            values.map(PathBuf::from).filter(|path| path.is_absolute() && path.parent().is_some()),
        );
        roots.insert(suite_working_dir(suite, Path::new(&suite.binary)));
    }
    let mut paths: Vec<PathBuf> =
        roots.iter().filter_map(|root| root.canonicalize().ok()).collect();
    let mut next = 0;
    while let Some(path) = paths.get(next) {
        next += 1;
        if path.is_dir()
            && !path.is_symlink()
            && !has_run_json(path)
            && !RunDirectory::at(path).internal_dir().exists()
        {
            let entries = fs::read_dir(path).into_iter().flatten().flatten();
            let visible =
                entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
            paths.extend(
                visible
                    .map(|entry| entry.path())
                    .take(MAX_SCANNED_ENTRIES.saturating_sub(paths.len())),
            );
        }
    }
    paths.into_iter().collect()
}

fn is_open_in_any_process(path: &Path) -> bool {
    let entries = |directory: PathBuf| fs::read_dir(directory).into_iter().flatten().flatten();
    let mut open_files =
        entries("/proc".into()).flat_map(|process| entries(process.path().join("fd")));
    open_files.any(|file| fs::read_link(file.path()).is_ok_and(|file| file == path))
}
