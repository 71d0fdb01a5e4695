//! Sharding settings: this job's shard, and the spec durations that all jobs use to divide the suite.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use multibeam_durations::file::{self, RowDefaults};
use multibeam_durations::{DurationEstimator, History, Labels};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_runs::history::build_history;
use multibeam_runs::request::options::RunOptions;
use multibeam_shards::{Division, Shard};
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::files::read_limited;
use multibeam_support::notice::Notices;

use super::changing_names::ChangingSpecNames;

const SHARD_VARIABLE: &str = "MULTIBEAM_SHARD";
const DURATIONS_VARIABLE: &str = "MULTIBEAM_DURATIONS";

const MAX_DURATIONS_BYTES: usize = 256 << 20;

/// How a run is divided. Fields that are `None` default to `MULTIBEAM_SHARD` and `MULTIBEAM_DURATIONS`.
#[derive(Clone, Debug, Default)]
pub struct Sharding {
    /// The shard to run.
    pub shard: Option<Shard>,
    /// A file with the durations of specs. Without one, shards are divided by the built-in durations.
    pub durations: Option<PathBuf>,
}

/// A [`Sharding`] with its environment variables resolved and its durations file loaded.
#[derive(Clone, Debug, Default)]
pub struct ShardSettings {
    /// The shard to run.
    pub shard: Option<Shard>,
    /// The durations in the file.
    pub durations: History,
}

impl From<&RunOptions> for Sharding {
    fn from(options: &RunOptions) -> Self {
        Self { shard: options.shard, durations: options.durations.clone() }
    }
}

impl Sharding {
    /// The shard to run, if any. An invalid variable is ignored here, and rejected by [`Self::read`].
    pub fn shard(&self) -> Option<Shard> {
        self.shard.or_else(|| non_empty_env(SHARD_VARIABLE)?.to_str()?.parse().ok())
    }

    /// Reads the environment variables and the durations file.
    ///
    /// # Errors
    /// When a variable or the file is invalid. A job that continued without the file would divide the specs differently
    /// from the other jobs.
    pub fn read(&self, notices: &Notices) -> Result<ShardSettings, Error> {
        let shard = match (self.shard, non_empty_env(SHARD_VARIABLE)) {
            (None, Some(text)) => {
                let shard = text.to_string_lossy().parse::<Shard>();
                Some(shard.map_err(|error| Error::input(SHARD_VARIABLE).caused_by(error))?)
            }
            (shard, _) => shard,
        };
        let file =
            self.durations.clone().or_else(|| non_empty_env(DURATIONS_VARIABLE).map(PathBuf::from));
        let durations = file.map(|file| read_durations(&file, notices)).transpose()?;
        Ok(ShardSettings { shard, durations: durations.unwrap_or_default() })
    }

    /// Like [`Self::read`], but ignores the environment variables. This is for rerunning a job's failed specs, which
    /// must not be sharded again.
    pub(crate) fn read_ignoring_env(&self, notices: &Notices) -> Result<ShardSettings, Error> {
        let durations =
            self.durations.as_ref().map(|file| read_durations(file, notices)).transpose()?;
        Ok(ShardSettings { shard: self.shard, durations: durations.unwrap_or_default() })
    }
}

impl ShardSettings {
    /// Divides the selected specs of a suite into `count` shards. The result does not depend on this machine or its
    /// timing history.
    pub fn divide(&self, catalog: &Catalog, count: u32) -> Division {
        self.divide_with_changing_names(catalog, &ChangingSpecNames::default(), count)
    }

    /// Like [`Self::divide`]. Specs whose names change on every start of the suite are assigned by source location.
    pub(super) fn divide_with_changing_names(
        &self,
        catalog: &Catalog,
        changing_names: &ChangingSpecNames,
        count: u32,
    ) -> Division {
        let durations = DurationEstimator::of(&self.durations, &Labels::new());
        Division::with_changing_names(catalog, &changing_names.0, count, |spec| {
            durations.expected_duration(spec)
        })
    }

    /// Returns the catalog (the suite's spec list) with only this shard's specs selected.
    pub fn restrict_to_shard(&self, full_catalog: Catalog) -> Catalog {
        match self.shard {
            Some(shard) => {
                self.divide(&full_catalog, shard.count()).catalog_for_shard(&full_catalog, shard)
            }
            None => full_catalog,
        }
    }

    /// Adds the loaded spec durations to `history`.
    pub fn add_durations_to(&self, mut history: History) -> History {
        for measurement in self.durations.measurements() {
            history.add_measurement(&measurement);
        }
        history
    }
}

fn non_empty_env(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// Reads a durations file, and builds a timing history from its valid rows (`lessons`). Invalid rows produce one
/// warning, which quotes the first of the listed problems (`told`). An empty file is valid, for a first run without
/// timing history.
pub(super) fn read_durations(path: &Path, notices: &Notices) -> Result<History, Error> {
    let name = path.display();
    let bytes = read_limited(path, MAX_DURATIONS_BYTES).map_err(|error| {
        Error::input(format!("cannot read the durations in {name}"))
            .caused_by(error)
            .hint("until `multibeam merge --durations` has written the file, use an empty file")
    })?;
    if bytes.trim_ascii().is_empty() {
        return Ok(History::default());
    }
    let parsed = file::read(&bytes[..], &RowDefaults::default()).map_err(|error| {
        Error::from_source(ErrorKind::Input, error).with_context(format!("in {name}"))
    })?;
    if let Some(first_problem) = parsed.problems.told.first() {
        let lines = multibeam_text::count(parsed.problems.count, "line");
        notices.warn(format_args!("{name}: {lines} cannot be used; the first is {first_problem}"));
    }
    Ok(build_history(&parsed.lessons))
}
