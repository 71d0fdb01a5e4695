//! Tests of servers and clients over local sockets.

mod admin;
mod calls;
mod drain;
pub(crate) mod echo;
mod limits;
mod local;
mod mutual_tls;
mod openmetrics;
mod renewal;
mod reverse;
