//! Helpers for connecting this crate's tests to the fake API server.

use std::path::PathBuf;
use std::time::Duration;

pub use multibeam_apiserver::{FakeApiServer, Objects, Options, Proxy, ProxyProtocol, Reply};
use multibeam_kubernetes::{Cluster, ClusterAccess, ClusterError, Timeouts};

/// Ways to connect to the fake API server.
pub trait FakeServerAccess {
    /// With a kubeconfig for `user` (YAML flow mapping).
    fn access(&self, user: &str) -> ClusterAccess;
    /// Like `access`, with a different server URL.
    fn access_to(&self, server: &str, user: &str) -> ClusterAccess;
    /// With a client certificate.
    fn access_with_certificate(&self, last_year: i32) -> ClusterAccess;
    /// With a token.
    async fn connect(&self) -> Cluster;
}

impl FakeServerAccess for FakeApiServer {
    fn access(&self, user: &str) -> ClusterAccess {
        access(self.kubeconfig(user))
    }

    fn access_to(&self, server: &str, user: &str) -> ClusterAccess {
        access(self.kubeconfig_to(server, user))
    }

    fn access_with_certificate(&self, last_year: i32) -> ClusterAccess {
        access(self.kubeconfig_with_certificate(last_year))
    }

    async fn connect(&self) -> Cluster {
        Cluster::connect(&self.access("{token: sesame-open}"), long_timeouts()).await.unwrap()
    }
}

fn access(kubeconfig: PathBuf) -> ClusterAccess {
    ClusterAccess { cluster: "lab-a".into(), kubeconfig: Some(kubeconfig), context: None }
}

/// Timeouts that a healthy fake API server never reaches, however busy the machine is.
pub fn long_timeouts() -> Timeouts {
    let long = Duration::from_secs(60);
    Timeouts { connect: long, request: long, exec_plugin: long }
}

/// The error of a connection attempt that must fail; checks that it names the cluster and holds no
/// secret.
pub async fn connect_error(access: &ClusterAccess, timeouts: Timeouts) -> ClusterError {
    let error = match Cluster::connect(access, timeouts).await {
        Ok(cluster) => panic!("connected to {cluster:?}"),
        Err(error) => error,
    };
    let text = format!("{error} {error:?}");
    assert!(text.contains("lab-a"), "does not name the cluster: {text}");
    for secret in ["sesame", "PRIVATE KEY", "eyJ"] {
        assert!(!text.contains(secret), "shows a secret: {text}");
    }
    error
}
