//! gRPC clients for the process that serves a run: a coordinator service, or `multibeam run`.

use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::aggregator::v1::RunState;
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::coordinator::v1::{
    CancelRequest, CancelResponse, ListRunsRequest, StatusRequest,
};
use multibeam_reader::ReadError;
use multibeam_rt::endpoints::Endpoints;
use multibeam_support::error::Error;
use multibeam_support::location::Tls;
use multibeam_support::notice::Notices;
use tonic::Status;

use super::connect;
use crate::request::RunRequest;

/// The id of a run, with gRPC clients for its coordinator.
#[derive(Clone, Debug)]
pub struct RunClient {
    /// The id of the run.
    pub run: String,
    /// The client for the coordinator API.
    pub coordinator: CoordinatorClient<Endpoints>,
    /// The client for the run's result files.
    pub results: ResultsClient<Endpoints>,
    /// The connections to all coordinators.
    pub endpoints: Endpoints,
}

/// The user name that is recorded when this process cancels a run.
pub fn user_name() -> String {
    std::env::var("USER").unwrap_or_else(|_| "somebody".to_owned())
}

impl RunClient {
    /// Creates clients on `endpoints`, whose servers must offer both the coordinator and the results API.
    pub fn from_endpoints(endpoints: Endpoints, run: String) -> Self {
        Self {
            run,
            coordinator: CoordinatorClient::new(endpoints.clone())
                .max_decoding_message_size(MAX_MESSAGE_BYTES)
                .max_encoding_message_size(MAX_MESSAGE_BYTES),
            results: ResultsClient::new(endpoints.clone())
                .max_decoding_message_size(MAX_MESSAGE_BYTES),
            endpoints,
        }
    }

    /// Connects to coordinator services. `run` is an id or an id prefix, or empty for a run that is yet to be
    /// submitted. `None` selects the newest run or, with `unfinished_only`, the newest run that has not ended.
    ///
    /// # Errors
    /// When no coordinator can be reached, or there is no such run.
    pub async fn connect(
        urls: &[String],
        tls: &Tls,
        run: Option<&str>,
        unfinished_only: bool,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let channel = connect::coordinators(urls, tls, notices).await?;
        let mut client = Self::from_endpoints(channel, run.unwrap_or_default().to_owned());
        client.run = match run {
            None => client.newest_run_id(unfinished_only).await?,
            Some("") => String::new(),
            Some(_) => client.expand_id().await?,
        };
        Ok(client)
    }

    async fn newest_run_id(&mut self, unfinished_only: bool) -> Result<String, Error> {
        let runs = self.coordinator.list_runs(ListRunsRequest {}).await?.into_inner().runs;
        for row in
            runs.into_iter().rev().filter(|run| !unfinished_only || run.state() != RunState::Ended)
        {
            if self.original_run_id(&row.run).await.is_none() {
                return Ok(row.run);
            }
        }
        let description = if unfinished_only { "run that has not ended" } else { "run" };
        Err(Error::input(format!("this coordinator has no {description}")))
    }

    /// Expands the id prefix in `self.run`. A prefix that matches no run is returned unchanged, so the next request
    /// reports the error.
    async fn expand_id(&mut self) -> Result<String, Error> {
        let prefix = self.run.clone();
        // Try `Status` first, because a coordinator knows its recent runs even while the database of runs is
        // unavailable.
        if self.coordinator.status(StatusRequest { run: prefix.clone() }).await.is_ok() {
            return Ok(prefix);
        }
        let rows = self.coordinator.list_runs(ListRunsRequest {}).await?.into_inner().runs;
        let mut runs: Vec<_> = rows.into_iter().map(|row| row.run).collect();
        runs.retain(|run| run.starts_with(&prefix));
        if runs.contains(&prefix) {
            return Ok(prefix);
        }
        // A run that retries another run's failed specs has an id that starts with the original run's id. Drop such
        // runs, so that they do not make the prefix ambiguous. They are newer than the original, and so come later in
        // the list.
        while let Some(last) = runs.last()
            && self
                .original_run_id(last)
                .await
                .is_some_and(|original| original.starts_with(&prefix))
        {
            runs.pop();
        }
        if runs.len() > 1 {
            return Err(ReadError::SeveralRuns { start: prefix, runs }.into());
        }
        Ok(runs.pop().unwrap_or(prefix))
    }

    /// If `run` only retries the failed specs of another run, returns the id of that original run. This is used to skip
    /// retry runs unless the user names one explicitly.
    async fn original_run_id(&self, run: &str) -> Option<String> {
        RunRequest::fetch(&self.with_run(run.to_owned())).await.ok()??.retried_run_id
    }

    /// The same clients for another run.
    pub fn with_run(&self, run: String) -> Self {
        Self { run, ..self.clone() }
    }

    /// Whether the server is a coordinator service, in which case another coordinator may take over.
    pub fn is_service(&self) -> bool {
        !self.endpoints.current_url().is_empty()
    }

    /// Cancels the run. `force` kills running specs.
    ///
    /// # Errors
    /// When the coordinator refuses, or does not answer.
    pub async fn cancel(&mut self, force: bool) -> Result<CancelResponse, Status> {
        self.cancel_as(user_name(), force).await
    }

    /// Cancels the run on behalf of `requester`, who is named in the results.
    ///
    /// # Errors
    /// When the coordinator refuses, or does not answer.
    pub async fn cancel_as(
        &mut self,
        requester: String,
        force: bool,
    ) -> Result<CancelResponse, Status> {
        let request = CancelRequest { run: self.run.clone(), force, by: requester };
        self.coordinator.cancel(request).await.map(tonic::Response::into_inner)
    }
}
