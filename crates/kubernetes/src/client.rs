//! The client of one API server.
//!
//! A request of a [`Cluster`] passes through `connection`, `repeat` (retries), `session` (credentials), and `transport`
//! (`proxy` and `tls`). If it fails, `explain` makes a [`ClusterError`] of that.

pub(crate) mod cluster;
mod connection;
pub(crate) mod credentials;
pub(crate) mod error;
mod explain;
mod input;
pub mod kubeconfig;
pub(crate) mod login;
mod proxy;
pub(crate) mod read;
pub(crate) mod redact;
mod repeat;
mod server_clock;
pub(crate) mod session;
mod tls;
mod transport;

pub(crate) use cluster::Cluster;
pub(crate) use error::{ClusterError, Obstacle};
pub(crate) use explain::{message, said};
pub(crate) use read::each;
pub(crate) use repeat::Patience;
pub(crate) use server_clock::server_now;
