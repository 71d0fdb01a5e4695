//! Durations of earlier runs. They are stored next to the results, or by a coordinator service.

mod import;
mod local;

use std::path::Path;

pub use import::{ImportError, Imported, import};
pub use local::LocalHistory;
pub(crate) use local::history_of;
use multibeam_history::History;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::coordinator::v1::{LearnRequest, ReadHistoryRequest};
use multibeam_rt::endpoints::Endpoints;

use crate::services::connect;
use crate::services::served::Served;
use crate::support::blocking::block_on;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::location::Location;
use crate::support::notice::Notices;

/// Where durations are stored.
#[derive(Debug)]
pub enum Memory {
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
    pub async fn at(location: &Location, results: &Path, notices: &Notices) -> Result<Self, Error> {
        let Some(urls) = &location.endpoint else {
            return Ok(Self::Here(LocalHistory::new(results)));
        };
        let channel = connect::coordinators(urls, &location.tls, notices).await?;
        Ok(Self::There(Box::new(Served::over(channel, String::new()).coordinator)))
    }

    /// Reads the durations. Of a damaged file, the good lines are used.
    ///
    /// # Errors
    /// When the coordinator refuses.
    pub async fn recall(&mut self, notices: &Notices) -> Result<History, Error> {
        let client = match self {
            Self::Here(local) => return Ok(local.recall(notices)),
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
    pub async fn learn(&mut self, new: &History) -> Result<(), Error> {
        match self {
            Self::Here(local) => local.learn(&new.measurements()).or_fail(ErrorKind::Environment),
            Self::There(client) => {
                let request = LearnRequest { history: new.encode().into() };
                client.learn(request).await?;
                Ok(())
            }
        }
    }
}

/// Reads the stored durations with [`Memory::recall`], for commands that are not async.
///
/// # Errors
/// As for [`Memory::recall`].
pub fn recall(location: &Location, results: &Path, notices: &Notices) -> Result<History, Error> {
    if location.endpoint.is_none() {
        return Ok(LocalHistory::new(results).recall(notices));
    }
    let recalled =
        block_on(async { Memory::at(location, results, notices).await?.recall(notices).await });
    recalled.or_fail(ErrorKind::Environment)?
}
