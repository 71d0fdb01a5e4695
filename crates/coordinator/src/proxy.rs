//! Forwards requests for report files to the aggregator, which creates them. Users only need the address of
//! the coordinator.

use std::pin::Pin;

use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::aggregator::v1::results_server::Results;
use multibeam_proto::aggregator::v1::{Chunk, FetchRequest, FollowRequest, FollowResponse};
use multibeam_rt::backoff::root_cause_message;
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::replicas::{Replicas, is_server_fault};
use multibeam_rt::tasks::Spawner;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt as _};
use tonic::{Request, Response, Status, Streaming};

use crate::service::shutdown_error;

/// Forwards requests for files to the aggregator.
#[derive(Clone, Debug)]
pub struct ResultsProxy {
    aggregators: Replicas,
    spawner: Spawner,
}

impl ResultsProxy {
    /// Creates a proxy to `aggregator`. Log streams end when the spawner's task group starts to shut down.
    pub fn new(aggregator: Endpoints, spawner: Spawner) -> Self {
        Self { aggregators: Replicas::new("aggregator", aggregator), spawner }
    }

    /// Opens a stream at any aggregator. If that one fails later, the stream ends with `UNAVAILABLE`, and the reader's
    /// next request goes to another.
    async fn open<T: Send + 'static, F>(
        &self,
        request: impl Fn(ResultsClient<Endpoints>) -> F,
    ) -> Result<BoxStream<T>, Status>
    where
        F: Future<Output = Result<Response<Streaming<T>>, Status>>,
    {
        let opened = self.aggregators.try_call(|server| {
            let response = request(results_client(&server));
            async move { Ok((response.await?.into_inner(), server)) }
        });
        let (messages, server) = opened.await?;
        let on_error = move |status: Status| {
            if !is_server_fault(&status) {
                return status;
            }
            server.avoid_current();
            let url = server.current_url();
            let reason = root_cause_message(&status);
            Status::unavailable(format!("the aggregator at {url} has failed: {reason}"))
        };
        Ok(Box::pin(messages.map(move |message| message.map_err(&on_error))))
    }
}

/// A client for one download. It has its own connection, because data that nobody reads blocks the whole connection.
pub(crate) fn results_client(server: &Endpoints) -> ResultsClient<Endpoints> {
    ResultsClient::new(server.with_own_connections())
        .max_decoding_message_size(multibeam_proto::MAX_MESSAGE_BYTES)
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
        let request = request.get_ref();
        let chunks = self.open(|mut client| async move { client.fetch(request.clone()).await });
        Ok(Response::new(chunks.await?))
    }

    async fn follow(
        &self,
        request: Request<FollowRequest>,
    ) -> Result<Response<Self::FollowStream>, Status> {
        if self.spawner.drain_signal().is_requested() {
            return Err(shutdown_error());
        }
        let request = request.get_ref();
        let lines = self.open(|mut client| async move { client.follow(request.clone()).await });
        let mut lines = lines.await?;
        let (sender, stream) = mpsc::channel(FOLLOW_BUFFER_SIZE + 1);
        // A stream that ends without an error is complete, so the error must fit even if the reader is behind.
        let error_slot = sender.clone().reserve_owned().await.map_err(|_| shutdown_error())?;
        let drained = self.spawner.drain_signal().requested();
        // A followed log may grow for hours, so shutdown ends the stream instead of waiting for it. The reader then gets
        // the rest from another coordinator.
        self.spawner.spawn("follower", async move {
            let forward = async {
                while let Some(next) = lines.next().await {
                    let _ = sender.send(next).await;
                }
            };
            tokio::select! {
                () = forward => {}
                () = sender.closed() => {}
                () = drained => drop(error_slot.send(Err(shutdown_error()))),
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
    }
}
