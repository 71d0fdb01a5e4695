//! The aggregator's gRPC services. They convert messages and check sizes. The layer in front of them authorizes calls,
//! based on the caller's certificate.

mod backups;
mod clusters;
mod forward;
mod group;
mod ledger;
mod position;
mod reports;
mod results;
mod verdicts;

use std::sync::Arc;

use multibeam_ledger::node::members::MemberRefusal;
use multibeam_proto::aggregator::v1::Chunk;
use multibeam_proto::aggregator::v1::group_server::GroupServer;
use multibeam_proto::aggregator::v1::ledger_server::LedgerServer;
use multibeam_proto::aggregator::v1::results_server::ResultsServer;
use multibeam_text::with_hint;
use tonic::Status;
use tonic::service::Routes;

use crate::error::LedgerError;
use crate::handle::LedgerHandle;
use crate::peers::Peers;
use crate::render::FileError;
use crate::store::PeerIdentities;

pub use backups::BackupService;
pub use forward::{Connect, LeaderForwarder};
pub use group::GroupService;
pub use ledger::LedgerService;
pub use position::PositionLayer;
pub use reports::reports_server;
pub use results::ResultsService;

/// How many chunks of a stream may wait for a slow reader.
const MAX_BUFFERED_CHUNKS: usize = 4;

/// The ledger service, ready to be added to a server. `forward` passes calls to the leader, if the group has other
/// members.
pub fn ledger_server(
    ledger: LedgerHandle,
    forward: Option<LeaderForwarder>,
) -> LedgerServer<LedgerService> {
    server(LedgerService::new(ledger, forward))
}

/// Adds the services that the workers and the coordinator of a single run need from its own ledger.
pub fn add_embedded_services(routes: Routes, ledger: &LedgerHandle) -> Routes {
    routes
        .add_service(embedded_ledger_server(ledger.clone()))
        .add_service(reports_server(ledger.clone()))
}

/// All services of a member of a group. tonic's code for a service is compiled in the crate that adds it to routes.
pub fn member_routes(
    ledger: &LedgerHandle,
    forward: LeaderForwarder,
    identities: Arc<PeerIdentities>,
    backups: &BackupService,
    peers: &Peers,
) -> Routes {
    Routes::new(ledger_server(ledger.clone(), Some(forward.clone())))
        .add_service(group_server(ledger.clone(), Some(forward), identities))
        .add_service(results_server(ledger.clone()))
        .add_service(reports_server(ledger.clone()))
        .add_service(backups.server())
        .add_service(peers.server())
}

/// The service for the ledger of a single run, which is stored in its results directory.
pub(crate) fn embedded_ledger_server(ledger: LedgerHandle) -> LedgerServer<LedgerService> {
    server(LedgerService::embedded(ledger))
}

fn server(service: LedgerService) -> LedgerServer<LedgerService> {
    LedgerServer::new(service)
        .max_decoding_message_size(multibeam_proto::MAX_MESSAGE_BYTES)
        .max_encoding_message_size(multibeam_proto::MAX_MESSAGE_BYTES)
}

/// The group membership service, ready to be added to a server.
pub fn group_server(
    ledger: LedgerHandle,
    forward: Option<LeaderForwarder>,
    identities: Arc<PeerIdentities>,
) -> GroupServer<GroupService> {
    GroupServer::new(GroupService::new(ledger, forward, identities))
}

/// The service for result files, ready to be added to a server.
pub fn results_server(ledger: LedgerHandle) -> ResultsServer<ResultsService> {
    ResultsServer::new(ResultsService::new(ledger))
        .max_encoding_message_size(multibeam_proto::MAX_MESSAGE_BYTES)
}

fn chunk(data: bytes::Bytes) -> Chunk {
    Chunk { data }
}

/// Converts a ledger error into a gRPC status.
///
/// Overload and low disk space (`Short`) become `ResourceExhausted`. Membership changes that can be retried soon become
/// `Aborted`. A member that has stopped, hangs (`Standstill`), was removed, or has lost its data (`Disowned`) is
/// `Unavailable`. The details of internal errors are logged, but not sent to the client.
fn ledger_error_to_status(error: &LedgerError) -> Status {
    match error {
        LedgerError::Command(_) => Status::invalid_argument(with_hint(
            "a command cannot be read",
            "use the same version of multibeam everywhere",
        )),
        LedgerError::TooLarge { .. } => Status::invalid_argument(error.to_string()),
        LedgerError::Forbidden { .. } => Status::permission_denied(error.to_string()),
        LedgerError::Format { .. } => Status::failed_precondition(error.to_string()),
        LedgerError::NotLeader { leader } => {
            let mut status = Status::unavailable(error.to_string());
            if let Some(leader) = leader {
                forward::add_leader_address(status.metadata_mut(), leader);
            }
            status
        }
        LedgerError::Busy | LedgerError::Short => Status::resource_exhausted(error.to_string()),
        LedgerError::Members(MemberRefusal::UnderWay | MemberRefusal::Leads(_)) => {
            Status::aborted(error.to_string())
        }
        LedgerError::Members(_) => Status::failed_precondition(error.to_string()),
        LedgerError::Stopped
        | LedgerError::Standstill { .. }
        | LedgerError::Removed
        | LedgerError::Disowned { .. } => Status::unavailable(error.to_string()),
        LedgerError::Store(_)
        | LedgerError::Node(_)
        | LedgerError::Entry { .. }
        | LedgerError::NoPayload { .. }
        | LedgerError::OtherMember { .. }
        | LedgerError::Thread(_) => {
            tracing::error!(?error, "the ledger cannot be read");
            Status::internal("the ledger cannot be read")
        }
    }
}

/// Converts a failure to generate a result file into a gRPC status.
fn file_error_to_status(error: &FileError) -> Status {
    match error {
        FileError::NoRun { .. }
        | FileError::NoTarget { .. }
        | FileError::NoRequiredTests { .. } => Status::not_found(error.to_string()),
        FileError::NoFile { .. } => Status::invalid_argument(error.to_string()),
        FileError::NotDiscovered { .. } => Status::failed_precondition(error.to_string()),
        FileError::Payload(crate::render::PayloadError::Ledger(error)) => {
            ledger_error_to_status(error)
        }
        FileError::Spec(_)
        | FileError::Admission(_)
        | FileError::DryRun(_)
        | FileError::Summary(_)
        | FileError::Payload(_)
        | FileError::Render(_) => {
            tracing::error!(?error, "cannot generate a result file");
            Status::internal("cannot generate the result file")
        }
    }
}
