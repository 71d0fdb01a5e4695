//! A client for the Raft group of aggregators (the services that store results): lists, adds, and removes members.

use std::time::Duration;

use multibeam_proto::aggregator::v1::group_client::GroupClient;
use multibeam_proto::aggregator::v1::{
    AddMemberRequest, ListMembersRequest, ListMembersResponse, RemoveMemberRequest,
};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::replicas::Replicas;
use multibeam_runner::services::connect;
use multibeam_runner::{Error, Notices, Tls};
use tonic::{Response, Status};

pub use crate::compat::group_names::*;

/// How long to wait for a leader before a change fails.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);

/// How long to wait for a leader when members are only listed.
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);

/// How often to check a new member.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// After this many polls without a response from the new member, the user gets a hint.
const POLLS_BEFORE_HINT: u32 = 20;

/// A group of aggregators.
#[derive(Debug)]
pub struct AggregatorGroup(Replicas);

// === impl AggregatorGroup ===

impl AggregatorGroup {
    /// The group that has members at these URLs.
    ///
    /// # Errors
    /// When a URL or the certificates cannot be used.
    pub fn at(urls: &[String], tls: &Tls) -> Result<Self, Error> {
        Ok(Self(Replicas::new("aggregator", connect::endpoints(urls, tls)?)))
    }

    /// The members, as the leader knows them; `None` without a leader.
    ///
    /// # Errors
    /// When the group rejects the request.
    pub async fn members(&self) -> Result<Option<ListMembersResponse>, Error> {
        let response = self.0.call(|server| list_members(server, false));
        let response = tokio::time::timeout(STATUS_TIMEOUT, response).await.ok();
        Ok(response.transpose()?.map(Response::into_inner))
    }

    /// The list of members, according to whichever member answers. It may be outdated.
    ///
    /// # Errors
    /// When no member answers.
    #[doc(hidden)]
    pub async fn possibly_stale_members(&self) -> Result<ListMembersResponse, Error> {
        Ok(self.0.try_call(|server| list_members(server, true)).await?.into_inner())
    }

    /// Adds a member. It starts as a learner, and becomes a voter once it has caught up.
    ///
    /// # Errors
    /// When the group rejects the member, or has no leader.
    pub async fn add(&self, node: u64, address: &str) -> Result<(), Error> {
        let add = |server| async move {
            let request = AddMemberRequest { node, address: address.to_owned() };
            GroupClient::new(server).add_member(request).await
        };
        self.call_leader(add).await.map(drop)
    }

    /// Removes a member permanently. `force` allows it when fewer than a majority of the others are alive.
    ///
    /// # Errors
    /// As for [`AggregatorGroup::add`].
    pub async fn remove(&self, node: u64, force: bool) -> Result<(), Error> {
        let request = RemoveMemberRequest { node, force };
        let remove = |server| async move { GroupClient::new(server).remove_member(request).await };
        self.call_leader(remove).await.map(drop)
    }

    /// Waits until a new member becomes a voter, and reports its progress.
    ///
    /// # Errors
    /// When the member is removed in the meantime, or the group has no leader.
    #[doc(hidden)]
    pub async fn wait_until_voter(&self, node: u64, notices: &Notices) -> Result<(), Error> {
        let (mut last_matched, mut unanswered_polls) = (None, 0);
        loop {
            let list = self.call_leader(|server| list_members(server, false)).await?;
            let Some(member) = list.members.iter().find(|member| member.node == node) else {
                let message = format!("member {node} was removed meanwhile");
                return Err(Error::environment(message));
            };
            if member.votes {
                return Ok(());
            }
            let matched = member.matched();
            if last_matched != Some(matched) {
                notices
                    .info(format_args!("member {node} has {matched} of {} entries", list.commit));
            }
            // Check liveness instead of progress: a member that is receiving a large snapshot gains no entries for a
            // long time.
            unanswered_polls = if member.alive() { 0 } else { unanswered_polls + 1 };
            if unanswered_polls == POLLS_BEFORE_HINT {
                let waited = (POLL_INTERVAL * POLLS_BEFORE_HINT).as_secs();
                notices.info(format_args!(
                    "no answer from member {node} for {waited} s; still waiting"
                ));
                notices.info(format_args!(
                    "  (hint: it must be running with --join, be reachable at {}, and have a new number: \
                     the number of a removed member cannot be used again)",
                    member.address
                ));
            }
            last_matched = Some(matched);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Repeats a call until the leader responds. An election takes a second or two.
    async fn call_leader<T, F>(&self, call: impl FnMut(Endpoints) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        // The outage ends with its call, so the call must outlive the timeout.
        let mut response = std::pin::pin!(self.0.call(call));
        match tokio::time::timeout(CHANGE_TIMEOUT, &mut response).await {
            Ok(response) => Ok(response?.into_inner()),
            Err(_) => Err(timeout_error(CHANGE_TIMEOUT, self.0.outage())),
        }
    }
}

async fn list_members(
    server: Endpoints,
    stale: bool,
) -> Result<Response<ListMembersResponse>, Status> {
    GroupClient::new(server).list_members(ListMembersRequest { stale }).await
}

/// The error when a group has no leader.
#[must_use]
pub fn no_leader_error() -> Error {
    timeout_error(STATUS_TIMEOUT, None)
}

fn timeout_error(timeout: Duration, outage: Option<Status>) -> Error {
    let reasons = outage.map(|outage| format!(": {}", outage.message())).unwrap_or_default();
    Error::environment(format!("no leader answered in {} s{reasons}", timeout.as_secs())).hint(
        "a majority of the aggregators must be running and reach each other; name all of them with \
         --aggregator",
    )
}
