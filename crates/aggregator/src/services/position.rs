//! Adds this member's position to each answer, and refuses requests that rely on an entry which the ledger lacks.

use std::convert::Infallible;
use std::sync::Arc;

use multibeam_rt::position::{LedgerId, MISMATCH_HEADER, Position};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderValue, Request, Response};
use tonic::service::Routes;
use tower::util::BoxCloneSyncService;
use tower::{Layer, ServiceExt as _};

use super::ledger_error_to_status;
use crate::handle::LedgerHandle;
use crate::store::PeerIdentities;

/// The innermost layer of a member's server.
#[derive(Clone, Debug)]
pub struct PositionLayer {
    ledger: LedgerHandle,
    identities: Arc<PeerIdentities>,
}

impl PositionLayer {
    /// The layer for the member with this ledger and directory.
    pub fn new(ledger: LedgerHandle, identities: Arc<PeerIdentities>) -> Self {
        Self { ledger, identities }
    }

    fn position(&self) -> Position {
        let (index, term) = self.ledger.last_applied();
        // A backup has the id, but a restore gives its ledger another origin.
        let id = self.ledger.read(|ledger| ledger.id());
        let ledger = id.map(|id| LedgerId(id ^ self.identities.origin().unwrap_or(0)));
        Position { ledger, term, index }
    }

    fn has(&self, wanted: Position) -> bool {
        (wanted.ledger.is_none() || wanted.ledger == self.position().ledger)
            && self.ledger.has_applied(wanted.index, wanted.term)
    }

    /// The answer to a request that relies on `wanted`, unless the ledger has that entry.
    async fn refusal(&self, wanted: Position) -> Option<Response<Body>> {
        if self.has(wanted) {
            return None;
        }
        // This member may only lag behind.
        let mut response = match self.ledger.wait_until_current().await {
            Err(error) => ledger_error_to_status(&error).into_http(),
            Ok(()) if self.has(wanted) => return None,
            Ok(()) => {
                let message = format!("it is at {}, and lacks {wanted}", self.position());
                let mut response = Status::unavailable(message).into_http();
                response.headers_mut().insert(MISMATCH_HEADER, HeaderValue::from_static("1"));
                response
            }
        };
        // A refusal confirms no entry.
        Position::start_of(self.position().ledger).write(response.headers_mut());
        Some(response)
    }

    async fn serve(
        self,
        routes: Routes,
        request: Request<Body>,
    ) -> Result<Response<Body>, Infallible> {
        if let Some(wanted) = Position::read(request.headers())
            && let Some(refusal) = self.refusal(wanted).await
        {
            return Ok(refusal);
        }
        let mut response = routes.oneshot(request).await?;
        // The answer to a forwarded call keeps the leader's position, which may be ahead.
        self.position().write(response.headers_mut());
        Ok(response)
    }
}

impl Layer<Routes> for PositionLayer {
    type Service = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

    fn layer(&self, routes: Routes) -> Self::Service {
        let this = self.clone();
        BoxCloneSyncService::new(tower::service_fn(move |request| {
            this.clone().serve(routes.clone(), request)
        }))
    }
}
