//! A client for the Raft group of aggregators (the services that store results): lists, adds, and removes members.

mod backups;
mod survey;

use std::time::Duration;

use multibeam_proto::aggregator::v1::group_client::GroupClient;
use multibeam_proto::aggregator::v1::{
    AddMemberRequest, ListMembersRequest, ListMembersResponse, RemoveMemberRequest,
};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::identity::Role;
use multibeam_rt::replicas::Replicas;
use multibeam_runs::grpc::{connect, site};
use multibeam_support::error::Error;
use multibeam_support::location::Tls;
use multibeam_support::notice::Notices;
use multibeam_text::format_hint;
use tonic::{Response, Status};

pub use self::backups::SavedBackup;
use self::survey::Survey;

/// How long to wait for a leader before a change fails.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);

/// How long to wait for a leader when members are only listed.
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);

/// For how long the leader may still count a member as alive after it has died: two election timeouts, and a margin.
const LIVENESS_LAG: Duration = Duration::from_millis(1500);

/// How often to check a new member.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// After this many polls without a response from the new member, the user gets a hint.
const POLLS_BEFORE_HINT: u32 = 20;

/// A group of aggregators.
#[derive(Debug)]
pub struct AggregatorGroup {
    replicas: Replicas,
    endpoints: Endpoints,
    /// Empty for a site or a single URL, which lead to only one group.
    survey: Survey,
}

impl AggregatorGroup {
    /// The group that has members at these URLs.
    ///
    /// # Errors
    /// When a URL or the certificates cannot be used, or the URLs may lead to different ledgers.
    pub async fn at(urls: &[String], tls: &Tls) -> Result<Self, Error> {
        let mut group = Self::with_endpoints(connect::endpoints(urls, tls)?);
        if urls.len() > 1 {
            group.survey = Survey::take(&group.endpoints).await;
            if !group.survey.has_answers() {
                // The servers may be starting.
                group.call_leader(|server| list_members(server, true)).await?;
                group.survey = Survey::take(&group.endpoints).await;
            }
            group.survey.require_one_group()?;
        }
        Ok(group)
    }

    /// Like [`Self::at`], but `urls` may also name a site. That has a default certificate for `caller`.
    ///
    /// # Errors
    /// As for [`Self::at`], and when the site has no aggregators.
    pub async fn open(urls: &[String], tls: &Tls, caller: Role) -> Result<Self, Error> {
        match site::directory_from_endpoint(urls) {
            Some(site) => site::aggregators(site, tls, caller).await.map(Self::with_endpoints),
            None => Self::at(urls, tls).await,
        }
    }

    fn with_endpoints(endpoints: Endpoints) -> Self {
        let replicas = Replicas::new("aggregator", endpoints.clone());
        Self { replicas, endpoints, survey: Survey::default() }
    }

    /// The members, as the leader knows them; `None` without a leader.
    ///
    /// # Errors
    /// When the group rejects the request.
    pub async fn members(&self) -> Result<Option<ListMembersResponse>, Error> {
        let response = self.replicas.call(|server| list_members(server, false));
        let response = tokio::time::timeout(STATUS_TIMEOUT, response).await.ok();
        Ok(response.transpose()?.map(Response::into_inner))
    }

    /// The list of members, according to whichever member answers. It may be outdated.
    ///
    /// # Errors
    /// When no member answers.
    pub async fn possibly_stale_members(&self) -> Result<ListMembersResponse, Error> {
        Ok(self.replicas.try_call(|server| list_members(server, true)).await?.into_inner())
    }

    /// Adds a member. It starts as a learner, and becomes a voter once it has caught up.
    ///
    /// # Errors
    /// When the group rejects the member, or has no leader.
    pub async fn add(&self, node: u64, address: &str) -> Result<(), Error> {
        if !is_member_url(address) {
            return Err(Error::input(format!(
                "expected a URL such as https://host:7401, got \"{}\"",
                multibeam_text::ShownUrl::new(address)
            )));
        }
        let add = |server| async move {
            let request = AddMemberRequest { node, address: address.to_owned() };
            GroupClient::new(server).add_member(request).await
        };
        let is_added = |list: &ListMembersResponse| {
            list.members.iter().any(|member| member.node == node && member.address == address)
        };
        self.change(add, is_added).await
    }

    /// Removes a member permanently, and waits until the group no longer needs it. `force` allows it when fewer than a
    /// majority of the others are alive.
    ///
    /// # Errors
    /// As for [`AggregatorGroup::add`].
    pub async fn remove(&self, node: u64, force: bool) -> Result<(), Error> {
        let request = RemoveMemberRequest { node, force };
        let remove = |server| async move { GroupClient::new(server).remove_member(request).await };
        // The leader must know of a member that has died just now.
        tokio::time::sleep(LIVENESS_LAG).await;
        self.change(remove, |list| list.members.iter().all(|member| member.node != node)).await
    }

    /// Repeats a change until the leader's list shows it. An answer alone proves nothing: a change that has begun can
    /// be lost in an election, and one that is refused may have been made by an earlier attempt.
    async fn change<T, F>(
        &self,
        mut request: impl FnMut(Endpoints) -> F,
        is_done: impl Fn(&ListMembersResponse) -> bool,
    ) -> Result<(), Error>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let current = async || self.call_leader(|server| list_members(server, false)).await;
        if is_done(&current().await?) {
            // There is nothing to change, and the leader says why.
            return self.call_leader(request).await.map(drop);
        }
        let mut has_begun = false;
        loop {
            let answer = self.call_leader(&mut request).await;
            has_begun |= answer.is_ok();
            match current()
                .await
                .and_then(|list| if is_done(&list) { Ok(true) } else { answer.map(|_| false) })
            {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(error) if has_begun => {
                    return Err(error.hint("the change has begun; keep all members, and it ends when a majority of both the old and the new ones runs release 0.8 or later"));
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Waits until a new member becomes a voter, and reports its progress.
    ///
    /// # Errors
    /// When the member is removed in the meantime, or the group has no leader.
    pub async fn wait_until_voter(&self, node: u64, notices: &Notices) -> Result<(), Error> {
        let mut last_matched = None;
        let mut unanswered_polls = 0;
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
                let hint = format!(
                    "it must run with --join on an empty directory, be reachable at {}, and reach the others at the \
                     addresses in `multibeam aggregator list`; the number of a removed member cannot be used again",
                    member.address
                );
                notices.info(format_args!("  {}", format_hint(hint)));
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
        let mut response = std::pin::pin!(self.replicas.call(call));
        match tokio::time::timeout(CHANGE_TIMEOUT, &mut response).await {
            Ok(response) => Ok(response?.into_inner()),
            Err(_) => Err(timeout_error(CHANGE_TIMEOUT, self.replicas.outage())),
        }
    }
}

/// Whether a member can have this address.
pub fn is_member_url(address: &str) -> bool {
    ["https://", "http://"].iter().any(|scheme| address.starts_with(scheme))
}

async fn list_members(
    server: Endpoints,
    stale: bool,
) -> Result<Response<ListMembersResponse>, Status> {
    GroupClient::new(server).list_members(ListMembersRequest { stale }).await
}

/// The error when a group has no leader.
pub fn no_leader_error() -> Error {
    timeout_error(STATUS_TIMEOUT, None)
}

fn timeout_error(timeout: Duration, outage: Option<Status>) -> Error {
    let reasons = outage.map(|outage| format!(": {}", outage.message())).unwrap_or_default();
    Error::environment(format!("no leader answered in {} s{reasons}", timeout.as_secs())).hint(
        "a majority of the aggregators must be running and reach each other; name all of them with \
         --aggregator, or see `kubectl get pods` for a site",
    )
}
