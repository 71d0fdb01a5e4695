//! Opens gRPC connections to other aggregators, over TCP or in memory.

use std::error::Error;

use futures::future::{BoxFuture, FutureExt};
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
