//! Tells users which clusters have workers.

use multibeam_proto::workers::workers_server::Workers;
use multibeam_proto::workers::{CountRequest, CountResponse};
use tonic::{Request, Response, Status};

use crate::election::Hub;
use crate::messages::HubMessage;

/// The gRPC service that counts the workers of a hub.
#[derive(Debug)]
pub struct WorkerCountService(pub Hub);

#[tonic::async_trait]
impl Workers for WorkerCountService {
    async fn count(&self, _: Request<CountRequest>) -> Result<Response<CountResponse>, Status> {
        let workers = self.0.ask(|reply| HubMessage::CountWorkers { reply }).await?;
        Ok(Response::new(CountResponse { workers }))
    }
}
