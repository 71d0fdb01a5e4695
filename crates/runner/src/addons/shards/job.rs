//! Runs one shard of a suite. The coordinator gets a catalog (the suite's spec list) in which the specs of other shards
//! are deselected, so the rest of the system needs no knowledge of shards.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use multibeam_coordinator::CatalogFilter;
use multibeam_durations::{History, file};
use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_ginkgo::report::GoTime;
use multibeam_model::run::RunSpec;
use multibeam_model::{TargetId, Timestamp};
use multibeam_reader::checksums::COMMAND_JOB_FILE;
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_run_format::context::SHARD_LABEL;
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::expected_results::ci_pipeline_id;
use multibeam_runs::request::RunRequest;
use multibeam_shards::merge::Invocation;
use multibeam_shards::{DivisionRecord, FORMAT, SHARD_JSON, Shard, ShardRecord, TargetRecord};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::{read_limited, write_creating_dirs, write_file};
use multibeam_support::notice::Notices;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::changing_names::ChangingSpecNames;
use super::command_record::read_command_record;
use super::settings::{ShardSettings, read_durations};
use crate::setup::suites::discovery::FIXED_SEED;

/// A shard that is in progress.
#[derive(Debug)]
pub(crate) struct ShardJob {
    settings: ShardSettings,
    /// Identifies the specs whose names differ from one listing of the suite to the next.
    changing_names: ChangingSpecNames,
    record: Mutex<ShardRecord>,
    env_digests: BTreeMap<String, String>,
    record_path: PathBuf,
}

impl ShardSettings {
    /// Labels the targets of a new run with their shard, if one is configured.
    pub(crate) fn apply_shard_label_and_seed(&self, spec: &mut RunSpec) {
        remove_shard_label(spec);
        let Some(shard) = self.shard else { return };
        // A suite may use the seed to generate its specs, so all shards need the same seed.
        spec.seed.get_or_insert(FIXED_SEED);
        for target in &mut spec.targets {
            target.labels.insert(SHARD_LABEL.to_owned(), shard.to_string());
        }
    }

    /// Saves two files in the directory of a new run: the spec durations that are used to balance the shards, and the
    /// record that says which shard this run is.
    pub(crate) fn save(
        &self,
        spec: &RunSpec,
        created: Timestamp,
        directory: &RunDirectory,
    ) -> Result<(), Error> {
        let mut csv = Vec::new();
        if !self.durations.is_empty() {
            file::write(&mut csv, &self.durations).or_fail(ErrorKind::Environment)?;
            write_file(&durations_path(directory), &csv)?;
        }
        let Some(shard) = self.shard else { return Ok(()) };
        let mut unsharded = spec.clone();
        remove_shard_label(&mut unsharded);
        let targets = unsharded.targets.into_iter();
        let record = ShardRecord {
            format: FORMAT,
            run: directory.name(),
            name: unsharded.name,
            started: GoTime::from_unix_nanos(created.0),
            shard,
            pipeline: ci_pipeline_id(),
            durations: (!csv.is_empty()).then(|| hex::encode(Sha256::digest(&csv))),
            targets: targets
                .map(|target| TargetRecord {
                    name: target.name,
                    labels: target.labels,
                    divided: None,
                })
                .collect(),
        };
        write_shard_record(&record, &env_digests(spec), &directory.path().join(SHARD_JSON))
    }
}

/// Removes the shard label, which a run has if its settings were copied from a shard.
fn remove_shard_label(spec: &mut RunSpec) {
    spec.targets.iter_mut().for_each(|target| drop(target.labels.remove(SHARD_LABEL)));
}

/// Returns settings with the spec durations that were saved when the run started.
pub(crate) fn load_saved_durations(
    directory: &RunDirectory,
    notices: &Notices,
) -> Result<ShardSettings, Error> {
    let path = durations_path(directory);
    let durations =
        if path.exists() { read_durations(&path, notices)? } else { History::default() };
    Ok(ShardSettings { shard: None, durations })
}

impl ShardJob {
    /// Loads the filter that restricts a run to its shard; `None` if the run is not a shard.
    pub(crate) fn load_catalog_filter(
        spec: &RunSpec,
        directory: &RunDirectory,
        settings: ShardSettings,
    ) -> Result<Option<Arc<dyn CatalogFilter>>, Error> {
        if spec.targets.iter().all(|target| Shard::from_labels(&target.labels).is_none()) {
            return Ok(None);
        }
        let record = Mutex::new(Self::read_shard_record(directory)?);
        let changing_names = ChangingSpecNames::load(directory)?;
        let path = directory.path().join(SHARD_JSON);
        Ok(Some(Arc::new(Self {
            settings,
            changing_names,
            record,
            env_digests: env_digests(spec),
            record_path: path,
        })))
    }

    /// Checks that `--shard`, if given when resuming, matches the run's original shard.
    pub(crate) fn ensure_same_shard(
        shard: Option<Shard>,
        directory: &RunDirectory,
    ) -> Result<(), Error> {
        let Some(shard) = shard else { return Ok(()) };
        match Self::read_shard_record(directory) {
            Ok(record) if record.shard == shard => Ok(()),
            _ => Err(Error::input(format!("run {} is not shard {shard}", directory.name()))
                .hint("a resumed run keeps its original settings, so omit --shard")),
        }
    }

    fn read_shard_record(directory: &RunDirectory) -> Result<ShardRecord, Error> {
        let path = directory.path().join(SHARD_JSON);
        let record = read_limited(&path, MAX_SUMMARY_BYTES as usize).or_fail(ErrorKind::Input);
        let record = record.and_then(|bytes| ShardRecord::read(&bytes).or_fail(ErrorKind::Input));
        record.map_err(|error| error.with_context(format!("in {}", path.display())))
    }
}

impl CatalogFilter for ShardJob {
    /// Divides a target's specs among the shards, and saves the division in the shard record. Returns `discovery` (the
    /// target's catalog and spec selection), restricted to this shard and encoded for the ledger.
    fn narrow(
        &self,
        target: TargetId,
        cluster_version: Option<String>,
        discovery: &DiscoveryRecord,
    ) -> Result<Vec<u8>, String> {
        let mut record = self.record.lock().unwrap_or_else(PoisonError::into_inner);
        let division = self.settings.divide_with_changing_names(
            &discovery.catalog,
            &self.changing_names,
            record.shard.count(),
        );
        let shard_discovery = division
            .admission_for_shard(discovery, record.shard)
            .map_err(|error| error.to_string())?;
        let target_record = record
            .targets
            .get_mut(target.0 as usize)
            .ok_or(format!("{SHARD_JSON} lacks the target"))?;
        target_record.divided = Some(DivisionRecord {
            suite: discovery.catalog.suite_digest.clone(),
            cluster_version,
            division,
        });
        // Write the record now, because this method is not called again once the catalog is stored.
        write_shard_record(&record, &self.env_digests, &self.record_path)
            .map_err(|error| error.message().to_owned())?;
        Ok(shard_discovery)
    }
}

fn durations_path(directory: &RunDirectory) -> PathBuf {
    directory.internal_dir().join("durations.csv")
}

/// The SHA-256 of each target's environment variables, by target name. Secret values and the directory part of absolute
/// paths are excluded, because they differ between attempts of a CI job.
pub(crate) fn env_digests(spec: &RunSpec) -> BTreeMap<String, String> {
    let digests = spec.targets.iter().map(|target| {
        let mut suite = target.suite.clone();
        suite.replace_secrets(|_, _| String::new());
        let mut digest = Sha256::new();
        for (name, value) in &suite.env {
            let file = if value.starts_with('/') { value.rsplit('/').next() } else { None };
            digest.update(format!("{name}={}\0", file.unwrap_or(value)));
        }
        (target.name.clone(), hex::encode(digest.finalize()))
    });
    digests.collect()
}

/// Reads how the run in `directory` was invoked. Damaged files are ignored here and reported elsewhere.
pub(super) fn read_invocation(directory: &Path) -> Invocation {
    #[derive(Deserialize)]
    struct ShardFile {
        variables: BTreeMap<String, String>,
    }
    let json =
        read_limited(&directory.join(SHARD_JSON), MAX_SUMMARY_BYTES as usize).unwrap_or_default();
    let from_shard = serde_json::from_slice(&json).ok().map(|ShardFile { variables }| variables);
    let variables = from_shard
        .or_else(|| Some(RunRequest::load(&RunDirectory::at(directory)).ok()??.env_digests));
    let command_hash =
        read_command_record(&directory.join(COMMAND_JOB_FILE)).ok().map(|record| record.key);
    Invocation { command_hash, env_digests: variables.unwrap_or_default() }
}

fn write_shard_record(
    record: &ShardRecord,
    env_digests: &BTreeMap<String, String>,
    path: &Path,
) -> Result<(), Error> {
    #[derive(Serialize)]
    struct ShardFile<'a> {
        #[serde(flatten)]
        record: &'a ShardRecord,
        variables: &'a BTreeMap<String, String>,
    }
    let json = serde_json::to_string_pretty(&ShardFile { record, variables: env_digests })
        .or_fail(ErrorKind::Environment)?;
    write_creating_dirs(path, |out| Ok(writeln!(out, "{json}")?))
}
