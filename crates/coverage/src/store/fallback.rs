//! Fallbacks for Kubernetes releases that are newer than the coverage store's data. Such a release borrows an earlier
//! release's API operations, or its list of operations that need no conformance test.

use std::fmt;

use multibeam_conformance::MinorRelease;
use multibeam_text::with_hint;
use rusqlite::{Connection, OptionalExtension as _};

use super::{Store, StoreError, decode_release, encode_release};
use crate::operations::exclusion_list_release;

/// Records which releases have borrowed an earlier release's operations. The table is created on demand.
const CREATE_BORROWED_TABLE: &str =
    "create table if not exists borrowed (release integer primary key, earlier integer not null)";

/// A warning that the results for a release rely on an earlier release's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReleaseFallback {
    /// The operations are not known.
    Operations {
        /// The release.
        release: MinorRelease,
        /// The earlier release whose operations are used.
        earlier: MinorRelease,
    },
    /// The operations are known, but not which of them need no conformance test.
    Exceptions {
        /// The release.
        release: MinorRelease,
        /// The earlier release whose list is used.
        earlier: MinorRelease,
    },
}

impl fmt::Display for ReleaseFallback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Operations { release, earlier } => f.write_str(&with_hint(
                format!(
                    "the operations of {release} are unknown, so those of {earlier} are used, and newer ones are \
                     missing"
                ),
                "`kubectl get --raw /openapi/v2 | multibeam coverage add --openapi -` adds them",
            )),
            Self::Exceptions { release, earlier } => f.write_str(&with_hint(
                format!(
                    "{release} is judged by the list of {earlier} of operations that need no conformance test"
                ),
                "`multibeam coverage gate --not-eligible FILE` takes a newer one",
            )),
        }
    }
}

impl Store {
    /// Allows adding logs of an unknown release. The store then substitutes the previous release's operations until the
    /// real ones are added, and [`Store::release_fallback`] returns a warning.
    pub fn allow_release_fallback(&mut self) {
        self.may_borrow_operations = true;
    }

    /// The fallback that the results for a release rely on, if any.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn release_fallback(
        &self,
        release: MinorRelease,
    ) -> Result<Option<ReleaseFallback>, StoreError> {
        let borrowed = borrowed_from(&self.database, release)?;
        let list = exclusion_list_release(release).filter(|list| *list < release);
        let borrowed = borrowed.map(|earlier| ReleaseFallback::Operations { release, earlier });
        Ok(borrowed.or(list.map(|earlier| ReleaseFallback::Exceptions { release, earlier })))
    }
}

/// The release whose operations this one has borrowed.
pub(super) fn borrowed_from(
    database: &Connection,
    borrower: MinorRelease,
) -> rusqlite::Result<Option<MinorRelease>> {
    if !database.table_exists(None, "borrowed")? {
        return Ok(None);
    }
    let sql = "select earlier from borrowed where release = ?";
    database
        .query_row(sql, [encode_release(borrower)], |row| row.get(0).map(decode_release))
        .optional()
}

/// Copies the previous release's operations to `borrower`. Returns false if there is no previous release.
pub(super) fn borrow_from_previous(
    database: &Connection,
    borrower: MinorRelease,
) -> rusqlite::Result<bool> {
    database.execute(CREATE_BORROWED_TABLE, [])?;
    let id = encode_release(borrower);
    let inserted = database.execute(
        "insert into borrowed select ?1, release from releases
         where release < ?1 and release not in (select release from borrowed) order by release desc limit 1",
        [id],
    )?;
    database.execute(
        "insert into served select ?1, operation, level from served
         where release = (select earlier from borrowed where release = ?1)",
        [id],
    )?;
    Ok(inserted > 0)
}

/// Removes the operations that a release has borrowed.
pub(super) fn remove_borrowed(
    database: &Connection,
    borrower: MinorRelease,
) -> rusqlite::Result<()> {
    if borrowed_from(database, borrower)?.is_some() {
        database.execute("delete from served where release = ?", [encode_release(borrower)])?;
        database.execute("delete from borrowed where release = ?", [encode_release(borrower)])?;
    }
    Ok(())
}
