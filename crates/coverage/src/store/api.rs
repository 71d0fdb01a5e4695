//! The operations of releases in the store: those that are built in, and those of OpenAPI descriptions.

use std::collections::BTreeSet;

use multibeam_conformance::Minor;
use multibeam_conformance::catalog::Catalog;
use rusqlite::{Connection, params};

use super::{Store, StoreError, number};
use crate::operations::{Levels, Operation, excluded, known, releases};

/// Adds what is built in, for releases that the store does not know yet.
pub(super) fn add_built_in(database: &Connection) -> rusqlite::Result<()> {
    let there: BTreeSet<i64> = database
        .prepare("select release from releases")?
        .query_map([], |row| row.get(0))?
        .collect::<Result<_, _>>()?;
    let missing: Vec<Minor> =
        releases().into_iter().filter(|release| !there.contains(&number(*release))).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let all = known();
    for release in missing {
        let of_release = all.iter().filter(|known| known.releases.contains(&release));
        add(database, release, of_release.map(|known| &known.operation))?;
    }
    let mut write =
        database.prepare("insert or replace into conformance_tests values (?, ?, ?, ?)")?;
    for release in Catalog::built_in_minors() {
        for test in Catalog::built_in(release).iter().flat_map(Catalog::tests) {
            let promoted = test.promoted().map(number);
            write.execute(params![test.text, test.release, promoted, number(release)])?;
        }
    }
    Ok(())
}

/// Adds a release with its operations. They replace those that the store had for it.
fn add<'a>(
    database: &Connection,
    release: Minor,
    operations: impl Iterator<Item = &'a Operation> + Clone,
) -> rusqlite::Result<()> {
    let id = number(release);
    database
        .execute("insert or replace into releases values (?, ?)", params![id, name(release)])?;
    database.execute("delete from served where release = ?", [id])?;
    database.execute("delete from exclusions where release = ?", [id])?;
    let levels = Levels::of(operations.clone().map(|operation| operation.path.as_str()));
    let mut write = database.prepare(
        "insert into operations (method, path, endpoint, category, k8s_group, k8s_version, k8s_kind, k8s_action,
           deprecated, custom, description) values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
         on conflict (path, method) do update set
           description = case excluded.description when '' then description else excluded.description end
         returning id",
    )?;
    let mut serve = database.prepare("insert or replace into served values (?, ?, ?)")?;
    for it in operations {
        let [group, version, kind] = &it.object;
        let operation: i64 = write.query_row(
            params![
                it.method.name(),
                it.path,
                it.name,
                it.category,
                group,
                version,
                kind,
                it.action,
                it.deprecated,
                it.custom,
                it.description
            ],
            |row| row.get(0),
        )?;
        serve.execute(params![id, operation, levels.level(&it.path).to_string()])?;
    }
    let mut write = database.prepare("insert into exclusions values (?, ?, ?, ?, ?)")?;
    for it in excluded(release) {
        write.execute(params![id, it.operation, it.pending, it.reason, it.link])?;
    }
    Ok(())
}

/// The name of a release in the views, as APISnoop writes it.
fn name(release: Minor) -> String {
    format!("{}.{}.0", release.major, release.minor)
}

impl Store {
    /// Adds the operations of a release from an OpenAPI description, or replaces those that are there.
    ///
    /// # Errors
    /// When the store cannot be written.
    pub fn describe(&mut self, release: Minor, operations: &[Operation]) -> Result<(), StoreError> {
        let change = self.change()?;
        add(&change, release, operations.iter())?;
        change.commit()?;
        self.keep();
        Ok(())
    }
}
