//! Durations of earlier runs. They are stored next to the results, or by a coordinator service.

mod import;
mod local;

use std::path::Path;

use multibeam_history::History;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::coordinator::v1::{LearnRequest, ReadHistoryRequest};
use multibeam_rt::endpoints::Endpoints;

use crate::args::RunLocation;
use crate::error::{CliError, Exit, OrFail as _};
use crate::runtime::block_on;
use crate::services::connect;

pub(crate) use import::{ImportError, Imported, import};
pub(crate) use local::LocalHistory;

/// Where durations are stored.
pub(crate) enum Memory {
    /// In a file next to the results.
    Here(LocalHistory),
    /// By a coordinator service.
    There(Box<CoordinatorClient<Endpoints>>),
}

// === impl Memory ===

impl Memory {
    /// The durations that belong to a location. `results` is its results directory.
    ///
    /// # Errors
    /// When the coordinator cannot be reached.
    pub(crate) async fn at(location: &RunLocation, results: &Path) -> Result<Self, CliError> {
        let Some(urls) = &location.endpoint else {
            return Ok(Self::Here(LocalHistory::of(results)));
        };
        let limit = multibeam_proto::MAX_MESSAGE_BYTES;
        let client = CoordinatorClient::new(connect::coordinators(urls, &location.tls).await?)
            .max_decoding_message_size(limit)
            .max_encoding_message_size(limit);
        Ok(Self::There(Box::new(client)))
    }

    /// Reads the durations. Of a damaged file, the good lines are used.
    ///
    /// # Errors
    /// When the coordinator refuses.
    pub(crate) async fn recall(&mut self) -> Result<History, CliError> {
        let client = match self {
            Self::Here(local) => return Ok(local.recall()),
            Self::There(client) => client,
        };
        let mut bytes = Vec::new();
        let mut chunks = client.read_history(ReadHistoryRequest {}).await?.into_inner();
        while let Some(chunk) = chunks.message().await? {
            bytes.extend_from_slice(&chunk.data);
        }
        History::decode(&bytes).or_fail(Exit::INPUT)
    }

    /// Adds durations.
    ///
    /// # Errors
    /// When they cannot be stored.
    pub(crate) async fn learn(&mut self, new: &History) -> Result<(), CliError> {
        match self {
            Self::Here(local) => local.learn(&new.lessons()).or_fail(Exit::ENVIRONMENT),
            Self::There(client) => {
                let request = LearnRequest { history: new.encode().into() };
                client.learn(request).await?;
                Ok(())
            }
        }
    }
}

/// The same as [`Memory::recall`], for commands that are not async.
///
/// # Errors
/// As for [`Memory::recall`].
pub(crate) fn recall(location: &RunLocation, results: &Path) -> Result<History, CliError> {
    if location.endpoint.is_none() {
        return Ok(LocalHistory::of(results).recall());
    }
    let recalled = block_on(async { Memory::at(location, results).await?.recall().await });
    recalled.or_fail(Exit::ENVIRONMENT)?
}
