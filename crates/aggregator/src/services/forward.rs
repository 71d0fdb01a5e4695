//! Passes calls on to the leader.
//!
//! A client may call any member. If that is not the leader, it passes the call on, once, and says in its
//! response where the leader is, so that the client can go there next time.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use multibeam_proto::aggregator::v1::group_client::GroupClient;
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use multibeam_rt::backoff::{Recover as _, Recovery};
use tonic::metadata::{Ascii, MetadataMap, MetadataValue};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use super::ledger_error_to_status;
use crate::error::{Leader, LedgerError};
use crate::handle::Handle;

/// Set by a member on a call that it passes on, so that nobody passes it on again.
const FORWARDED: &str = "multibeam-forwarded";

/// In responses: the address of the leader.
pub const LEADER: &str = "multibeam-leader";

/// Opens a channel to a member by its address. It need not be connected yet.
pub type Connect = Arc<dyn Fn(&str) -> Result<Channel, Status> + Send + Sync>;

/// How often to check whether the member that has to answer a call is still the leader.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Passes calls on.
#[derive(Clone)]
pub struct Forward {
    connect: Connect,
    channels: Arc<Mutex<BTreeMap<String, Channel>>>,
}

// === impl Forward ===

impl Forward {
    /// Passes calls on over these channels.
    #[must_use]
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

impl fmt::Debug for Forward {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Forward").finish_non_exhaustive()
    }
}

/// Answers a call here if this member is the leader, and otherwise lets the leader answer it. A call from
/// another member is not passed on again: two members that think that the other one leads would send it back
/// and forth. There is no waiting for a leader that was replaced: if it was cut off, it never answers, and
/// the connection to it breaks only later. It is safe to ask again.
pub(super) async fn handle_or_forward<T: Clone, R>(
    (ledger, forward): (&Handle, Option<&Forward>),
    request: Request<T>,
    handle_locally: impl AsyncFnOnce(T) -> Result<R, LedgerError>,
    call_leader: impl AsyncFnOnce(&Forward, &Leader, Request<T>) -> Result<Response<R>, Status>,
) -> Result<Response<R>, Status> {
    let (metadata, _, message) = request.into_parts();
    let error = match handle_locally(message.clone()).await {
        Ok(answer) => return Ok(Response::new(answer)),
        Err(error) => error,
    };
    match (&error, forward) {
        (LedgerError::NotLeader { leader: Some(leader) }, Some(forward))
            if !metadata.contains_key(FORWARDED) =>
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

/// Turns a failure on the way to the leader into one that the caller can use. Errors of the transport have a
/// cause, which shows a client that a retry may help. Causes are not sent to the client, so the code has to
/// say it.
fn forwarding_error(status: Status) -> Status {
    match (status.source(), status.recovery()) {
        (Some(_), Recovery::Retry) => Status::unavailable(format!(
            "the connection to the leader failed: {}",
            status.message()
        )),
        _ => status,
    }
}

/// Returns when a member is no longer considered the leader.
async fn leadership_lost(is_leader: impl Fn() -> bool) {
    while is_leader() {
        tokio::time::sleep(LEADER_CHECK_INTERVAL).await;
    }
}

/// The call as it is passed on: with its trace context, and marked.
fn forwarded_request<T>(metadata: &MetadataMap, message: T) -> Request<T> {
    let mut request = Request::new(message);
    for key in ["traceparent", "tracestate"] {
        if let Some(value) = metadata.get(key) {
            request.metadata_mut().insert(key, value.clone());
        }
    }
    request.metadata_mut().insert(FORWARDED, MetadataValue::from_static("1"));
    request
}

/// Adds the address of the leader to a response.
pub(super) fn add_leader_address(metadata: &mut MetadataMap, leader: &Leader) {
    if let Ok(address) = leader.address.parse::<MetadataValue<Ascii>>() {
        metadata.insert(LEADER, address);
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use multibeam_ledger::node::disk::NodeId;
    use tonic::Code;

    use super::*;
    use crate::actor::Aggregator;
    use crate::store::MemoryDisk;

    #[tokio::test]
    async fn a_replaced_leader_is_not_waited_for() {
        let ledger = Aggregator::alone(MemoryDisk::default()).unwrap();
        let forward = Forward::new(Arc::new(|_: &str| Err(Status::internal("nobody is there"))));
        let before = Leader { id: NodeId(7), address: "https://seven".to_owned() };
        let here = async move |()| Err::<(), _>(LedgerError::NotLeader { leader: Some(before) });
        let silent = async |_: &Forward, _: &Leader, _| pending().await;
        let asked = handle_or_forward((&ledger, Some(&forward)), Request::new(()), here, silent);
        assert_eq!(asked.await.unwrap_err().code(), Code::Unavailable);
    }

    #[test]
    fn if_the_leader_dies_meanwhile_a_retry_may_help() {
        let broken = Status::from_error(Box::new(std::io::Error::other("reset by peer")));
        assert_eq!(broken.code(), Code::Unknown);
        let told = forwarding_error(broken);
        assert_eq!((told.code(), told.recovery()), (Code::Unavailable, Recovery::Retry));
        // What the leader itself says is not changed.
        for said in [Status::unknown("a bug"), Status::invalid_argument("no")] {
            assert_eq!(forwarding_error(said.clone()).code(), said.code());
        }
    }
}
