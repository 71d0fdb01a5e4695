//! Common queries on the database that records which Kubernetes API operations tests use. Each query covers one
//! release, and either one run or all runs of that release.

mod changes;
mod requests;
mod summary;
mod todo;

use crate::store::add::MAX_PAUSE_MINUTES;
use multibeam_conformance::MinorRelease;
use rusqlite::{Row, params};
use serde::Serialize;

use crate::store::{Store, StoreError, decode_release, encode_release};

pub use crate::store::{Cell, SqlQueryResult};
pub use changes::{Change, Progress, changes, gate_failures, new_operations};
pub use requests::{OperationUsage, UnmatchedRequests, UsageFilter};
pub use summary::{Counts, NamedCounts, Summary, summary};
pub use todo::suggest_test;

/// The release and runs that a query covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Scope {
    /// The release.
    pub release: MinorRelease,
    /// Restricts the query to this run, and to runs named `RUN/...`.
    pub run: Option<String>,
}

/// A set of audit logs that were imported under one name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Run {
    /// The name.
    pub name: String,
    /// The release of the API server.
    pub release: MinorRelease,
    /// How many requests the logs have.
    pub requests: u64,
    /// The time of the first request.
    pub begins: String,
    /// The time of the last request.
    pub ends: String,
}

/// An API operation and its test coverage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct OperationCoverage {
    /// Its name.
    pub operation: String,
    /// Its method, as in HTTP.
    pub method: String,
    /// Its path.
    pub path: String,
    /// `stable`, `beta`, or `alpha`.
    pub level: String,
    /// The part of the API, such as `core`.
    pub category: String,
    /// The kind of its objects; empty for discovery.
    pub kind: String,
    /// Its Kubernetes action, such as `list`.
    pub action: String,
    /// Whether it belongs to a custom resource or an aggregated API.
    pub custom: bool,
    /// The first known release that has the operation at its current stability level.
    pub since: MinorRelease,
    /// The reason, if the operation is permanently exempt from needing a conformance test.
    pub not_eligible: Option<String>,
    /// Whether the operation is only temporarily exempt from needing a conformance test.
    pub pending: bool,
    /// Whether any test sends requests for this operation.
    pub tested: bool,
    /// Whether a conformance test uses it.
    pub conformance: bool,
    /// Whether another client, such as a controller, uses the operation in a request that is attributed to a test.
    pub credited: bool,
    /// Like `credited`, but counts only conformance tests.
    pub credited_conformance: bool,
    /// How many tests use it directly.
    pub tests: u64,
}

impl OperationCoverage {
    /// Whether the operation is stable and part of Kubernetes.
    pub fn is_stable(&self) -> bool {
        self.level == "stable" && !self.custom
    }

    /// Whether the operation needs a conformance test.
    pub fn needs_conformance_test(&self) -> bool {
        self.is_stable() && self.not_eligible.is_none()
    }

    fn from_row(row: &Row<'_>) -> rusqlite::Result<Self> {
        Ok(Self {
            operation: row.get("endpoint")?,
            method: row.get::<_, String>("method")?.to_uppercase(),
            path: row.get("path")?,
            level: row.get("level")?,
            category: row.get("category")?,
            kind: row.get("k8s_kind")?,
            action: row.get("k8s_action")?,
            custom: row.get("custom")?,
            since: decode_release(row.get("first")?),
            not_eligible: row.get("reason")?,
            pending: row.get("pending")?,
            tested: row.get("tested")?,
            conformance: row.get("conformance")?,
            credited: row.get("credited")?,
            credited_conformance: row.get("credited_conformance")?,
            tests: row.get("tests")?,
        })
    }
}

/// The longest time that one test run is assumed to take. Nightly runs are further apart.
const MAX_RUN_HOURS: u32 = 20;

/// Selects the non-deprecated operations of release `?1`, with their coverage in run `?2`, or in all runs if that is
/// null. `served` lists the operations of each release. `a.spec` is the spec named in a request's user agent (0 for
/// none), and `h.spec` is the spec to which the request is attributed.
const COVERAGE_SQL: &str = "
with used as (
  select h.operation, max(a.is_test) as tested, max(a.spec != 0 and t.conformance) as conformance,
    max(h.spec != a.spec) as credited, max(h.spec != a.spec and t.conformance) as credited_conformance,
    count(distinct nullif(a.spec, 0)) as tests
  from hits h join runs u on u.id = h.run join agents a on a.id = h.agent left join specs t on t.id = h.spec
  where u.release = ?1 and (?2 is null or instr(u.name || '/', ?2 || '/') = 1) group by h.operation)
select o.*, s.level, (select min(release) from served where operation = o.id and level = s.level) as first,
  case when not x.pending then case x.reason when '' then 'not eligible' else x.reason end end as reason,
  coalesce(x.pending, 0) as pending, coalesce(c.tested, 0) as tested, coalesce(c.conformance, 0) as conformance,
  coalesce(c.credited, 0) as credited, coalesce(c.credited_conformance, 0) as credited_conformance,
  coalesce(c.tests, 0) as tests
from served s join operations o on o.id = s.operation
  left join exclusions x on x.release = s.release and x.endpoint = o.endpoint
  left join used c on c.operation = o.id
where s.release = ?1 and not o.deprecated order by o.path, o.id";

impl Store {
    /// Resolves a user's choice of release and run. The default is all runs of the newest release that has runs.
    ///
    /// # Errors
    /// When there is no such run, or the release has no operations.
    pub fn resolve_scope(
        &self,
        release: Option<MinorRelease>,
        run: Option<&str>,
    ) -> Result<Scope, StoreError> {
        let database = self.database();
        let run_release = run.map(|run| {
            let newest_release = "select max(release) from runs
                         where instr(name || '/', ?1 || '/') = 1 and (?2 is null or release = ?2)";
            let newest_release: Option<i64> = database.query_row(
                newest_release,
                params![run, release.map(encode_release)],
                |row| row.get(0),
            )?;
            newest_release.ok_or_else(|| {
                StoreError::Run(run.to_owned(), self.run_names().unwrap_or_default())
            })
        });
        let release_number = match (run_release.transpose()?, release) {
            (Some(run), _) => run,
            (None, Some(release)) => encode_release(release),
            (None, None) => {
                database.query_row("select release from newest", [], |row| row.get(0))?
            }
        };
        let release = self::decode_release(release_number);
        let served_sql = "select exists (select 1 from served where release = ?)";
        if !database.query_row(served_sql, [release_number], |row| row.get(0))? {
            return Err(StoreError::Operations(release));
        }
        Ok(Scope { release, run: run.map(str::to_owned) })
    }

    /// The name of the newest run of a release. Runs named `RUN/...` are parts of `RUN`, unless a pause lies between them.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn newest_run(&self, release: MinorRelease) -> Result<Option<String>, StoreError> {
        let newest = self.all_runs()?.into_iter().find(|run| run.release == release);
        let Some(Run { name, begins, .. }) = newest else { return Ok(None) };
        let Some((whole, _)) = name.rsplit_once('/') else { return Ok(Some(name)) };
        let is_apart: bool = self.database().query_row(
            "select exists (select 1 from runs where release = ?1 and instr(name || '/', ?2 || '/') = 1
                and (julianday(?3) - julianday(ends)) * 24 * 60 > ?4)",
            params![encode_release(release), whole, begins, MAX_PAUSE_MINUTES],
            |row| row.get(0),
        )?;
        Ok(Some(if is_apart { name } else { whole.to_owned() }))
    }

    /// Whether the requests in a scope are too far apart to be of one test run.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn spans_several_days(&self, scope: &Scope) -> Result<bool, StoreError> {
        Ok(self.database().query_row(
            "select coalesce((julianday(max(ends)) - julianday(min(begins))) * 24 > ?3, 0) from runs
                where release = ?1 and (?2 is null or instr(name || '/', ?2 || '/') = 1)",
            params![encode_release(scope.release), scope.run, MAX_RUN_HOURS],
            |row| row.get(0),
        )?)
    }

    /// Whether the store has an audit log for this release.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn has_log(&self, release: MinorRelease) -> Result<bool, StoreError> {
        let sql = "select exists (select 1 from runs where release = ?)";
        Ok(self.database().query_row(sql, [encode_release(release)], |row| row.get(0))?)
    }

    /// Checks that the store can tell which operations of a release are new.
    ///
    /// # Errors
    /// If the store knows no earlier release, or lacks the operations of `release`.
    pub fn ensure_new_operations_known(&self, release: MinorRelease) -> Result<(), StoreError> {
        if let Some(crate::store::ReleaseFallback::Operations { .. }) =
            self.release_fallback(release)?
        {
            return Err(StoreError::Operations(release));
        }
        let has_earlier = "select exists (select 1 from releases where release < ?)";
        let has_earlier: bool =
            self.database().query_row(has_earlier, [encode_release(release)], |row| row.get(0))?;
        has_earlier.then_some(()).ok_or(StoreError::Oldest(release))
    }

    /// The names of all runs, the newest first.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn run_names(&self) -> Result<Vec<String>, StoreError> {
        Ok(self.all_runs()?.into_iter().map(|run| run.name).collect())
    }

    /// All runs, the newest first.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn all_runs(&self) -> Result<Vec<Run>, StoreError> {
        let mut statement =
            self.database().prepare("select * from runs order by begins desc, id desc")?;
        let rows = statement.query_map([], |row| {
            Ok(Run {
                name: row.get("name")?,
                release: decode_release(row.get("release")?),
                requests: row.get("requests")?,
                begins: row.get("begins")?,
                ends: row.get("ends")?,
            })
        })?;
        Ok(rows.collect::<Result<_, _>>()?)
    }

    /// The coverage of each non-deprecated operation of a release.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn coverage(&self, scope: &Scope) -> Result<Vec<OperationCoverage>, StoreError> {
        let mut statement = self.database().prepare(COVERAGE_SQL)?;
        let rows = statement.query_map(
            params![encode_release(scope.release), scope.run],
            OperationCoverage::from_row,
        )?;
        Ok(rows.collect::<Result<_, _>>()?)
    }
}
