//! Timing history: spec durations from earlier runs, stored next to the results or by a coordinator service.

mod import;
mod local;

use std::path::Path;

use multibeam_durations::History;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::coordinator::v1::{LearnRequest, ReadHistoryRequest};
use multibeam_rt::endpoints::Endpoints;
use multibeam_support::blocking::block_on;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;

use crate::grpc::connect;
use crate::grpc::served::RunClient;

pub use import::{DurationImport, ImportError, import_spec_durations};
pub use local::LocalHistory;
pub use local::build_history;

/// Where durations are stored.
#[derive(Debug)]
pub enum HistoryStore {
    /// A local file next to the results.
    Here(LocalHistory),
    /// A remote coordinator service.
    There(Box<CoordinatorClient<Endpoints>>),
}

impl HistoryStore {
    /// Opens the store of the coordinator that `location` names, or else the file in the `results` directory.
    ///
    /// # Errors
    /// When the coordinator cannot be reached.
    pub async fn open(
        location: &Location,
        results: &Path,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let Some(urls) = &location.endpoint else {
            return Ok(Self::Here(LocalHistory::new(results)));
        };
        let channel = connect::coordinators(urls, &location.tls, notices).await?;
        Ok(Self::There(Box::new(RunClient::from_endpoints(channel, String::new()).coordinator)))
    }

    /// Reads the durations. Invalid lines in a file are skipped.
    ///
    /// # Errors
    /// When the request to the coordinator fails.
    pub async fn load(&mut self, notices: &Notices) -> Result<History, Error> {
        let client = match self {
            Self::Here(local) => return Ok(local.load(notices)),
            Self::There(client) => client,
        };
        let mut bytes = Vec::new();
        let mut chunks = client.read_history(ReadHistoryRequest {}).await?.into_inner();
        while let Some(chunk) = chunks.message().await? {
            bytes.extend_from_slice(&chunk.data);
        }
        History::decode(&bytes).or_fail(ErrorKind::Input)
    }

    /// Adds durations.
    ///
    /// # Errors
    /// When they cannot be stored.
    pub async fn add_durations(&mut self, new_durations: &History) -> Result<(), Error> {
        match self {
            Self::Here(local) => local
                .add_measurements(&new_durations.measurements())
                .or_fail(ErrorKind::Environment),
            Self::There(client) => {
                let request = LearnRequest { history: new_durations.encode().into() };
                client.learn(request).await?;
                Ok(())
            }
        }
    }
}

/// Reads the stored durations with [`HistoryStore::load`], for commands that are not async.
///
/// # Errors
/// As for [`HistoryStore::load`].
pub fn load_history_blocking(
    location: &Location,
    results_dir: &Path,
    notices: &Notices,
) -> Result<History, Error> {
    if location.endpoint.is_none() {
        return Ok(LocalHistory::new(results_dir).load(notices));
    }
    let history = block_on(async {
        HistoryStore::open(location, results_dir, notices).await?.load(notices).await
    });
    history.or_fail(ErrorKind::Environment)?
}
