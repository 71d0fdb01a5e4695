//! The SQLite database of Kubernetes API coverage: opening, creating, and migrating it, and its errors.

pub(crate) mod add;
mod api;
pub(crate) mod fallback;
mod files;
mod seen;
mod sql;
mod tally;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use multibeam_conformance::MinorRelease;
use multibeam_text::Hinted;
use rusqlite::{Connection, OpenFlags, Transaction, TransactionBehavior};

pub use add::{AuditLogSet, ImportSummary, TruncatedFile};
pub use fallback::ReleaseFallback;
pub use sql::{Cell, SqlQueryResult};

const SCHEMA_SQL: &str = include_str!("store/schema.sql");

const VIEWS: &str = include_str!("store/views.sql");

/// Migrates the tables from format 1 to format 2.
const MIGRATION_FROM_V1: &str = include_str!("store/from_1.sql");

/// Marks a database as a store.
const APPLICATION_ID: i64 = 0x4d62_636f;

/// The current schema version. An older store can be read as it is, and is migrated when it is first opened for
/// writing.
const FORMAT: i64 = 2;

/// How long to wait for another process that writes to the same store.
const BUSY_TIMEOUT: Duration = Duration::from_secs(600);

/// A database of the API operations that tests used.
#[derive(Debug)]
pub struct Store {
    database: Connection,
    /// Set if this process created the database file and has not imported anything yet: the file's path and
    /// [`data_version`]. Such a file is deleted on drop.
    unused_file: Option<(PathBuf, i64)>,
    /// The directory of the database file, on which every writer holds a shared lock. Deleting an unused file requires
    /// the exclusive lock, so it cannot happen while another writer has the file open. The directory is locked instead
    /// of the file because SQLite manages the file's locks.
    directory: Option<File>,
    /// Whether the database uses a write-ahead log; see [`Store::enable_wal_mode`].
    is_in_wal_mode: bool,
    /// Whether an unknown Kubernetes release may use the previous release's operations.
    may_borrow_operations: bool,
}

/// Why a store cannot be used.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum StoreError {
    /// The file does not exist.
    #[message("{} does not exist", _0.display())]
    #[hint("`multibeam coverage add audit.log` makes it")]
    Missing(PathBuf),
    /// The file is not a coverage store.
    #[message("{} is no store of `multibeam coverage`", _0.display())]
    #[hint("--store names another file")]
    Foreign(PathBuf),
    /// A newer version of Multibeam wrote the store.
    #[message("{} has format {found}, expected {FORMAT}", path.display())]
    #[hint("use a newer version of multibeam")]
    Newer {
        /// The path of the store.
        path: PathBuf,
        /// Its format.
        found: i64,
    },
    /// A log cannot be read at all.
    #[message("cannot read {}", path.display())]
    Read {
        /// The path of the log.
        path: PathBuf,
        /// The I/O error.
        #[source]
        source: io::Error,
    },
    /// The logs contain no audit events.
    #[message("no audit event in {_0}")]
    #[hint(
        "`multibeam coverage policy` says how to get an audit log, and with `--for managed` which exports of providers \
         are read"
    )]
    Empty(String),
    /// No user agent in the log reveals the Kubernetes release.
    #[message("cannot tell the release of Kubernetes from {_0}")]
    #[hint("--release v1.36")]
    Release(String),
    /// The operations of a release are unknown.
    #[message("the operations of {_0} are unknown")]
    #[hint("`kubectl get --raw /openapi/v2 >openapi.json`, and add it with --openapi openapi.json")]
    Operations(MinorRelease),
    /// The log being added is from a different Kubernetes release than the run's earlier logs.
    #[message("run {run} is of {known}, but the log is of {found}")]
    #[hint("give the log another name with --run")]
    Mixed {
        /// The run.
        run: String,
        /// The release of the run's earlier logs.
        known: String,
        /// The release of the log.
        found: MinorRelease,
    },
    /// There is no such run.
    #[message("no run is called {_0:?}")]
    #[optional_hint(list_names("runs", _1))]
    Run(String, Vec<String>),
    /// There is no such operation.
    #[message("{_1} has no operation {_0:?}")]
    #[optional_hint(list_names("similar ones", _2))]
    Operation(String, MinorRelease, Vec<String>),
    /// No earlier release is known.
    #[message("cannot tell what is new in {_0}, because no earlier release is known")]
    #[hint("add one with --openapi")]
    Oldest(MinorRelease),
    /// SQLite reports an error.
    #[message("the store cannot be used")]
    Database(#[from] rusqlite::Error),
    /// A user's SQL query is invalid.
    #[message("the query is wrong: {_0}")]
    #[hint("this is SQLite, and `select * from describe_columns` lists what it has")]
    Query(String),
}

/// A hint that lists names that the user may have meant.
fn list_names(label: &str, names: &[String]) -> Option<String> {
    match names {
        [] => None,
        names => Some(format!("{label} are {}", names.join(", "))),
    }
}

impl StoreError {
    /// Whether the error is caused by the user's input, rather than by a storage failure.
    pub fn is_user_error(&self) -> bool {
        match self {
            Self::Database(_) => false,
            Self::Read { source, .. } => {
                use io::ErrorKind::{InvalidData, NotFound, PermissionDenied};
                matches!(source.kind(), NotFound | PermissionDenied | InvalidData)
            }
            _ => true,
        }
    }
}

impl Store {
    /// Opens a store for reading.
    ///
    /// # Errors
    /// If the store does not exist, or cannot be read.
    pub fn open(path: &Path) -> Result<Self, StoreError> {
        if !fs::metadata(path).is_ok_and(|file| file.len() > 0) {
            return Err(StoreError::Missing(path.to_owned()));
        }
        let mut journal = path.as_os_str().to_owned();
        journal.push("-journal");
        if Path::new(&journal).exists() {
            // A writer may have been killed, and only a read-write connection can roll back its transaction.
            let writer = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_WRITE);
            let _ = writer.and_then(|writer| data_version(&writer));
        }
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let database = Connection::open_with_flags(path, flags)?;
        database.busy_timeout(BUSY_TIMEOUT)?;
        check_format(&database, path)?;
        Ok(Self::from_connection(database, None))
    }

    /// A store in memory with the operations that are built in, and without logs.
    ///
    /// # Errors
    /// When there is not enough memory.
    pub fn empty() -> Result<Self, StoreError> {
        let mut store = Self::from_connection(Connection::open_in_memory()?, None);
        store.prepare(Path::new(""))?;
        Ok(store)
    }

    /// Opens or creates a store for adding logs. A new file is deleted on drop unless something was added.
    ///
    /// # Errors
    /// If the file is not a store, or cannot be written.
    pub fn create(path: &Path) -> Result<Self, StoreError> {
        let directory =
            File::open(path.with_file_name(".")).ok().filter(|handle| handle.lock_shared().is_ok());
        let database = Connection::open(path)?;
        database.busy_timeout(BUSY_TIMEOUT)?;
        let mut store = Self::from_connection(database, directory);
        store.unused_file = store.prepare(path)?.map(|version| (path.to_owned(), version));
        // An earlier writer may have failed to leave WAL mode.
        let mode: String =
            store.database.pragma_query_value(None, "journal_mode", |row| row.get(0))?;
        store.is_in_wal_mode = mode == "wal";
        Ok(store)
    }

    fn from_connection(database: Connection, directory: Option<File>) -> Self {
        Self {
            database,
            unused_file: None,
            directory,
            is_in_wal_mode: false,
            may_borrow_operations: false,
        }
    }

    /// Switches to WAL mode until the store is dropped, so that this process can write while others read. Otherwise a
    /// slow reader, such as a query that is piped into a pager, blocks the writer.
    ///
    /// # Errors
    /// When the store cannot be written.
    pub fn enable_wal_mode(&mut self) -> Result<(), StoreError> {
        let is_unused = self.is_unused();
        self.database.pragma_update_and_check(None, "journal_mode", "wal", |_| Ok(()))?;
        self.is_in_wal_mode = true;
        self.refresh_unused_version(is_unused);
        Ok(())
    }

    /// Whether this process created the file, and no process has added to it.
    fn is_unused(&self) -> bool {
        let now = data_version(&self.database).ok();
        self.unused_file.as_ref().is_some_and(|(_, created)| now == Some(*created))
    }

    /// Call this after switching the journal mode. The switch changes [`data_version`], which would make an unused file
    /// look modified. `was_unused` is the state before the switch.
    fn refresh_unused_version(&mut self, was_unused: bool) {
        let path = self.unused_file.take().map(|(path, _)| path);
        let version = data_version(&self.database).ok();
        if was_unused {
            self.unused_file = path.zip(version);
        }
    }

    /// Creates or migrates the schema, and adds the built-in data. Returns the [`data_version`] if the store is new.
    fn prepare(&mut self, path: &Path) -> Result<Option<i64>, StoreError> {
        // The transaction prevents another process from creating the tables concurrently.
        let transaction = self.write_transaction().map_err(|error| open_error(error, path))?;
        let is_new: bool =
            transaction
                .query_row("select count(*) = 0 from sqlite_schema", [], |row| row.get(0))?;
        if is_new {
            transaction.execute_batch(SCHEMA_SQL)?;
            transaction.execute_batch(VIEWS)?;
        }
        if check_format(&transaction, path)? < FORMAT {
            migrate(&transaction)?;
        }
        api::add_built_in(&transaction)?;
        let version = data_version(&transaction)?;
        transaction.commit()?;
        Ok(is_new.then_some(version))
    }

    /// Prevents a new file from being deleted on drop.
    fn mark_used(&mut self) {
        self.unused_file = None;
    }

    /// Starts a transaction that blocks all other writers.
    fn write_transaction(&mut self) -> rusqlite::Result<Transaction<'_>> {
        self.database.transaction_with_behavior(TransactionBehavior::Immediate)
    }

    /// The connection, for queries.
    pub(crate) fn database(&self) -> &Connection {
        &self.database
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        if self.is_in_wal_mode {
            // Leave WAL mode, so that the store is a single file again. This fails if others have it open.
            let is_unused = self.is_unused();
            let _ = self.database.busy_timeout(Duration::ZERO);
            let _ = self.database.query_row("pragma wal_checkpoint(passive)", [], |_| Ok(()));
            let left_wal =
                self.database.pragma_update_and_check(None, "journal_mode", "delete", |_| Ok(()));
            self.refresh_unused_version(is_unused && left_wal.is_ok());
        }
        if let (Some((path, _)), Some(directory)) = (&self.unused_file, &self.directory)
            && directory.unlock().is_ok()
            && directory.try_lock().is_ok()
            && self.is_unused()
        {
            let _ = fs::remove_file(path);
        }
    }
}

/// A number that changes when another connection modifies the database.
fn data_version(database: &Connection) -> rusqlite::Result<i64> {
    database.pragma_query_value(None, "data_version", |row| row.get(0))
}

/// Migrates a store from format 1 to the current format. Views that users have added are kept.
fn migrate(database: &Connection) -> rusqlite::Result<()> {
    let views =
        VIEWS.lines().filter_map(|line| line.strip_prefix("create view ")?.split(' ').next());
    for view in views {
        database.execute_batch(&format!("drop view if exists {view}"))?;
    }
    database.execute_batch(MIGRATION_FROM_V1)?;
    database.execute_batch(VIEWS)?;
    api::replace_conformance_tests(database)
}

/// The format of a database, if it is a store that this version can use.
fn check_format(database: &Connection, path: &Path) -> Result<i64, StoreError> {
    let pragma = |name| database.pragma_query_value(None, name, |row| row.get::<_, i64>(0));
    if pragma("application_id").map_err(|error| open_error(error, path))? != APPLICATION_ID {
        return Err(StoreError::Foreign(path.to_owned()));
    }
    match pragma("user_version")? {
        format_version @ 1..=FORMAT => Ok(format_version),
        format_version => Err(StoreError::Newer { path: path.to_owned(), found: format_version }),
    }
}

fn open_error(error: rusqlite::Error, path: &Path) -> StoreError {
    match error.sqlite_error_code() {
        Some(rusqlite::ErrorCode::NotADatabase) => StoreError::Foreign(path.to_owned()),
        _ => error.into(),
    }
}

/// Encodes a release as a sortable integer.
pub(crate) fn encode_release(release: MinorRelease) -> i64 {
    i64::from(release.major) * 1000 + i64::from(release.minor)
}

/// The inverse of [`encode_release`].
pub(crate) fn decode_release(number: i64) -> MinorRelease {
    let part = |number| u16::try_from(number).unwrap_or_default();
    MinorRelease::new(part(number / 1000), part(number % 1000))
}
