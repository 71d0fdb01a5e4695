//! Integration tests of cluster access, mostly against a fake API server.
#![allow(
    unreachable_pub,
    clippy::unwrap_used,
    reason = "a test program: it may panic, and nobody else uses it"
)]

mod checkup;
mod clean_up;
mod connect;
mod credentials;
mod doctor;
mod fake_server;
mod host;
mod inspect;
mod leftovers;
mod limits;
mod lists;
mod pods;
mod probe;
mod pull;
mod real_cluster;
mod retries;
mod run_lock;
