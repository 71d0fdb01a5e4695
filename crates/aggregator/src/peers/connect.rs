//! Connections to other members.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Mutex, PoisonError};

use futures::future::{BoxFuture, FutureExt};
use multibeam_rt::memory;
use multibeam_rt::tls::Security;
use tonic::transport::Channel;

/// Why a member cannot be reached.
pub type ConnectError = Box<dyn Error + Send + Sync>;

/// Makes connections to other members. It is asked for each connection, so that the next one already uses
/// renewed certificates.
pub trait Connect: Send + Sync + 'static {
    /// A connection to the member at `address`. The caller stops waiting if it takes too long.
    ///
    /// # Errors
    /// If nothing is listening there, or the address is not valid.
    fn connect(&self, address: &str) -> BoxFuture<'static, Result<Channel, ConnectError>>;
}

/// Over TCP, `https://host:port` with certificates. The connection itself is made by the first call, which
/// fails if nothing is listening there.
impl Connect for Security {
    fn connect(&self, address: &str) -> BoxFuture<'static, Result<Channel, ConnectError>> {
        let channel = self.channel(address).map_err(ConnectError::from);
        std::future::ready(channel).boxed()
    }
}

/// Members in one process, with any addresses.
#[derive(Debug, Default)]
pub struct InMemoryNetwork {
    members: Mutex<BTreeMap<String, memory::Connector>>,
}

/// Nothing is listening at an address.
#[derive(Debug, thiserror::Error)]
#[error("nothing is listening at {0}")]
struct NoListener(String);

// === impl InMemoryNetwork ===

impl InMemoryNetwork {
    /// Makes `address` lead to `connector`.
    pub fn add(&self, address: impl Into<String>, connector: memory::Connector) {
        self.lock().insert(address.into(), connector);
    }

    /// Makes `address` lead nowhere. Open connections stay.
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
