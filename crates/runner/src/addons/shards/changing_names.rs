//! Finds the specs whose names change each time their suite starts. Sharded jobs cannot identify such a spec by name,
//! so they assign it by its source location.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::run::RunSpec;
use multibeam_run_format::layout::RunDirectory;
use multibeam_shards::{Shard, changing_name_locations};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::{MAX_TEXT, read_limited, write_file};
use multibeam_support::notice::Notices;

use crate::setup::run_file::origin::RunOrigin;
use crate::setup::suites::discovery::discover_catalogs;

/// A word with at least this many digits may be a timestamp.
const MIN_TIMESTAMP_DIGITS: usize = 6;

/// The source locations of specs whose names change.
#[derive(Debug, Default)]
pub(crate) struct ChangingSpecNames(pub(super) BTreeSet<String>);

impl ChangingSpecNames {
    /// Lists the specs of a shard's suites a second time, and compares them with the first listing. `first_catalogs`
    /// has each suite's target indexes and spec list. If a name may contain a timestamp, waits a second first, so that
    /// the timestamp changes.
    ///
    /// Kubernetes' suite, recognized by its list of required conformance tests, has fixed names and needs no check.
    pub(crate) async fn detect(
        spec: &RunSpec,
        first_catalogs: &[(Vec<usize>, Catalog)],
        notices: &Notices,
    ) -> Result<Self, Error> {
        let is_shard =
            spec.targets.iter().any(|target| Shard::from_labels(&target.labels).is_some());
        if !is_shard {
            return Ok(Self::default());
        }
        let first = || first_catalogs.iter().map(|(_, catalog)| catalog);
        let custom_suite = first().find(|catalog| catalog.required_tests.is_empty());
        let Some(Catalog { seed, .. }) = custom_suite else {
            return Ok(Self::default());
        };
        if first()
            .flat_map(|catalog| &catalog.specs)
            .any(|spec| may_contain_timestamp(&spec.match_text()))
        {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        // `EarlierRun` suppresses messages about the run file, which the first listing has already shown.
        let second_catalogs =
            discover_catalogs(spec, *seed, RunOrigin::EarlierRun, notices).await?;
        let locations = first()
            .zip(&second_catalogs)
            .flat_map(|(first, (_, second))| changing_name_locations(first, second));
        Ok(Self(locations.collect()))
    }

    /// Saves the source locations in the directory of a new run.
    pub(crate) fn save(&self, directory: &RunDirectory) -> Result<(), Error> {
        if self.0.is_empty() {
            return Ok(());
        }
        let lines: Vec<_> = self.0.iter().map(String::as_str).collect();
        write_file(&saved_path(directory), lines.join("\n").as_bytes())
    }

    /// Reads the source locations that were saved with a run.
    pub(super) fn load(directory: &RunDirectory) -> Result<Self, Error> {
        let path = saved_path(directory);
        if !path.exists() {
            return Ok(Self::default());
        }
        let lines = read_limited(&path, MAX_TEXT).or_fail(ErrorKind::Environment)?;
        Ok(Self(String::from_utf8_lossy(&lines).lines().map(str::to_owned).collect()))
    }
}

fn may_contain_timestamp(name: &str) -> bool {
    name.split(' ')
        .any(|word| word.bytes().filter(u8::is_ascii_digit).count() >= MIN_TIMESTAMP_DIGITS)
}

fn saved_path(directory: &RunDirectory) -> PathBuf {
    directory.internal_dir().join("changing-names.txt")
}
