//! The client of one API server.
//!
//! A [`Cluster`]'s requests pass through `connection`, `retry`, `session` (credentials), and `transport` (with `tls`).
//! `explain` converts failures into a [`ClusterError`].

mod bounded_file;
pub(crate) mod cluster;
mod connection;
pub(crate) mod credentials;
pub(crate) mod discovery;
pub(crate) mod error;
mod explain;
pub(crate) mod json;
pub mod kubeconfig;
pub(crate) mod login;
pub(crate) mod read;
pub(crate) mod redact;
mod retry;
mod server_clock;
pub(crate) mod session;
mod tls;
mod transport;

pub(crate) use cluster::{Cluster, Creator};
pub(crate) use error::{ClusterError, UnreachableReason};
pub(crate) use explain::{message_without_cluster, status_message};
pub(crate) use read::list_mapped;
pub(crate) use retry::RetryBudget;
pub(crate) use server_clock::server_now;
