//! The options of a run as they are stored: in `options.json`, or in the database of a coordinator service.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use multibeam_model::known::KnownFailures;
use multibeam_model::run::RunSpec;
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_results::context::SkipWithReason;
use multibeam_results::expected::ExpectedResults;
use multibeam_results::layout::{RunDirectory, SPEC_JSON};
use multibeam_state::Owner;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::given_flags::FlagDigests;
use super::options::Options;
use crate::addons::triage::examine::TriageCriteria;
use crate::results::runs::{expected, fetch};
use crate::services::served::RunClient;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::{read, read_error, write_json};

/// The version of a stored [`RunRequest`].
const FORMAT: u32 = 1;

/// A run's options, with the data read from the files that they name, so that a later process needs none of the user's
/// files.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RunRequest {
    format: u32,
    pub(crate) options: Options,
    pub(crate) criteria: TriageCriteria,
    /// Whether the user asked for a certified run.
    pub(crate) is_certified: bool,
    /// The SHA-256 of each target's environment variables, for `merge`.
    pub(crate) variables: BTreeMap<String, String>,
    /// If this run only retries failed specs on a coordinator service: the id of the original run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) tries_of: Option<String>,
    /// For a run on a coordinator service: the run file's skipped specs and their reasons, by target name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) skips: BTreeMap<String, Vec<SkipWithReason>>,
    /// The targets that must have results; `None` if the run is left out of the test history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) expected: Option<ExpectedResults>,
    /// Digests of the flags that started the run, which a resume may repeat.
    #[serde(default, skip_serializing_if = "FlagDigests::is_empty")]
    pub(super) flags: FlagDigests,
}

impl RunRequest {
    pub(crate) fn new(options: Options) -> Self {
        Self {
            format: FORMAT,
            options,
            criteria: TriageCriteria::default(),
            is_certified: false,
            variables: BTreeMap::new(),
            tries_of: None,
            skips: BTreeMap::new(),
            expected: None,
            flags: FlagDigests::default(),
        }
    }

    /// The record of the run's expected targets, with its current known failures.
    pub(crate) fn expected_results(&self) -> Option<ExpectedResults> {
        Some(ExpectedResults { notes: self.criteria.notes.clone(), ..self.expected.clone()? })
    }

    pub(super) fn save(&self, owner: &Owner) -> Result<(), Error> {
        write_json(&options_path(owner.directory()), self)?;
        expected::write_record(owner, self.expected_results())
    }

    /// Loads the request from a run's directory; `None` if an earlier release started the run.
    pub(crate) fn load(directory: &RunDirectory) -> Result<Option<Self>, Error> {
        let path = options_path(directory);
        match read(&path, MAX_SUMMARY_BYTES as usize) {
            Ok(json) => Self::parse(&json)
                .map(Some)
                .map_err(|error| error.within(format!("in {}", path.display()))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(read_error(ErrorKind::Input, &path, error)),
        }
    }

    /// Serializes a run for a coordinator service, with this request as an extra key.
    pub(super) fn to_submission_json(&self, spec: &RunSpec) -> Result<Vec<u8>, Error> {
        submission_json(spec, &self.criteria, Some(self))
    }

    /// Fetches the request from a coordinator service; `None` if an earlier release submitted the run.
    pub(crate) async fn fetch(client: &RunClient) -> Result<Option<Self>, Error> {
        #[derive(Deserialize)]
        struct Submission {
            request: Option<Box<RawValue>>,
        }
        let json = fetch::fetch_bytes(&client.results, &client.run, SPEC_JSON).await?;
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

/// Serializes a run with its known failures and its request as extra keys. Coordinators of all releases store this JSON
/// unchanged.
pub(crate) fn submission_json(
    spec: &RunSpec,
    criteria: &TriageCriteria,
    request: Option<&RunRequest>,
) -> Result<Vec<u8>, Error> {
    #[derive(Serialize)]
    struct Submission<'a> {
        #[serde(flatten)]
        spec: &'a RunSpec,
        #[serde(flatten)]
        known: KnownFailures,
        #[serde(skip_serializing_if = "Option::is_none")]
        request: Option<&'a RunRequest>,
    }
    let known = criteria.known_failures(spec)?;
    serde_json::to_vec(&Submission { spec, known, request }).or_fail(ErrorKind::Input)
}

fn options_path(directory: &RunDirectory) -> PathBuf {
    directory.hidden().join("options.json")
}
