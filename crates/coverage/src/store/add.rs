//! Adds the requests in audit logs to the database of API coverage.

use std::io;
use std::path::{Path, PathBuf};

use multibeam_conformance::MinorRelease;
use rusqlite::{OptionalExtension as _, Transaction, params};

use super::api::{add_release_with_borrowed_operations, load_router};
use super::files::{LogFiles, find_log_files, has_log_name, with_rotated_files};
use super::seen::SeenRequests;
use super::tally::RequestTally;
use super::{Store, StoreError, decode_release, encode_release};
use crate::events::{
    BlockSummary, LineError, LogCandidate, for_each_log, parse_log_in_parallel, summarize_block,
};
use crate::matching::Router;
use crate::schedule::{AlignedSchedule, ProcessActivity, Schedule};
use crate::user_agent;

/// How many invalid lines are reported individually.
const MAX_REPORTED_LINES: usize = 5;

/// Logs with the same default name are one run, unless more than this many minutes lie between them.
pub(crate) const MAX_PAUSE_MINUTES: u32 = 10;

/// Audit logs that belong together: of one cluster, or of one job.
#[derive(Clone, Debug)]
pub struct AuditLogSet {
    /// Log files, or directories that contain them.
    pub paths: Vec<PathBuf>,
    /// The run name under which the requests are stored.
    pub run: String,
    /// Whether nobody chose that name. A log of another time then takes it over, and the earlier run is renamed.
    pub has_default_name: bool,
    /// The release of the API server. If `None`, it is inferred from the user agents in the log.
    pub release: Option<MinorRelease>,
}

/// The result of adding audit logs to a store.
#[derive(Debug, Default)]
pub struct ImportSummary {
    /// The number of audit events in the logs.
    pub events: u64,
    /// The number of requests that were new to the store.
    pub requests: u64,
    /// The number of files that were read.
    pub files: usize,
    /// The release of the API server.
    pub release: Option<MinorRelease>,
    /// The first few lines that are not audit events: file, line number, and problem.
    pub lines: Vec<(PathBuf, u64, LineError)>,
    /// The total number of lines that are not audit events.
    pub problems: u64,
    /// Files that could not be read to their end.
    pub cut: Vec<TruncatedFile>,
    /// Files in directories and archives that are named like audit logs, but have other content.
    pub skipped: Vec<PathBuf>,
    /// The release that the control plane reports in the log, if it differs from the given one.
    pub other_release: Option<MinorRelease>,
    /// Whether the store had a run of this name before.
    pub had_run: bool,
}

/// A file that could not be read to its end.
#[derive(Debug)]
pub struct TruncatedFile {
    /// The path of the file.
    pub path: PathBuf,
    /// The error that ended the read.
    pub error: io::Error,
}

/// The best guess so far at the API server's release, from the versions in user agents. The `u8` ranks how reliable
/// that user agent is.
type ReleaseHint = Option<(u8, MinorRelease)>;

/// The state of a transaction that adds logs.
struct LogImport<'s> {
    transaction: Transaction<'s>,
    run_id: i64,
    /// The release of the run's earlier logs.
    previous_release: Option<MinorRelease>,
    /// The run's name, if it is a default, until the first event shows whether the log continues that run.
    default_name: Option<String>,
    /// The database id for each operation index of the router.
    operation_ids: Vec<i64>,
    summary: ImportSummary,
    seen: SeenRequests,
    tally: RequestTally,
    release_hint: ReleaseHint,
    /// When the first and the last request arrived.
    time_range: Option<[String; 2]>,
}

impl Store {
    /// Adds logs. Requests that the store knows are not counted again. Either all logs are added or none.
    ///
    /// # Errors
    /// When there is no log, its release is unknown, or the store cannot be written.
    pub fn add(&mut self, log: &AuditLogSet) -> Result<ImportSummary, StoreError> {
        self.add_files(log, &find_log_files(&log.paths)?, None)
    }

    /// Adds only the requests that belong to the run whose timeline is `schedule`. Rotated log files are read too.
    ///
    /// # Errors
    /// As [`Store::add`].
    pub fn add_run(
        &mut self,
        log: &AuditLogSet,
        schedule: Schedule,
    ) -> Result<ImportSummary, StoreError> {
        let paths: Vec<PathBuf> =
            log.paths.iter().flat_map(|path| with_rotated_files(path)).collect();
        let files = find_log_files(&paths)?;
        let mut activity = ProcessActivity::default();
        for path in &files.logs {
            // This first pass only collects timing data. `add_files` reads the logs again, and reports truncated and
            // skipped files.
            each_file(path, |_, item| {
                let LogCandidate::Log(input) = item else { return Ok(()) };
                let merge = |item| {
                    activity.add(item);
                    Ok(())
                };
                parse_log_in_parallel(input, |text, _| schedule.scan_activity(text), merge)
                    .map(drop)
            })?;
        }
        self.add_files(log, &files, Some(&schedule.align(activity)))
    }

    /// Adds whole log lines from memory. `log.paths` is only used in error messages.
    ///
    /// # Errors
    /// As [`Store::add`].
    pub fn add_lines(
        &mut self,
        log: &AuditLogSet,
        lines: &[u8],
    ) -> Result<ImportSummary, StoreError> {
        self.import_with(log, |router, import| {
            import.add_block(summarize_block(router, None, lines, 0))
        })
    }

    fn add_files(
        &mut self,
        log: &AuditLogSet,
        files: &LogFiles,
        schedule: Option<&AlignedSchedule>,
    ) -> Result<ImportSummary, StoreError> {
        self.import_with(log, |router, import| {
            import.summary.skipped.clone_from(&files.skipped);
            files.logs.iter().try_for_each(|path| {
                each_file(path, |path, candidate| {
                    import.add_file(path, candidate, router, schedule)
                })
            })
        })
    }

    /// Removes a run and all runs named `RUN/...`, so that their logs can be added again. Returns their names.
    ///
    /// # Errors
    /// When there is no such run, or the store cannot be written.
    pub fn remove_run(&mut self, run: &str) -> Result<Vec<String>, StoreError> {
        self.resolve_scope(None, Some(run))?;
        let transaction = self.write_transaction()?;
        let matching_runs = "runs where instr(name || '/', ?1 || '/') = 1";
        // The table `seen` keeps requests from being counted twice. In a store migrated from schema version 1, several
        // runs have copies of the same `seen` row. Delete all copies, or the log could not be added again.
        let seen_rows = format!(
            "select minute, requests from seen where run in (select id from {matching_runs})"
        );
        transaction.execute(
            &format!("delete from seen where (minute, requests) in ({seen_rows})"),
            [run],
        )?;
        for table in ["hits", "owners"] {
            let delete =
                format!("delete from {table} where run in (select id from {matching_runs})");
            transaction.execute(&delete, [run])?;
        }
        let names = transaction
            .prepare(&format!("delete from {matching_runs} returning name"))?
            .query_map([run], |row| row.get(0))?
            .collect::<Result<_, _>>()?;
        transaction.commit()?;
        Ok(names)
    }

    /// Runs an import in one transaction. `add_events` feeds it the parsed log blocks.
    fn import_with(
        &mut self,
        log: &AuditLogSet,
        add_events: impl FnOnce(&Router, &mut LogImport<'_>) -> Result<(), StoreError>,
    ) -> Result<ImportSummary, StoreError> {
        let (operations, router) = load_router(&self.database)?;
        let may_borrow_operations = self.may_borrow_operations;
        let transaction = self.write_transaction()?;
        let (run, previous_release) = find_or_create_run(&transaction, &log.run)?;
        let seen = SeenRequests::new(run);
        let mut import = LogImport {
            transaction,
            run_id: run,
            previous_release,
            default_name: log.has_default_name.then(|| log.run.clone()),
            operation_ids: operations,
            summary: ImportSummary::default(),
            seen,
            tally: RequestTally::default(),
            release_hint: ReleaseHint::default(),
            time_range: None,
        };
        add_events(&router, &mut import)?;
        let summary = import.finish(log, may_borrow_operations)?;
        if summary.requests > 0 {
            self.mark_used();
        }
        Ok(summary)
    }
}

/// Whether a read error means corruption rather than truncation. After corruption, the data read so far cannot be
/// trusted. This checks the message text, because the decoders have no distinct error kind for corruption.
fn is_corruption(error: &io::Error) -> bool {
    let text = error.to_string().to_lowercase();
    text.contains("checksum") || text.contains("corrupt")
}

impl LogImport<'_> {
    fn add_file(
        &mut self,
        path: &Path,
        candidate: LogCandidate,
        router: &Router,
        schedule: Option<&AlignedSchedule>,
    ) -> Result<(), StoreError> {
        let error = match candidate {
            LogCandidate::Log(input) => {
                let mut line = 1;
                self.summary.files += 1;
                let parse = |text: &[u8], skipped_lines| {
                    summarize_block(router, schedule, text, skipped_lines)
                };
                let read_result = parse_log_in_parallel(input, parse, |block| {
                    self.summary.record_problems(path, line, &block);
                    line += block.lines;
                    self.add_block(block)
                });
                read_result?.err()
            }
            LogCandidate::Other => {
                if has_log_name(path) {
                    self.summary.skipped.push(path.to_owned());
                }
                None
            }
            LogCandidate::Broken(error) => Some(error),
        };
        let path = path.to_owned();
        match error {
            Some(error) if is_corruption(&error) => {
                let source = io::Error::new(io::ErrorKind::InvalidData, error);
                return Err(StoreError::Read { path, source });
            }
            error => self.summary.cut.extend(error.map(|error| TruncatedFile { path, error })),
        }
        Ok(())
    }

    /// Renames the run to `NAME@TIME` and starts a new one, if the log's first requests are of another time. Otherwise
    /// last month's `audit.log` would count for today's.
    fn start_over_if_apart(&mut self, [first, last]: &[String; 2]) -> Result<(), StoreError> {
        let Some(name) = self.default_name.take() else { return Ok(()) };
        let rename = "update or ignore runs set name = name || '@' || substr(begins, 1, 19) where id = ?1
            and max(julianday(?2) - julianday(ends), julianday(begins) - julianday(?3)) * 24 * 60 > ?4";
        if self
            .transaction
            .execute(rename, rusqlite::params![self.run_id, first, last, MAX_PAUSE_MINUTES])?
            > 0
        {
            (self.run_id, self.previous_release) = find_or_create_run(&self.transaction, &name)?;
            self.seen = SeenRequests::new(self.run_id);
        }
        Ok(())
    }

    fn add_block(&mut self, mut block: BlockSummary) -> Result<(), StoreError> {
        block.time_range.iter().try_for_each(|range| self.start_over_if_apart(range))?;
        self.summary.events += block.events;
        self.summary.problems += block.problems.len() as u64;
        update_release_hint(&mut self.release_hint, &block);
        let times = self.time_range.take().into_iter().chain(block.time_range.take());
        self.time_range = times
            .reduce(|[earliest, latest], [first, last]| [earliest.min(first), latest.max(last)]);
        self.tally.add(&self.transaction, &mut self.seen, block)?;
        if self.tally.is_full() {
            self.tally.save(&self.transaction, self.run_id, &self.operation_ids)?;
        }
        Ok(())
    }

    /// Stores the counts and commits. Fails if the logs had no events, if their release is unknown, or if it differs
    /// from that of the run's earlier logs.
    fn finish(
        mut self,
        log: &AuditLogSet,
        may_borrow_operations: bool,
    ) -> Result<ImportSummary, StoreError> {
        let previous_release = self.previous_release;
        if self.summary.events == 0 {
            let is_invalid_format =
                |truncated: &TruncatedFile| truncated.error.kind() == io::ErrorKind::InvalidData;
            if let Some(TruncatedFile { path, error }) =
                self.summary.cut.into_iter().find(is_invalid_format)
            {
                return Err(StoreError::Read { path, source: error });
            }
            let paths =
                if self.summary.skipped.is_empty() { &log.paths } else { &self.summary.skipped };
            return Err(StoreError::Empty(display_paths(paths)));
        }
        let log_release =
            log.release.or(self.release_hint.map(|(_, release)| release)).or(previous_release);
        let log_release =
            log_release.ok_or_else(|| StoreError::Release(display_paths(&log.paths)))?;
        let differs = |(weight, release): &(u8, MinorRelease)| {
            *weight >= user_agent::CONTROL_PLANE_WEIGHT && *release != log_release
        };
        let summary = ImportSummary {
            requests: self.tally.requests,
            release: Some(log_release),
            other_release: self.release_hint.filter(differs).map(|(_, release)| release),
            had_run: previous_release.is_some(),
            ..self.summary
        };
        // Even with no new requests, the log may add the response to a namespace creation that was counted earlier.
        // That response shows which test owns the namespace.
        let owners_changed = previous_release == Some(log_release)
            && self.tally.save_namespace_owners(&self.transaction, self.run_id)?;
        if summary.requests == 0 && !owners_changed {
            return Ok(summary);
        }
        if let Some(previous_release) =
            previous_release.filter(|previous_release| *previous_release != log_release)
        {
            return Err(StoreError::Mixed {
                run: log.run.clone(),
                known: previous_release.to_string(),
                found: log_release,
            });
        }
        self.tally.save(&self.transaction, self.run_id, &self.operation_ids)?;
        self.seen.save(&self.transaction)?;
        if summary.requests > 0 {
            ensure_operations(&self.transaction, log_release, may_borrow_operations)?;
            update_run(
                &self.transaction,
                self.run_id,
                log_release,
                summary.requests,
                self.time_range.unwrap_or_default(),
            )?;
        }
        self.transaction.commit()?;
        Ok(summary)
    }
}

/// Visits a log, or each member of an archive.
fn each_file(
    path: &Path,
    mut visit: impl FnMut(&Path, LogCandidate) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    for_each_log(path, &mut visit)
        .map_err(|source| StoreError::Read { path: path.to_owned(), source })?
}

impl ImportSummary {
    fn record_problems(&mut self, path: &Path, line: u64, block: &BlockSummary) {
        let remaining = MAX_REPORTED_LINES.saturating_sub(self.lines.len());
        let reported = block.problems.iter().take(remaining);
        self.lines.extend(reported.map(|(at, problem)| (path.to_owned(), line + at, *problem)));
    }
}

/// Updates the hint from the user agents that reveal the API server's release.
fn update_release_hint(release_hint: &mut ReleaseHint, block: &BlockSummary) {
    for agent in block.interner.texts() {
        let Some((weight, version)) = user_agent::weighted_version(agent) else { continue };
        if let Some(release) = MinorRelease::parse(version)
            && release_hint.is_none_or(|best| best < (weight, release))
        {
            *release_hint = Some((weight, release));
        }
    }
}

fn display_paths(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ")
}

/// The id and the release of a run. A new one has no release yet.
fn find_or_create_run(
    transaction: &Transaction<'_>,
    name: &str,
) -> rusqlite::Result<(i64, Option<MinorRelease>)> {
    let existing = "select id, release from runs where name = ?";
    let existing = transaction
        .query_row(existing, [name], |row| Ok((row.get(0)?, Some(decode_release(row.get(1)?)))));
    if let Some(existing) = existing.optional()? {
        return Ok(existing);
    }
    transaction.execute("insert into runs values (null, ?, 0, 0, '', '')", [name])?;
    Ok((transaction.last_insert_rowid(), None))
}

/// Checks that the store has operations for a release. With `may_borrow_operations`, an unknown release gets a copy of
/// the previous release's operations.
fn ensure_operations(
    transaction: &Transaction<'_>,
    log_release: MinorRelease,
    may_borrow_operations: bool,
) -> Result<(), StoreError> {
    let served = "select exists (select 1 from served where release = ?)";
    let is_known: bool =
        transaction.query_row(served, [encode_release(log_release)], |row| row.get(0))?;
    (is_known
        || may_borrow_operations && add_release_with_borrowed_operations(transaction, log_release)?)
    .then_some(())
    .ok_or(StoreError::Operations(log_release))
}

/// Updates a run's release, request count, and time range.
fn update_run(
    transaction: &Transaction<'_>,
    run: i64,
    log_release: MinorRelease,
    requests: u64,
    [earliest, latest]: [String; 2],
) -> Result<(), StoreError> {
    transaction.execute(
        "update runs set release = ?2, requests = requests + ?3,
           begins = case when begins = '' then ?4 else min(begins, ?4) end, ends = max(ends, ?5) where id = ?1",
        params![run, encode_release(log_release), requests, earliest, latest],
    )?;
    Ok(())
}
