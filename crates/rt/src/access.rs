//! Role-based authorization for gRPC: every request is checked against a table before it reaches a service.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::{Either, Ready, ready};
use multibeam_text::with_hint;
use tonic::Status;
use tonic::body::Body;
use tonic::transport::server::UdsConnectInfo;
use tower::{Layer, Service};

use crate::identity::{Identity, Role};
use crate::memory::MemoryConnectInfo;
use crate::reverse::ReverseConnectInfo;
use crate::tls::ConnectInfo;

/// Where a request comes from. Services find it in the request's extensions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Peer {
    /// A call from the holder of a certificate that the TLS handshake has accepted.
    Certified(Identity),
    /// A call over a reverse connection: this process launched the client and opened the connection to it, and so knows
    /// its identity (see [`crate::reverse`]).
    Reached(Identity),
    /// A call from this process.
    Embedded,
    /// A call from a process of the same user, over a Unix socket: it acts as a user of the service.
    Local,
    /// A call over loopback without TLS. Only possible after [`RequireRole::accept_plaintext`].
    Plaintext,
}

impl Peer {
    /// Whether the peer may act in this role.
    pub fn may_act_as(&self, role: Role) -> bool {
        match self {
            Self::Certified(identity) | Self::Reached(identity) => identity.role == role,
            Self::Local => role == Role::User,
            Self::Embedded | Self::Plaintext => true,
        }
    }

    /// Whether the peer may act as a worker of the cluster called `name`. A worker's certificate is valid for exactly
    /// one cluster.
    pub fn may_serve_cluster(&self, name: &str) -> bool {
        match self {
            Self::Certified(identity) | Self::Reached(identity) => {
                identity.role == Role::Worker && identity.name == name
            }
            Self::Local => false,
            Self::Embedded | Self::Plaintext => true,
        }
    }
}

/// A layer that refuses every call that its table does not explicitly allow.
#[derive(Clone, Debug, Default)]
pub struct RequireRole {
    table: Arc<BTreeMap<String, Vec<Role>>>,
    plaintext: bool,
}

impl RequireRole {
    /// A table without entries.
    pub fn new() -> Self {
        Self::default()
    }

    /// Lets `roles` call `path`: a method such as `/package.Service/Method`, or a whole service
    /// such as `/package.Service` for methods without an entry of their own.
    #[must_use]
    pub fn allow(mut self, path: impl Into<String>, roles: &[Role]) -> Self {
        Arc::make_mut(&mut self.table).entry(path.into()).or_default().extend(roles);
        self
    }

    /// Accepts peers without TLS. The caller must make sure that the server listens only on a loopback
    /// address ([`crate::tls::Security::check_listen`]).
    #[must_use]
    pub fn accept_plaintext(mut self, accept: bool) -> Self {
        self.plaintext = accept;
        self
    }

    fn check<B>(&self, request: &http::Request<B>) -> Result<Peer, Status> {
        let path = request.uri().path();
        let service = path.rsplit_once('/').map_or("", |(service, _)| service);
        let peer = identify_peer(request, self.plaintext)?;
        let roles = self.table.get(path).or_else(|| self.table.get(service));
        let Some(roles) = roles else {
            return Err(Status::unimplemented(with_hint(
                "no such method is served here",
                "is this the address of another kind of service?",
            )));
        };
        if roles.iter().any(|role| peer.may_act_as(*role)) {
            Ok(peer)
        } else {
            Err(Status::permission_denied(with_hint(
                format!("this certificate's role may not call {path}"),
                format!(
                    "it is for {}",
                    roles.iter().map(|role| role.as_str()).collect::<Vec<_>>().join(" or ")
                ),
            )))
        }
    }
}

fn identify_peer<B>(request: &http::Request<B>, plaintext: bool) -> Result<Peer, Status> {
    let extensions = request.extensions();
    let tcp = extensions.get::<ConnectInfo>();
    if let Some(certificates) = tcp.and_then(|info| info.certificates.as_ref()) {
        let certificate =
            certificates.first().ok_or_else(|| Status::unauthenticated("no client certificate"))?;
        return Identity::from_certificate(certificate)
            .map(Peer::Certified)
            .map_err(|error| Status::unauthenticated(error.to_string()));
    }
    if let Some(ReverseConnectInfo(identity)) = extensions.get() {
        return Ok(Peer::Reached(identity.clone()));
    }
    if extensions.get::<MemoryConnectInfo>().is_some() {
        return Ok(Peer::Embedded);
    }
    if extensions.get::<UdsConnectInfo>().is_some() {
        return Ok(Peer::Local);
    }
    let loopback = tcp
        .and_then(|info| info.remote)
        .is_some_and(|address| address.ip().to_canonical().is_loopback());
    if plaintext && loopback {
        return match tcp.and_then(|info| info.stranger.as_ref()) {
            None => Ok(Peer::Plaintext),
            Some(stranger) => Err(Status::permission_denied(with_hint(
                format!("the call is refused, because {stranger}"),
                "--plaintext is for one user; others need certificates",
            ))),
        };
    }
    Err(Status::unauthenticated("this server requires TLS"))
}

impl<S> Layer<S> for RequireRole {
    type Service = RequireRoleService<S>;

    fn layer(&self, inner: S) -> Self::Service {
        RequireRoleService { rules: self.clone(), inner }
    }
}

/// See [`RequireRole`].
#[derive(Clone, Debug)]
pub struct RequireRoleService<S> {
    rules: RequireRole,
    inner: S,
}

impl<S, B> Service<http::Request<B>> for RequireRoleService<S>
where
    S: Service<http::Request<B>, Response = http::Response<Body>>,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = Either<S::Future, Ready<Result<S::Response, S::Error>>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, mut request: http::Request<B>) -> Self::Future {
        match self.rules.check(&request) {
            Ok(peer) => {
                request.extensions_mut().insert(peer);
                Either::Left(self.inner.call(request))
            }
            Err(status) => {
                tracing::warn!(path = request.uri().path(), %status, "refused a call");
                Either::Right(ready(Ok(status.into_http())))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    fn request(path: &str) -> http::Request<()> {
        let mut request = http::Request::new(());
        *request.uri_mut() = path.parse().unwrap();
        request
    }

    #[test]
    fn methods_missing_from_the_table_are_refused() {
        let rules =
            RequireRole::new().allow("/a.S", &[Role::User]).allow("/a.S/Work", &[Role::Worker]);
        let code = |path, peer: fn(&mut http::Extensions)| {
            let mut request = request(path);
            peer(request.extensions_mut());
            rules.check(&request).map_err(|status| status.code())
        };
        let embedded = |extensions: &mut http::Extensions| {
            extensions.insert(MemoryConnectInfo);
        };
        let local = |extensions: &mut http::Extensions| {
            extensions.insert(UdsConnectInfo { peer_addr: None, peer_cred: None });
        };
        assert_eq!(code("/a.S/Any", embedded), Ok(Peer::Embedded));
        assert_eq!(code("/a.S/Work", embedded), Ok(Peer::Embedded));
        assert_eq!(code("/a.S/Any", local), Ok(Peer::Local));
        // The method's own entry replaces that of its service.
        assert_eq!(code("/a.S/Work", local), Err(Code::PermissionDenied));
        for path in ["/a.T/Any", "/", "/a.S/Any/More"] {
            assert_eq!(code(path, embedded), Err(Code::Unimplemented), "{path}");
        }
        assert_eq!(code("/a.S/Any", |_| {}), Err(Code::Unauthenticated));
    }
}
