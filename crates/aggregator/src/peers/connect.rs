//! Opens gRPC connections to other aggregators, over TCP or in memory.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Mutex, PoisonError};

use futures::future::{BoxFuture, FutureExt};
use multibeam_rt::memory;
use multibeam_rt::tls::Security;
use tonic::transport::Channel;

use super::config::CONNECT_TIMEOUT;

/// Why a member cannot be reached.
pub type ConnectError = Box<dyn Error + Send + Sync>;

/// Opens connections to other members. It is called for each connection, so that renewed certificates take effect.
pub trait Connect: Send + Sync + 'static {
    /// A connection to the member at `address`. The caller stops waiting if it takes too long.
    ///
    /// # Errors
    /// If nothing is listening there, or the address is not valid.
    fn connect(&self, address: &str) -> BoxFuture<'static, Result<Channel, ConnectError>>;
}

/// Connects over TCP to `https://host:port`, with certificates. The channel connects lazily, so its first call fails if
/// nothing is listening, or the member does not answer in time.
impl Connect for Security {
    fn connect(&self, address: &str) -> BoxFuture<'static, Result<Channel, ConnectError>> {
        let channel =
            self.channel_with_timeout(address, CONNECT_TIMEOUT).map_err(ConnectError::from);
        std::future::ready(channel).boxed()
    }
}

/// An in-process network that maps arbitrary addresses to members.
#[derive(Debug, Default)]
pub struct InMemoryNetwork {
    members: Mutex<BTreeMap<String, memory::Connector>>,
}

/// Nothing is listening at an address.
#[derive(Debug, thiserror::Error)]
#[error("nothing is listening at {0}")]
struct NoListener(String);

impl InMemoryNetwork {
    /// Routes `address` to `connector`.
    pub fn add(&self, address: impl Into<String>, connector: memory::Connector) {
        self.lock().insert(address.into(), connector);
    }

    /// Removes the route for `address`. Open connections stay.
    pub fn remove(&self, address: &str) {
        self.lock().remove(address);
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, BTreeMap<String, memory::Connector>> {
        self.members.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Connect for InMemoryNetwork {
    fn connect(&self, address: &str) -> BoxFuture<'static, Result<Channel, ConnectError>> {
        let connector = self.lock().get(address).cloned();
        let address = address.to_owned();
        async move { Ok(connector.ok_or(NoListener(address))?.channel()) }.boxed()
    }
}
