//! Queries the coverage store for which tests and clients sent which API requests.

use rusqlite::params;
use serde::Serialize;

use super::Scope;
use crate::store::{Store, StoreError, encode_release};

/// One test's requests for one operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OperationUsage {
    /// The test's name. Empty for requests that the suite sent outside of any test.
    pub test: String,
    /// The operation.
    pub operation: String,
    /// How many requests there were.
    pub requests: u64,
    /// The client, such as a controller, that sent the requests on the test's behalf; `None` if the test sent them
    /// itself. The special value `"its process"` means that the suite process sent them with a user agent that does not
    /// name the test.
    pub by: Option<String>,
}

/// Selects the rows that [`Store::operation_usage`] returns.
#[derive(Clone, Copy, Debug)]
pub enum UsageFilter<'a> {
    /// Only the operation with this name, or with this unique part of a name.
    Operation(&'a str),
    /// Only tests whose name contains this text, ignoring case.
    Test(&'a str),
    /// No filter.
    Any,
}

/// A group of requests that match no API operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename = "Unmatched", rename_all = "camelCase")]
pub struct UnmatchedRequests {
    /// Their verb and path, with placeholders for names.
    pub request: String,
    /// Why there is no operation.
    pub reason: String,
    /// How many there were.
    pub requests: u64,
    /// A user agent that sent them.
    pub user_agent: String,
    /// How many tests sent them.
    pub tests: u64,
}

impl Store {
    /// Lists which tests use which operations, directly or through other clients.
    ///
    /// # Errors
    /// When the store cannot be read, or has no such operation.
    pub fn operation_usage(
        &self,
        scope: &Scope,
        filter: UsageFilter<'_>,
    ) -> Result<Vec<OperationUsage>, StoreError> {
        let (operation, test) = match filter {
            UsageFilter::Operation(operation) => {
                (Some(self.resolve_operation(scope, operation)?), None)
            }
            UsageFilter::Test(test) => (None, Some(test)),
            UsageFilter::Any => (None, None),
        };
        let mut statement = self.database().prepare(
            "select coalesce(t.test, ''), o.endpoint, sum(h.requests),
               case when h.spec = a.spec then null when a.is_test then 'its process'
                 else substr(a.useragent, 1, instr(a.useragent || '/', '/') - 1) end as helper
             from hits h join runs u on u.id = h.run join agents a on a.id = h.agent
               join operations o on o.id = h.operation join served s on s.operation = o.id and s.release = u.release
               left join specs t on t.id = h.spec
             where u.release = ?1 and (?2 is null or instr(u.name || '/', ?2 || '/') = 1) and (a.is_test or h.spec != 0)
               and (?3 is null or o.endpoint = ?3) and (?4 is null or instr(lower(t.test), lower(?4)) > 0)
             group by t.id, o.id, helper order by 1, 2, 4",
        )?;
        let rows = statement.query_map(
            params![encode_release(scope.release), scope.run, operation, test],
            |row| {
                let test = row.get(0)?;
                let operation = row.get(1)?;
                Ok(OperationUsage { test, operation, requests: row.get(2)?, by: row.get(3)? })
            },
        )?;
        Ok(rows.collect::<Result<_, _>>()?)
    }

    /// Resolves an operation's name, or a unique part of it, ignoring case.
    fn resolve_operation(&self, scope: &Scope, name: &str) -> Result<String, StoreError> {
        let mut statement = self.database().prepare(
            "select o.endpoint from served s join operations o on o.id = s.operation
             where s.release = ?1 and instr(lower(o.endpoint), lower(?2)) > 0
             order by lower(o.endpoint) != lower(?2), length(o.endpoint), 1 limit 6",
        )?;
        let rows =
            statement.query_map(params![encode_release(scope.release), name], |row| row.get(0))?;
        let candidates: Vec<String> = rows.collect::<Result<_, _>>()?;
        match candidates.first() {
            Some(first) if first.eq_ignore_ascii_case(name) || candidates.len() == 1 => {
                Ok(first.clone())
            }
            _ => Err(StoreError::Operation(name.to_owned(), scope.release, candidates)),
        }
    }

    /// Requests that have no operation in the release, the most frequent first.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn unmatched(&self, scope: &Scope) -> Result<Vec<UnmatchedRequests>, StoreError> {
        let mut statement = self.database().prepare(
            "select coalesce(m.request, h.verb || ' ' || o.path), coalesce(m.reason, 'not in this release'),
               sum(h.requests), min(a.useragent), count(distinct nullif(a.spec, 0))
             from hits h join runs u on u.id = h.run join agents a on a.id = h.agent
               left join misses m on m.id = h.miss left join operations o on o.id = h.operation
               left join served s on s.operation = h.operation and s.release = u.release
             where u.release = ?1 and (?2 is null or instr(u.name || '/', ?2 || '/') = 1) and s.operation is null
             group by 1, 2 order by 3 desc, 1",
        )?;
        let rows =
            statement.query_map(params![encode_release(scope.release), scope.run], |row| {
                Ok(UnmatchedRequests {
                    request: row.get(0)?,
                    reason: row.get(1)?,
                    requests: row.get(2)?,
                    user_agent: row.get(3)?,
                    tests: row.get(4)?,
                })
            })?;
        Ok(rows.collect::<Result<_, _>>()?)
    }
}
