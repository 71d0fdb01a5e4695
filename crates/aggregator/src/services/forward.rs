//! Forwards gRPC calls to the Raft leader.
//!
//! A client may call any aggregator. A follower forwards the call once, and adds the leader's address to the response,
//! so that the client can go there next time.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use multibeam_proto::aggregator::v1::group_client::GroupClient;
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use multibeam_rt::backoff::root_cause_message;
use tonic::metadata::{Ascii, MetadataMap, MetadataValue};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use super::ledger_error_to_status;
use crate::error::{Leader, LedgerError};
use crate::handle::LedgerHandle;

/// The metadata key that marks a forwarded call, so that it is not forwarded again.
const FORWARDED_METADATA_KEY: &str = "multibeam-forwarded";

/// The response metadata key for the leader's address.
pub(crate) const LEADER_METADATA_KEY: &str = "multibeam-leader";

/// Opens a channel to a member by its address. It need not be connected yet.
pub type Connect = Arc<dyn Fn(&str) -> Result<Channel, Status> + Send + Sync>;

/// While a forwarded call is pending, how often to check that its recipient is still the leader.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Forwards calls to the leader, with one cached channel per address.
#[derive(Clone)]
pub struct LeaderForwarder {
    connect: Connect,
    channels: Arc<Mutex<BTreeMap<String, Channel>>>,
}

impl LeaderForwarder {
    /// Creates a forwarder that opens channels with `connect`.
    pub fn new(connect: Connect) -> Self {
        Self { connect, channels: Arc::default() }
    }

    fn channel(&self, address: &str) -> Result<Channel, Status> {
        let mut channels = self.channels.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(channel) = channels.get(address) {
            return Ok(channel.clone());
        }
        let channel = (self.connect)(address)?;
        channels.insert(address.to_owned(), channel.clone());
        Ok(channel)
    }

    pub(super) fn ledger_client(&self, leader: &Leader) -> Result<LedgerClient<Channel>, Status> {
        Ok(LedgerClient::new(self.channel(&leader.address)?)
            .max_decoding_message_size(multibeam_proto::MAX_MESSAGE_BYTES)
            .max_encoding_message_size(multibeam_proto::MAX_MESSAGE_BYTES))
    }

    pub(super) fn group_client(&self, leader: &Leader) -> Result<GroupClient<Channel>, Status> {
        Ok(GroupClient::new(self.channel(&leader.address)?))
    }
}

impl fmt::Debug for LeaderForwarder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Forward").finish_non_exhaustive()
    }
}

/// Handles a call locally if this member is the leader, and otherwise forwards it. A call is forwarded only once, so
/// that it cannot loop between two members that consider each other the leader.
///
/// If the leader changes while a forwarded call is pending, the call fails with a retryable error. Waiting would be
/// slow: a partitioned leader never answers, and its connection takes long to time out.
pub(super) async fn handle_or_forward<T: Clone, R>(
    (ledger, forward): (&LedgerHandle, Option<&LeaderForwarder>),
    request: Request<T>,
    handle_locally: impl AsyncFnOnce(T) -> Result<R, LedgerError>,
    call_leader: impl AsyncFnOnce(&LeaderForwarder, &Leader, Request<T>) -> Result<Response<R>, Status>,
) -> Result<Response<R>, Status> {
    let (metadata, _, message) = request.into_parts();
    let error = match handle_locally(message.clone()).await {
        Ok(answer) => return Ok(Response::new(answer)),
        Err(error) => error,
    };
    match (&error, forward) {
        (LedgerError::NotLeader { leader: Some(leader) }, Some(forward))
            if !metadata.contains_key(FORWARDED_METADATA_KEY) =>
        {
            let answer = call_leader(forward, leader, forwarded_request(&metadata, message));
            let mut answer = tokio::select! {
                answer = answer => answer.map_err(forwarding_error)?,
                () = leadership_lost(|| ledger.is_led_by(leader.id)) => {
                    return Err(ledger_error_to_status(&ledger.not_leader_error()));
                }
            };
            add_leader_address(answer.metadata_mut(), leader);
            Ok(answer)
        }
        _ => Err(ledger_error_to_status(&error)),
    }
}

/// Maps transport errors to `Unavailable`. Such an error is recognizable only by its source, which gRPC does not pass on
/// to the client.
fn forwarding_error(status: Status) -> Status {
    if status.source().is_none() {
        return status;
    }
    let reason = root_cause_message(&status);
    Status::unavailable(format!("the connection to the leader failed: {reason}"))
}

/// Returns when a member is no longer considered the leader.
async fn leadership_lost(is_leader: impl Fn() -> bool) {
    while is_leader() {
        tokio::time::sleep(LEADER_CHECK_INTERVAL).await;
    }
}

/// Builds the request to forward, with the original trace context and the [`FORWARDED_METADATA_KEY`] marker.
fn forwarded_request<T>(metadata: &MetadataMap, message: T) -> Request<T> {
    let mut request = Request::new(message);
    for key in ["traceparent", "tracestate"] {
        if let Some(value) = metadata.get(key) {
            request.metadata_mut().insert(key, value.clone());
        }
    }
    request.metadata_mut().insert(FORWARDED_METADATA_KEY, MetadataValue::from_static("1"));
    request
}

pub(super) fn add_leader_address(metadata: &mut MetadataMap, leader: &Leader) {
    if let Ok(address) = leader.address.parse::<MetadataValue<Ascii>>() {
        metadata.insert(LEADER_METADATA_KEY, address);
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use multibeam_ledger::node::disk::NodeId;
    use multibeam_rt::backoff::{Recover as _, Recovery};
    use tonic::Code;

    use super::*;
    use crate::actor::Aggregator;
    use crate::store::MemoryDisk;

    #[tokio::test]
    async fn a_replaced_leader_is_not_waited_for() {
        let ledger = Aggregator::start_standalone(MemoryDisk::default()).unwrap();
        let forward =
            LeaderForwarder::new(Arc::new(|_: &str| Err(Status::internal("nobody is there"))));
        let old_leader = Leader { id: NodeId(7), address: "https://seven".to_owned() };
        let handle_locally =
            async move |()| Err::<(), _>(LedgerError::NotLeader { leader: Some(old_leader) });
        let silent = async |_: &LeaderForwarder, _: &Leader, _| pending().await;
        let call =
            handle_or_forward((&ledger, Some(&forward)), Request::new(()), handle_locally, silent);
        assert_eq!(call.await.unwrap_err().code(), Code::Unavailable);
    }

    #[test]
    fn if_the_leader_dies_meanwhile_a_retry_may_help() {
        let broken = Status::from_error(Box::new(std::io::Error::other("reset by peer")));
        assert_eq!(broken.code(), Code::Unknown);
        let mapped = forwarding_error(broken);
        assert_eq!((mapped.code(), mapped.recovery()), (Code::Unavailable, Recovery::Retry));
        // The leader's own errors are not changed.
        for leader_error in [Status::unknown("a bug"), Status::invalid_argument("no")] {
            assert_eq!(forwarding_error(leader_error.clone()).code(), leader_error.code());
        }
    }
}
