//! Clients of the program that serves a run: a coordinator service, or `multibeam run`.

use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::aggregator::v1::RunState;
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::coordinator::v1::CancelResponse;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::coordinator::v1::{CancelRequest, ListRunsRequest};
use multibeam_rt::endpoints::Endpoints;
use tonic::Status;

use super::connect;
use crate::error::Error;
use crate::location::Tls;
use crate::notice::Notices;

/// The id of a run, with gRPC clients of the coordinator that has it.
#[derive(Clone, Debug)]
pub struct Served {
    /// The id of the run.
    pub run: String,
    /// The coordinator.
    pub coordinator: CoordinatorClient<Endpoints>,
    /// The files made from the ledger.
    pub results: ResultsClient<Endpoints>,
    /// The connections to all coordinators.
    pub endpoints: Endpoints,
}

// === impl Served ===

impl Served {
    /// Clients over connections to a program that serves both the coordinator and the results.
    pub fn over(channel: Endpoints, run: String) -> Self {
        Self {
            run,
            coordinator: CoordinatorClient::new(channel.clone())
                .max_decoding_message_size(MAX_MESSAGE_BYTES)
                .max_encoding_message_size(MAX_MESSAGE_BYTES),
            results: ResultsClient::new(channel.clone())
                .max_decoding_message_size(MAX_MESSAGE_BYTES),
            endpoints: channel,
        }
    }

    /// Connects to coordinator services. Without an id, it is the newest run; with `open`, the newest one
    /// that has not ended.
    ///
    /// # Errors
    /// When no coordinator can be reached, or there is no such run.
    pub async fn at(
        urls: &[String],
        tls: &Tls,
        run: Option<&str>,
        open: bool,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let channel = connect::coordinators(urls, tls, notices).await?;
        let mut served = Self::over(channel, run.unwrap_or_default().to_owned());
        if run.is_none() {
            served.run = served.newest(open).await?;
        }
        Ok(served)
    }

    async fn newest(&mut self, open: bool) -> Result<String, Error> {
        let runs = self.coordinator.list_runs(ListRunsRequest {}).await?.into_inner().runs;
        match runs.into_iter().rfind(|run| !open || run.state() != RunState::Ended) {
            Some(run) => Ok(run.run),
            None => {
                let such = if open { "run that has not ended" } else { "run" };
                Err(Error::input(format!("this coordinator has no {such}")))
            }
        }
    }

    /// Whether it is a coordinator service. Then another coordinator may take over.
    pub fn is_service(&self) -> bool {
        !self.endpoints.current().is_empty()
    }

    /// Cancels the run. `force` kills running specs.
    ///
    /// # Errors
    /// When the coordinator refuses, or does not answer.
    pub async fn cancel(&mut self, force: bool) -> Result<CancelResponse, Status> {
        let by = std::env::var("USER").unwrap_or_else(|_| "somebody".to_owned());
        self.cancel_as(by, force).await
    }

    /// Cancels the run in the name of `by`, whom the results then name.
    ///
    /// # Errors
    /// When the coordinator refuses, or does not answer.
    pub async fn cancel_as(&mut self, by: String, force: bool) -> Result<CancelResponse, Status> {
        let request = CancelRequest { run: self.run.clone(), force, by };
        self.coordinator.cancel(request).await.map(tonic::Response::into_inner)
    }
}
