//! The options of a run as they are stored: in `options.json`, or in the database of a coordinator service.

pub mod kubeconfigs;
pub mod options;
pub mod stored;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use multibeam_model::Timestamp;
use multibeam_model::run::RunSpec;
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::context::SkipWithReason;
use multibeam_run_format::expected::ExpectedResults;
use multibeam_run_format::layout::{RunDirectory, SPEC_JSON};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::{read_error, read_limited, write_json};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::grpc::served::RunClient;
use crate::request::kubeconfigs::NewKubeconfigs;
use crate::request::options::RunOptions;
use crate::run_directory::DirectoryIdentity;
use crate::triage::classify::TriageCriteria;
use crate::{expected_results, fetch};

/// The version of a stored [`RunRequest`].
const FORMAT: u32 = 1;

/// A run's options, together with the contents of the files that the options refer to. A process that resumes the run
/// therefore needs none of the user's files.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RunRequest {
    format: u32,
    /// The options, from flags and the run file.
    pub options: RunOptions,
    /// What the run's failures are compared with: the known failures and, for a rerun, the specs that failed earlier.
    #[serde(rename = "criteria")]
    pub triage_criteria: TriageCriteria,
    /// Whether the user asked for a certified run.
    pub is_certified: bool,
    /// The SHA-256 of each target's environment variables. `multibeam merge` compares them between CI jobs.
    #[serde(rename = "variables")]
    pub env_digests: BTreeMap<String, String>,
    /// If this run only retries failed specs on a coordinator service: the id of the original run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "triesOf")]
    pub retried_run_id: Option<String>,
    /// For a run on a coordinator service: the run file's skipped specs and their reasons, by target name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[serde(rename = "skips")]
    pub skip_reasons: BTreeMap<String, Vec<SkipWithReason>>,
    /// The targets that must have results; `None` if the run is left out of the test history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "expected")]
    pub expected_targets: Option<ExpectedResults>,
    /// Digests of the flags that started the run, to check that flags given with `--resume` have the same values.
    #[serde(default, skip_serializing_if = "FlagDigests::is_empty")]
    #[serde(rename = "flags")]
    pub flag_digests: FlagDigests,
    /// The kubeconfigs that resumes have put in place of the original ones.
    #[serde(default, skip_serializing_if = "NewKubeconfigs::is_empty")]
    pub new_kubeconfigs: NewKubeconfigs,
    /// When a local run began to read its settings. Its time counts from here, so that it includes downloads, checks,
    /// and discovery. Services download and discover after the submission, and order their runs by it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<Timestamp>,
    /// The directory in which a local run was created. Its settings are trusted only there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<DirectoryIdentity>,
}

/// The SHA-256 of the values of each flag. If the values contain a secret, the digest is encrypted, so that the secret
/// cannot be brute-forced.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FlagDigests(pub BTreeMap<String, String>);

impl FlagDigests {
    /// Whether no flag was recorded.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl RunRequest {
    /// A request that has nothing but options.
    pub fn new(options: RunOptions) -> Self {
        Self {
            format: FORMAT,
            options,
            triage_criteria: TriageCriteria::default(),
            is_certified: false,
            env_digests: BTreeMap::new(),
            retried_run_id: None,
            skip_reasons: BTreeMap::new(),
            expected_targets: None,
            flag_digests: FlagDigests::default(),
            new_kubeconfigs: NewKubeconfigs::default(),
            created: None,
            origin: None,
        }
    }

    /// The record of the run's expected targets, with its current known failures.
    pub fn expected_results(&self) -> Option<ExpectedResults> {
        Some(ExpectedResults {
            known_failures_text: self.triage_criteria.known_failures_text.clone(),
            ..self.expected_targets.clone()?
        })
    }

    /// Writes `options.json`, and the record of the expected targets.
    pub fn save(&self, dir_lock: &RunDirOwner) -> Result<(), Error> {
        write_json(&options_path(dir_lock.directory()), self)?;
        expected_results::write_record(dir_lock, self.expected_results())
    }

    /// Loads the request from a run's directory; `None` if an earlier release started the run.
    pub fn load(directory: &RunDirectory) -> Result<Option<Self>, Error> {
        let path = options_path(directory);
        match read_limited(&path, MAX_SUMMARY_BYTES as usize) {
            Ok(json) => Self::parse(&json)
                .map(Some)
                .map_err(|error| error.with_context(format!("in {}", path.display()))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(read_error(ErrorKind::Input, &path, error)),
        }
    }

    /// Serializes a run for a coordinator service, with this request as an extra key.
    pub fn to_submission_json(&self, spec: &RunSpec) -> Result<Vec<u8>, Error> {
        submission_json(spec, &self.triage_criteria, Some(self))
    }

    /// Fetches the request from a coordinator service; `None` if an earlier release submitted the run.
    pub async fn fetch(client: &RunClient) -> Result<Option<Self>, Error> {
        #[derive(Deserialize)]
        struct Submission {
            request: Option<Box<RawValue>>,
        }
        let json = fetch::fetch_result_file_bytes(&client.results, &client.run, SPEC_JSON).await?;
        let Submission { request } =
            serde_json::from_slice(&json).or_fail(ErrorKind::Environment)?;
        request.map(|request| Self::parse(request.get().as_bytes())).transpose()
    }

    fn parse(json: &[u8]) -> Result<Self, Error> {
        #[derive(Deserialize)]
        struct FormatHeader {
            format: u32,
        }
        match serde_json::from_slice(json).or_fail(ErrorKind::Input)? {
            FormatHeader { format: FORMAT } => {
                serde_json::from_slice(json).or_fail(ErrorKind::Input)
            }
            FormatHeader { format } => {
                Err(Error::input(format!("expected options of format {FORMAT}, found {format}"))
                    .hint("are they from a newer version of multibeam?"))
            }
        }
    }
}

/// Serializes a run for submission, with its known failures, and its request as an extra key. Coordinators
/// store the JSON unchanged, so that key can be read back later.
pub fn submission_json(
    spec: &RunSpec,
    criteria: &TriageCriteria,
    request: Option<&RunRequest>,
) -> Result<Vec<u8>, Error> {
    #[derive(Serialize)]
    struct Submission<'a> {
        #[serde(flatten)]
        spec: &'a RunSpec,
        #[serde(skip_serializing_if = "Option::is_none")]
        request: Option<&'a RunRequest>,
    }
    let spec = &RunSpec { known_failures: criteria.known_failures(spec)?, ..spec.clone() };
    serde_json::to_vec(&Submission { spec, request }).or_fail(ErrorKind::Input)
}

fn options_path(directory: &RunDirectory) -> PathBuf {
    directory.internal_dir().join("options.json")
}
