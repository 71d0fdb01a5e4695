//! Forwards requests for report files to the aggregator, which creates them. Users only need the address of
//! the coordinator.

use std::pin::Pin;

use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::aggregator::v1::results_server::Results;
use multibeam_proto::aggregator::v1::{Chunk, FetchRequest, FollowRequest, FollowResponse};
use multibeam_rt::backoff::{Recover as _, Recovery};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::tasks::Spawner;
use tokio::sync::mpsc;
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use crate::service::shutdown_error;

/// Forwards requests for files to the aggregator.
#[derive(Clone, Debug)]
pub struct ResultsProxy {
    client: ResultsClient<Endpoints>,
    spawner: Spawner,
}

impl ResultsProxy {
    /// Creates a proxy to `aggregator`. Log streams end when the spawner's task group starts to shut down.
    #[must_use]
    pub fn new(aggregator: Endpoints, spawner: Spawner) -> Self {
        let limit = multibeam_proto::MAX_MESSAGE_BYTES;
        let client = ResultsClient::new(aggregator).max_decoding_message_size(limit);
        Self { client, spawner }
    }
}

/// The maximum number of aggregators to try in turn: the size of the largest aggregator group.
const MAX_ATTEMPTS: usize = 5;

/// Repeats a call until an aggregator answers. If one is unavailable, the next call goes to another.
async fn with_failover<T, F>(mut call: impl FnMut() -> F) -> Result<Response<T>, Status>
where
    F: Future<Output = Result<Response<T>, Status>>,
{
    for _ in 1..MAX_ATTEMPTS {
        match call().await {
            Err(status) if status.recovery() == Recovery::Retry => {}
            answer => return answer,
        }
    }
    call().await
}

/// How many messages of a followed log may wait for a slow reader.
const FOLLOW_BUFFER_SIZE: usize = 4;

type BoxStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl Results for ResultsProxy {
    type FetchStream = BoxStream<Chunk>;
    type FollowStream = BoxStream<FollowResponse>;

    async fn fetch(
        &self,
        request: Request<FetchRequest>,
    ) -> Result<Response<Self::FetchStream>, Status> {
        let request = request.into_inner();
        let response = with_failover(|| async { self.client.clone().fetch(request.clone()).await });
        let stream = response.await?.into_inner();
        Ok(Response::new(Box::pin(stream)))
    }

    async fn follow(
        &self,
        request: Request<FollowRequest>,
    ) -> Result<Response<Self::FollowStream>, Status> {
        if self.spawner.drain_signal().is_requested() {
            return Err(shutdown_error());
        }
        let request = request.into_inner();
        let response =
            with_failover(|| async { self.client.clone().follow(request.clone()).await });
        let mut lines = response.await?.into_inner();
        let (sender, stream) = mpsc::channel(FOLLOW_BUFFER_SIZE);
        let drained = self.spawner.drain_signal().requested();
        // A followed log may grow for hours, so shutdown ends the stream instead of waiting for it. The reader then has
        // to get the rest from another coordinator.
        self.spawner.spawn("follower", async move {
            tokio::pin!(drained);
            loop {
                let next = tokio::select! {
                    next = lines.message() => next.transpose(),
                    () = sender.closed() => return,
                    () = &mut drained => Some(Err(shutdown_error())),
                };
                let Some(next) = next else { return };
                let is_last = next.is_err();
                let sent = tokio::select! {
                    sent = sender.send(next) => sent.is_ok(),
                    // If the reader's buffer is full at shutdown, close the stream without sending the shutdown error.
                    () = &mut drained, if !is_last => false,
                };
                if is_last || !sent {
                    return;
                }
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
    }
}
