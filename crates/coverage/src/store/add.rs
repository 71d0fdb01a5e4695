//! Adds the requests in audit logs to the database of API coverage.

use std::io;
use std::path::{Path, PathBuf};

use multibeam_conformance::Minor;
use rusqlite::{OptionalExtension as _, Transaction, params};

use super::api::{add_borrowed, router};
use super::files::{Files, files, seems_a_log, with_rotated};
use super::seen::Seen;
use super::tally::Tally;
use super::{Store, StoreError, number, release};
use crate::events::{Digest, Found, Problem, digest, each_log, read};
use crate::matching::Router;
use crate::schedule::{Aligned, Schedule, Survey};
use crate::spec;

/// How many lines without an event are named.
const NAMED: usize = 5;

/// Audit logs that belong together: of one cluster, or of one job.
#[derive(Clone, Debug)]
pub struct Log {
    /// Files, or directories with them.
    pub paths: Vec<PathBuf>,
    /// The name under which the store keeps what they say.
    pub run: String,
    /// The release of the API server. Otherwise the programs in the log tell it.
    pub release: Option<Minor>,
}

/// What was added.
#[derive(Debug, Default)]
pub struct Added {
    /// The audit events in the logs.
    pub events: u64,
    /// The requests in the logs that the store did not have.
    pub requests: u64,
    /// The files that were read.
    pub files: usize,
    /// The release of the API server.
    pub release: Option<Minor>,
    /// Lines that are no audit event, the first of them by name.
    pub lines: Vec<(PathBuf, u64, Problem)>,
    /// How many there were in all.
    pub problems: u64,
    /// Files that could not be read to their end.
    pub cut: Vec<Trouble>,
    /// Files in directories and archives that are named like audit logs, but do not begin like one.
    pub skipped: Vec<PathBuf>,
    /// The release that the control plane names in the log, if that is another than was given.
    pub other_release: Option<Minor>,
    /// Whether the store had a run of this name before.
    pub had_run: bool,
}

/// A file that could not be read to its end.
#[derive(Debug)]
pub struct Trouble {
    /// Which.
    pub path: PathBuf,
    /// What happened.
    pub error: io::Error,
}

/// What a log says about its release: the best witness so far.
type Witness = Option<(u8, Minor)>;

/// A change that adds logs.
struct Adding<'s> {
    change: Transaction<'s>,
    run: i64,
    /// The ids behind the answers of the router.
    operations: Vec<i64>,
    added: Added,
    seen: Seen,
    tally: Tally,
    witness: Witness,
    /// When the first and the last request arrived.
    times: Option<[String; 2]>,
}

impl Store {
    /// Adds logs. Requests that the store knows are not counted again. Either all logs are added or none.
    ///
    /// # Errors
    /// When there is no log, its release is unknown, or the store cannot be written.
    pub fn add(&mut self, log: &Log) -> Result<Added, StoreError> {
        self.add_files(log, &files(&log.paths)?, None)
    }

    /// Adds only the requests of a run, also from the files that its logs were rotated to.
    ///
    /// # Errors
    /// As [`Store::add`].
    pub fn add_run(&mut self, log: &Log, schedule: Schedule) -> Result<Added, StoreError> {
        let paths: Vec<PathBuf> = log.paths.iter().flat_map(|path| with_rotated(path)).collect();
        let files = files(&paths)?;
        let mut survey = Survey::default();
        for path in &files.logs {
            // What is cut or skipped is reported when it is counted.
            each_file(path, |_, found| {
                let Found::Log(input) = found else { return Ok(()) };
                let take = |found| {
                    survey.add(found);
                    Ok(())
                };
                read(input, |text, _| schedule.survey(text), take).map(drop)
            })?;
        }
        self.add_files(log, &files, Some(&schedule.align(survey)))
    }

    /// Adds whole lines of a log. Its paths only name it in errors.
    ///
    /// # Errors
    /// As [`Store::add`].
    pub fn add_lines(&mut self, log: &Log, lines: &[u8]) -> Result<Added, StoreError> {
        self.add_by(log, |router, adding| adding.take(digest(router, None, lines, 0)))
    }

    fn add_files(
        &mut self,
        log: &Log,
        files: &Files,
        schedule: Option<&Aligned>,
    ) -> Result<Added, StoreError> {
        self.add_by(log, |router, adding| {
            adding.added.skipped.clone_from(&files.skipped);
            files.logs.iter().try_for_each(|path| {
                each_file(path, |path, found| adding.file(path, found, router, schedule))
            })
        })
    }

    /// Removes a run, and those whose names go on after a slash. Their logs can be added again then. Returns their
    /// names.
    ///
    /// # Errors
    /// When there is no such run, or the store cannot be written.
    pub fn remove(&mut self, run: &str) -> Result<Vec<String>, StoreError> {
        self.scope(None, Some(run))?;
        let change = self.change()?;
        let named = "runs where instr(name || '/', ?1 || '/') = 1";
        // Runs that were converted from format 1 share rows. Those are forgotten for all of them, or else the log could
        // not be added again.
        let own =
            format!("select minute, requests from seen where run in (select id from {named})");
        change.execute(&format!("delete from seen where (minute, requests) in ({own})"), [run])?;
        for table in ["hits", "owners"] {
            let delete = format!("delete from {table} where run in (select id from {named})");
            change.execute(&delete, [run])?;
        }
        let names = change
            .prepare(&format!("delete from {named} returning name"))?
            .query_map([run], |row| row.get(0))?
            .collect::<Result<_, _>>()?;
        change.commit()?;
        Ok(names)
    }

    fn add_by(
        &mut self,
        log: &Log,
        fill: impl FnOnce(&Router, &mut Adding<'_>) -> Result<(), StoreError>,
    ) -> Result<Added, StoreError> {
        let (operations, router) = router(&self.database)?;
        let may_borrow = self.may_borrow;
        let change = self.change()?;
        let (run, known) = run(&change, &log.run)?;
        let (added, tally, witness, times) = Default::default();
        let seen = Seen::new(run);
        let mut adding = Adding { change, run, operations, added, seen, tally, witness, times };
        fill(&router, &mut adding)?;
        let added = adding.end(log, known, may_borrow)?;
        if added.requests > 0 {
            self.keep();
        }
        Ok(added)
    }
}

/// Whether what came before an error may be wrong, unlike with a file that is only cut. The decoders of gzip, zstd,
/// zip, and tar have no kind of error for that.
fn is_altered(error: &io::Error) -> bool {
    let text = error.to_string().to_lowercase();
    text.contains("checksum") || text.contains("corrupt")
}

impl Adding<'_> {
    fn file(
        &mut self,
        path: &Path,
        found: Found,
        router: &Router,
        schedule: Option<&Aligned>,
    ) -> Result<(), StoreError> {
        let error = match found {
            Found::Log(input) => {
                let mut line = 1;
                self.added.files += 1;
                let look = |text: &[u8], too_long| digest(router, schedule, text, too_long);
                let ended = read(input, look, |digest| {
                    self.added.note(path, line, &digest);
                    line += digest.lines;
                    self.take(digest)
                });
                ended?.err()
            }
            Found::Other => {
                self.added.skipped.extend(seems_a_log(path).then(|| path.to_owned()));
                None
            }
            Found::Broken(error) => Some(error),
        };
        let path = path.to_owned();
        match error {
            Some(error) if is_altered(&error) => {
                let source = io::Error::new(io::ErrorKind::InvalidData, error);
                return Err(StoreError::Read { path, source });
            }
            error => self.added.cut.extend(error.map(|error| Trouble { path, error })),
        }
        Ok(())
    }

    fn take(&mut self, mut digest: Digest) -> Result<(), StoreError> {
        self.added.events += digest.events;
        self.added.problems += digest.problems.len() as u64;
        testify(&mut self.witness, &digest);
        let times = self.times.take().into_iter().chain(digest.times.take());
        self.times =
            times.reduce(|[begins, ends], [first, last]| [begins.min(first), ends.max(last)]);
        self.tally.add(&self.change, &mut self.seen, digest)?;
        if self.tally.is_full() {
            self.tally.save(&self.change, self.run, &self.operations)?;
        }
        Ok(())
    }

    /// Stores all that was counted. `known` is the release of the earlier logs of the run.
    fn end(
        mut self,
        log: &Log,
        known: Option<Minor>,
        may_borrow: bool,
    ) -> Result<Added, StoreError> {
        if self.added.events == 0 {
            let is_refused = |cut: &Trouble| cut.error.kind() == io::ErrorKind::InvalidData;
            if let Some(Trouble { path, error }) = self.added.cut.into_iter().find(is_refused) {
                return Err(StoreError::Read { path, source: error });
            }
            let paths =
                if self.added.skipped.is_empty() { &log.paths } else { &self.added.skipped };
            return Err(StoreError::Empty(shown(paths)));
        }
        let found = log.release.or(self.witness.map(|(_, release)| release)).or(known);
        let found = found.ok_or_else(|| StoreError::Release(shown(&log.paths)))?;
        let differs =
            |(weight, release): &(u8, Minor)| *weight >= spec::CONTROL_PLANE && *release != found;
        let added = Added {
            requests: self.tally.requests,
            release: Some(found),
            other_release: self.witness.filter(differs).map(|(_, release)| release),
            had_run: known.is_some(),
            ..self.added
        };
        // The answer to a request that is known can still tell who owns a namespace.
        let tells_owners =
            known == Some(found) && self.tally.save_owners(&self.change, self.run)?;
        if added.requests == 0 && !tells_owners {
            return Ok(added);
        }
        if let Some(known) = known.filter(|known| *known != found) {
            return Err(StoreError::Mixed {
                run: log.run.clone(),
                known: known.to_string(),
                found,
            });
        }
        self.tally.save(&self.change, self.run, &self.operations)?;
        self.seen.save(&self.change)?;
        if added.requests > 0 {
            need_operations(&self.change, found, may_borrow)?;
            settle(&self.change, self.run, found, added.requests, self.times.unwrap_or_default())?;
        }
        self.change.commit()?;
        Ok(added)
    }
}

/// Visits a log, or what an archive has.
fn each_file(
    path: &Path,
    mut visit: impl FnMut(&Path, Found) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    each_log(path, &mut visit)
        .map_err(|source| StoreError::Read { path: path.to_owned(), source })?
}

impl Added {
    fn note(&mut self, path: &Path, line: u64, digest: &Digest) {
        let room = NAMED.saturating_sub(self.lines.len());
        let named = digest.problems.iter().take(room);
        self.lines.extend(named.map(|(at, problem)| (path.to_owned(), line + at, *problem)));
    }
}

/// Looks for programs that name the release of the API server.
fn testify(witness: &mut Witness, digest: &Digest) {
    for agent in digest.names.texts() {
        let Some((weight, version)) = spec::release(agent) else { continue };
        if let Some(release) = Minor::parse(version)
            && witness.is_none_or(|known| known < (weight, release))
        {
            *witness = Some((weight, release));
        }
    }
}

fn shown(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ")
}

/// The id and the release of a run. A new one has no release yet.
fn run(change: &Transaction<'_>, name: &str) -> rusqlite::Result<(i64, Option<Minor>)> {
    let known = "select id, release from runs where name = ?";
    let known =
        change.query_row(known, [name], |row| Ok((row.get(0)?, Some(release(row.get(1)?)))));
    if let Some(known) = known.optional()? {
        return Ok(known);
    }
    change.execute("insert into runs values (null, ?, 0, 0, '', '')", [name])?;
    Ok((change.last_insert_rowid(), None))
}

/// Checks that the store has operations for a release.
fn need_operations(
    change: &Transaction<'_>,
    of: Minor,
    may_borrow: bool,
) -> Result<(), StoreError> {
    let served = "select exists (select 1 from served where release = ?)";
    let is_known: bool = change.query_row(served, [number(of)], |row| row.get(0))?;
    (is_known || may_borrow && add_borrowed(change, of)?)
        .then_some(())
        .ok_or(StoreError::Operations(of))
}

/// Completes the row of a run.
fn settle(
    change: &Transaction<'_>,
    run: i64,
    found: Minor,
    requests: u64,
    [begins, ends]: [String; 2],
) -> Result<(), StoreError> {
    change.execute(
        "update runs set release = ?2, requests = requests + ?3,
           begins = case when begins = '' then ?4 else min(begins, ?4) end, ends = max(ends, ?5) where id = ?1",
        params![run, number(found), requests, begins, ends],
    )?;
    Ok(())
}
