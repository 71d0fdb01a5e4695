//! Writes each Kubernetes release's API operations to the coverage store, from the built-in table or from an OpenAPI
//! description.

use std::collections::BTreeSet;

use multibeam_conformance::MinorRelease;
use multibeam_conformance::catalog::Catalog;
use rusqlite::{Connection, params};

use super::fallback::{borrow_from_previous, borrowed_from, remove_borrowed};
use super::{Store, StoreError, encode_release};
use crate::matching::Router;
use crate::operations::{
    Levels, Method, Operation, all_built_in, built_in, built_in_releases, excluded_operations,
};

/// Adds the built-in operations and tests of releases that the store lacks. Also replaces *borrowed* operations: the
/// copy of an earlier release's operations that the store uses while a release's own are unknown.
pub(super) fn add_built_in(database: &Connection) -> rusqlite::Result<()> {
    let stored_releases: BTreeSet<i64> = database
        .prepare("select release from releases")?
        .query_map([], |row| row.get(0))?
        .collect::<Result<_, _>>()?;
    let mut missing = Vec::new();
    let mut had_borrowed = false;
    for release in built_in_releases() {
        let has_borrowed = borrowed_from(database, release)?.is_some();
        if has_borrowed || !stored_releases.contains(&encode_release(release)) {
            missing.push(release);
        }
        had_borrowed |= has_borrowed;
    }
    if missing.is_empty() {
        return Ok(());
    }
    let built_in_operations = all_built_in();
    for release in missing {
        let entries = built_in_operations.iter().filter(|entry| entry.releases.contains(&release));
        remove_borrowed(database, release)?;
        add_release(database, release, entries.map(|entry| &entry.operation))?;
    }
    if had_borrowed {
        rematch_unmatched_requests(database)?;
    }
    replace_conformance_tests(database)
}

/// Adds a release with the previous release's operations. Returns false if there is no previous release.
pub(super) fn add_release_with_borrowed_operations(
    database: &Connection,
    release: MinorRelease,
) -> rusqlite::Result<bool> {
    add_release(database, release, [].into_iter())?;
    borrow_from_previous(database, release)
}

/// Replaces the conformance tests by those that are built in.
pub(super) fn replace_conformance_tests(database: &Connection) -> rusqlite::Result<()> {
    database.execute("delete from conformance_tests", [])?;
    let mut insert = database.prepare(
        "insert into conformance_tests values (?1, ?2, ?3, ?4, ?4)
         on conflict do update set release = ?2, promoted = ?3, listed = ?4",
    )?;
    for release in Catalog::built_in_minors() {
        for test in Catalog::built_in(release).iter().flat_map(Catalog::tests) {
            let promoted = test.promoted_in().map(encode_release);
            insert.execute(params![test.text, test.release, promoted, encode_release(release)])?;
        }
    }
    Ok(())
}

/// Adds a release with its operations. Its existing operations are kept.
fn add_release<'a>(
    database: &Connection,
    release: MinorRelease,
    operations: impl Iterator<Item = &'a Operation> + Clone,
) -> rusqlite::Result<()> {
    let id = encode_release(release);
    database.execute(
        "insert or replace into releases values (?, ?)",
        params![id, apisnoop_name(release)],
    )?;
    database.execute("delete from exclusions where release = ?", [id])?;
    let levels = Levels::from_paths(operations.clone().map(|operation| operation.path.as_str()));
    let mut insert = database.prepare(
        "insert into operations (method, path, endpoint, category, k8s_group, k8s_version, k8s_kind, k8s_action,
           deprecated, custom, description) values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
         on conflict (path, method) do update set custom = excluded.custom,
           description = case excluded.description when '' then description else excluded.description end
         returning id",
    )?;
    let mut insert_served = database.prepare("insert or replace into served values (?, ?, ?)")?;
    for definition in operations {
        let [group, version, kind] = &definition.object;
        let operation: i64 = insert.query_row(
            params![
                definition.method.name(),
                definition.path,
                definition.name,
                definition.category,
                group,
                version,
                kind,
                definition.action,
                definition.deprecated,
                definition.custom,
                definition.description
            ],
            |row| row.get(0),
        )?;
        insert_served.execute(params![
            id,
            operation,
            levels.level(&definition.path).to_string()
        ])?;
    }
    let mut insert = database.prepare("insert into exclusions values (?, ?, ?, ?, ?)")?;
    for entry in excluded_operations(release) {
        insert.execute(params![id, entry.operation, entry.pending, entry.reason, entry.link])?;
    }
    Ok(())
}

/// The name of a release in the views, as APISnoop writes it.
fn apisnoop_name(release: MinorRelease) -> String {
    format!("{}.{}.0", release.major, release.minor)
}

/// Returns a router for the operations of all releases, and the database id for each router index. Matching ignores the
/// release; queries later filter out operations that a log's release does not serve.
pub(super) fn load_router(database: &Connection) -> rusqlite::Result<(Vec<i64>, Router)> {
    let mut rows = database.prepare("select id, method, path from operations order by id")?;
    let rows = rows.query_map([], |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)))?;
    let rows = rows.collect::<Result<Vec<(i64, String, String)>, _>>()?;
    let routes: Vec<_> = rows
        .iter()
        .filter_map(|(id, method, path)| Some((*id, Method::named(method)?, path.as_str())))
        .collect();
    let router = Router::from_routes(routes.iter().map(|(_, method, path)| (*method, *path)));
    Ok((routes.iter().map(|(id, ..)| *id).collect(), router))
}

/// Matches previously unmatched requests against the store's current operations.
fn rematch_unmatched_requests(database: &Connection) -> rusqlite::Result<()> {
    let (operations, router) = load_router(database)?;
    let misses: Vec<(i64, String, String)> = database
        .prepare("select miss, verb, path from hits where operation = 0 group by miss")?
        .query_map([], |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)))?
        .collect::<Result<_, _>>()?;
    for (miss, verb, path) in misses {
        let Ok(index) = router.find_path(&verb, &path, false) else { continue };
        database.execute(
            "insert into hits select run, agent, ?2, 0, spec, requests, audit_id, verb, path
             from hits where operation = 0 and miss = ?1
             on conflict do update set requests = requests + excluded.requests",
            [miss, operations[index]],
        )?;
        database.execute("delete from hits where operation = 0 and miss = ?", [miss])?;
    }
    Ok(())
}

impl Store {
    /// Adds a release's operations from an OpenAPI description. Existing operations are kept, because a cluster
    /// describes only the APIs that it serves. Stored requests that matched no operation are matched again.
    ///
    /// # Errors
    /// When the store cannot be written.
    pub fn add_operations(
        &mut self,
        release: MinorRelease,
        operations: &[Operation],
    ) -> Result<(), StoreError> {
        let transaction = self.write_transaction()?;
        remove_borrowed(&transaction, release)?;
        add_release(&transaction, release, built_in(release).iter().chain(operations))?;
        rematch_unmatched_requests(&transaction)?;
        transaction.commit()?;
        self.mark_used();
        Ok(())
    }
}
