//! Receives workers' notices: warnings, notes on waiting specs, and findings about their clusters.

use multibeam_model::remark::{MAX_REMARK_BYTES, WorkerNotice};
use multibeam_model::{RunId, TargetId};
use multibeam_proto::coordinator::v1::TellRequest;
use multibeam_rt::access::Peer;
use tonic::{Request, Status};

use super::CoordinatorService;
use crate::messages::HubMessage;

impl CoordinatorService {
    pub(super) async fn receive_notice(&self, request: Request<TellRequest>) -> Result<(), Status> {
        let peer = request.extensions().get::<Peer>().cloned();
        let TellRequest { run, target, remark_json } = request.into_inner();
        let run = RunId(run);
        let target = TargetId(target);
        self.authorize_upload(peer.clone(), &run, target, "remarks").await?;
        let json = Some(remark_json).filter(|json| json.len() <= MAX_REMARK_BYTES);
        let notice = json.and_then(|json| serde_json::from_slice(&json).ok()).ok_or_else(|| {
            Status::invalid_argument(format!(
                "expected a remark of at most {MAX_REMARK_BYTES} bytes"
            ))
        })?;
        if let WorkerNotice::Finding { cluster, .. } = &notice
            && !peer.is_some_and(|peer| peer.may_serve_cluster(cluster))
        {
            return Err(Status::permission_denied("this certificate is for another cluster"));
        }
        self.hub.require_active()?.send(HubMessage::Notice { run, target, notice }).await
    }
}
