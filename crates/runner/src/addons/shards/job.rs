//! Runs one shard of a suite. The coordinator gets a list of specs in which those of other shards are not selected. So
//! workers, the ledger, and a resume need not know about shards.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use multibeam_coordinator::Narrow;
use multibeam_ginkgo::admission::Admission;
use multibeam_history::{History, file};
use multibeam_model::TargetId;
use multibeam_model::compat::is_for_worker;
use multibeam_model::run::RunSpec;
use multibeam_reader::checksums::COMMAND;
use multibeam_reader::limits::SUMMARY;
use multibeam_results::layout::RunDirectory;
use multibeam_shards::merge::Invocation;
use multibeam_shards::{Divided, FORMAT, LABEL, Record, SHARD_JSON, Shard, TargetRecord};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::command::read_record;
use super::names::ChangingNames;
use super::settings::{Settings, read_durations};
use crate::results::runs::expected::pipeline;
use crate::run::request::Request;
use crate::setup::suites::discovery::SEED;
use crate::support::clock::go_now;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::{read, write_file, write_whole};
use crate::support::notice::Notices;

/// A shard that is in progress.
#[derive(Debug)]
pub(crate) struct Job {
    settings: Settings,
    changing: ChangingNames,
    record: Mutex<Record>,
    variables: BTreeMap<String, String>,
    path: PathBuf,
}

impl Settings {
    /// Labels the targets of a new run with their shard, if a shard is wanted.
    pub(crate) fn apply(&self, spec: &mut RunSpec) {
        keep_whole(spec);
        let Some(shard) = self.shard else { return };
        // A suite may look at the seed when it makes its specs.
        spec.seed.get_or_insert(SEED);
        for target in &mut spec.targets {
            target.labels.insert(LABEL.to_owned(), shard.to_string());
        }
    }

    /// Saves the durations and the record of the shard in the directory of a new run.
    pub(crate) fn save(&self, spec: &RunSpec, directory: &RunDirectory) -> Result<(), Error> {
        let mut csv = Vec::new();
        if !self.durations.is_empty() {
            file::write(&mut csv, &self.durations).or_fail(ErrorKind::Environment)?;
            write_file(&durations_in(directory), &csv)?;
        }
        let Some(shard) = self.shard else { return Ok(()) };
        let mut whole = spec.clone();
        keep_whole(&mut whole);
        let targets = whole.targets.into_iter();
        let record = Record {
            format: FORMAT,
            run: directory.name(),
            name: whole.name,
            started: go_now(),
            shard,
            pipeline: pipeline(),
            durations: (!csv.is_empty()).then(|| hex::encode(Sha256::digest(&csv))),
            targets: targets
                .map(|target| TargetRecord {
                    name: target.name,
                    labels: target.labels,
                    divided: None,
                })
                .collect(),
        };
        write(&record, &variables(spec), &directory.path().join(SHARD_JSON))
    }
}

/// Removes the shard label, which a run has if its settings were copied from a shard.
fn keep_whole(spec: &mut RunSpec) {
    spec.targets.iter_mut().for_each(|target| drop(target.labels.remove(LABEL)));
}

/// The settings with the file of durations that a run started with.
pub(crate) fn shared_durations(
    directory: &RunDirectory,
    notices: &Notices,
) -> Result<Settings, Error> {
    let path = durations_in(directory);
    let durations =
        if path.exists() { read_durations(&path, notices)? } else { History::default() };
    Ok(Settings { shard: None, durations })
}

impl Job {
    /// Loads what narrows a run to its shard; `None` if the run is not a shard.
    pub(crate) fn load(
        spec: &RunSpec,
        directory: &RunDirectory,
        settings: Settings,
    ) -> Result<Option<Arc<dyn Narrow>>, Error> {
        if spec.targets.iter().all(|target| Shard::of(&target.labels).is_none()) {
            return Ok(None);
        }
        let record = Mutex::new(Self::record(directory)?);
        let (changing, path) = (ChangingNames::load(directory)?, directory.path().join(SHARD_JSON));
        Ok(Some(Arc::new(Self { settings, changing, record, variables: variables(spec), path })))
    }

    /// Checks that a run which is resumed as a shard is that shard.
    pub(crate) fn ensure_same_shard(
        shard: Option<Shard>,
        directory: &RunDirectory,
    ) -> Result<(), Error> {
        let Some(shard) = shard else { return Ok(()) };
        match Self::record(directory) {
            Ok(record) if record.shard == shard => Ok(()),
            _ => Err(Error::input(format!("run {} is not shard {shard}", directory.name()))
                .hint("a resumed run keeps its original settings, so omit --shard")),
        }
    }

    fn record(directory: &RunDirectory) -> Result<Record, Error> {
        let path = directory.path().join(SHARD_JSON);
        let record = read(&path, SUMMARY as usize).or_fail(ErrorKind::Input);
        let record = record.and_then(|bytes| Record::read(&bytes).or_fail(ErrorKind::Input));
        record.map_err(|error| error.within(format!("in {}", path.display())))
    }
}

impl Narrow for Job {
    fn narrow(
        &self,
        target: TargetId,
        cluster_version: Option<String>,
        whole: &Admission,
    ) -> Result<Vec<u8>, String> {
        let mut record = self.record.lock().unwrap_or_else(PoisonError::into_inner);
        let division =
            self.settings.divide_with(&whole.catalog, &self.changing, record.shard.count());
        let admission =
            division.admission(whole, record.shard).map_err(|error| error.to_string())?;
        let own = record
            .targets
            .get_mut(target.0 as usize)
            .ok_or(format!("{SHARD_JSON} lacks the target"))?;
        own.divided =
            Some(Divided { suite: whole.catalog.suite_digest.clone(), cluster_version, division });
        // Before the ledger has the catalog: after that, nobody asks again.
        write(&record, &self.variables, &self.path).map_err(|error| error.message().to_owned())?;
        Ok(admission)
    }
}

fn durations_in(directory: &RunDirectory) -> PathBuf {
    directory.hidden().join("durations.csv")
}

/// The SHA-256 of the variables of each target. Secrets and directories are left out: they differ between the tries of a
/// job.
pub(crate) fn variables(spec: &RunSpec) -> BTreeMap<String, String> {
    let digests = spec.targets.iter().map(|target| {
        let mut suite = target.suite.clone();
        suite.replace_secrets(|_, _| String::new());
        let mut digest = Sha256::new();
        for (name, value) in suite.env.iter().filter(|(name, _)| !is_for_worker(name)) {
            let file = value.rsplit('/').next().filter(|_| value.starts_with('/'));
            digest.update(format!("{name}={}\0", file.unwrap_or(value)));
        }
        (target.name.clone(), hex::encode(digest.finalize()))
    });
    digests.collect()
}

/// How the run in a directory was started, as far as its files say. Damaged ones are reported elsewhere.
pub(super) fn invocation(directory: &Path) -> Invocation {
    #[derive(Deserialize)]
    struct Stored {
        variables: BTreeMap<String, String>,
    }
    let json = read(&directory.join(SHARD_JSON), SUMMARY as usize).unwrap_or_default();
    let of_shard = serde_json::from_slice(&json).ok().map(|Stored { variables }| variables);
    let variables =
        of_shard.or_else(|| Some(Request::load(&RunDirectory::at(directory)).ok()??.variables));
    let command = read_record(&directory.join(COMMAND)).ok().map(|record| record.key);
    Invocation { command, variables: variables.unwrap_or_default() }
}

fn write(record: &Record, variables: &BTreeMap<String, String>, path: &Path) -> Result<(), Error> {
    #[derive(Serialize)]
    struct Stored<'a> {
        #[serde(flatten)]
        record: &'a Record,
        variables: &'a BTreeMap<String, String>,
    }
    let json = serde_json::to_string_pretty(&Stored { record, variables })
        .or_fail(ErrorKind::Environment)?;
    write_whole(path, |out| Ok(writeln!(out, "{json}")?))
}
