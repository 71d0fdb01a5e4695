//! The gRPC service that lists, adds, and removes members of the aggregators' Raft group.

use std::sync::Arc;

use multibeam_ledger::node::Status as NodeStatus;
use multibeam_ledger::node::disk::NodeId;
use multibeam_ledger::node::members::{MemberChange, MemberRefusal};
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::group_server::Group;
use tonic::{Request, Response, Status};

use super::forward::{LeaderForwarder, handle_or_forward};
use crate::error::LedgerError;
use crate::handle::LedgerHandle;
use crate::store::PeerIdentities;

/// The gRPC service for group membership.
#[derive(Clone, Debug)]
pub struct GroupService {
    ledger: LedgerHandle,
    forward: Option<LeaderForwarder>,
    identities: Arc<PeerIdentities>,
}

impl GroupService {
    /// Creates the service. `identities` is used to recognize the ids of removed members.
    pub fn new(
        ledger: LedgerHandle,
        forward: Option<LeaderForwarder>,
        identities: Arc<PeerIdentities>,
    ) -> Self {
        Self { ledger, forward, identities }
    }

    /// Whether `id` belonged to a removed member: this node has met a peer with that id, but the id is not in the
    /// group. Always false on a follower.
    fn is_retired_id(&self, id: NodeId) -> bool {
        let status = self.ledger.status();
        status.leader == Some(status.id)
            && !status.members.iter().any(|member| member.id == id)
            && self.identities.directory_id_of(id).is_some()
    }

    fn ledger_and_forwarder(&self) -> (&LedgerHandle, Option<&LeaderForwarder>) {
        (&self.ledger, self.forward.as_ref())
    }
}

#[tonic::async_trait]
impl Group for GroupService {
    async fn list_members(
        &self,
        request: Request<wire::ListMembersRequest>,
    ) -> Result<Response<wire::ListMembersResponse>, Status> {
        let handle_locally = async |_| {
            // Only the leader knows the other members' state. Catch up first, in case this node has been replaced as
            // the leader.
            self.ledger.wait_until_current().await?;
            let status = self.ledger.status();
            if status.leader == Some(status.id) {
                Ok(members_response(status, false))
            } else {
                Err(self.ledger.not_leader_error())
            }
        };
        if request.get_ref().stale {
            return Ok(Response::new(members_response(self.ledger.status(), true)));
        }
        handle_or_forward(
            self.ledger_and_forwarder(),
            request,
            handle_locally,
            async |forward, leader, request| {
                forward.group_client(leader)?.list_members(request).await
            },
        )
        .await
    }

    async fn add_member(
        &self,
        request: Request<wire::AddMemberRequest>,
    ) -> Result<Response<wire::AddMemberResponse>, Status> {
        let handle_locally = async |message: wire::AddMemberRequest| {
            let wire::AddMemberRequest { node, address } = message;
            let id = NodeId(node);
            if self.is_retired_id(id) {
                return Err(LedgerError::Members(MemberRefusal::Used(id)));
            }
            let change = MemberChange::Add { id, address };
            self.ledger.change_members(change, false).await?;
            Ok(wire::AddMemberResponse {})
        };
        if request.get_ref().node == 0 {
            return Err(Status::invalid_argument("members are numbered from 1"));
        }
        handle_or_forward(
            self.ledger_and_forwarder(),
            request,
            handle_locally,
            async |forward, leader, request| {
                forward.group_client(leader)?.add_member(request).await
            },
        )
        .await
    }

    async fn remove_member(
        &self,
        request: Request<wire::RemoveMemberRequest>,
    ) -> Result<Response<wire::RemoveMemberResponse>, Status> {
        let handle_locally = async |message: wire::RemoveMemberRequest| {
            let change = MemberChange::Remove { id: NodeId(message.node) };
            self.ledger.change_members(change, message.force).await?;
            Ok(wire::RemoveMemberResponse {})
        };
        handle_or_forward(
            self.ledger_and_forwarder(),
            request,
            handle_locally,
            async |forward, leader, request| {
                forward.group_client(leader)?.remove_member(request).await
            },
        )
        .await
    }
}

fn members_response(status: NodeStatus, stale: bool) -> wire::ListMembersResponse {
    let members = status.members.into_iter().map(|member| wire::Member {
        node: member.id.0,
        address: member.address,
        leads: status.leader == Some(member.id),
        votes: member.votes,
        alive: member.alive,
        matched: member.matched,
    });
    wire::ListMembersResponse {
        members: members.collect(),
        term: status.term,
        commit: status.commit,
        stale,
        by: status.id.0,
    }
}
