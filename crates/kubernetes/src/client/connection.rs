//! The connection to one API server. Adds timeouts, retries, and readable errors to every request.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use kube::api::DeleteParams;
use kube::client::Body;
use kube::{Api, Client};
use serde::de::DeserializeOwned;
use tokio::time::timeout;
use tower::retry::Retry;
use tower::{BoxError, ServiceExt, service_fn};

use super::error::ClusterError;
use super::explain::{ConnectionInfo, status_message};
use super::kubeconfig::ClusterAccess;
use super::retry::{RetryBudget, RetryPolicy, SendError};
use super::session::{RequestTimeout, SessionManager, Timeouts};

/// A complete response of the API server.
pub(crate) struct ApiResponse {
    pub(crate) status: u16,
    pub(crate) headers: http::HeaderMap,
    pub(crate) body: Vec<u8>,
}

pub(crate) struct Connection {
    pub(crate) info: Arc<ConnectionInfo>,
    pub(crate) sessions: Arc<SessionManager>,
    pub(crate) timeouts: Timeouts,
}

impl Connection {
    pub(crate) async fn open(
        access: &ClusterAccess,
        timeouts: Timeouts,
    ) -> Result<Self, ClusterError> {
        let selected = access.load_context()?;
        let info =
            Arc::new(ConnectionInfo::new(&access.cluster, &selected.server, timeouts.connect));
        let sessions =
            SessionManager::open(access.clone(), selected, Arc::clone(&info), timeouts).await?;
        Ok(Self { info, sessions: Arc::new(sessions), timeouts })
    }

    /// A client that retries failed requests within `retry_budget`.
    pub(crate) fn client(&self, retry_budget: RetryBudget) -> Client {
        let sessions = Arc::clone(&self.sessions);
        let request_timeout = self.timeouts.request;
        let service = service_fn(move |request: Request<Body>| {
            let sessions = Arc::clone(&sessions);
            async move {
                let (head, body) = request.into_parts();
                let request = Request::from_parts(head, body.collect_bytes().await?);
                let send = service_fn(move |request| {
                    let sessions = Arc::clone(&sessions);
                    async move { sessions.send(request).await.map_err(SendError) }
                });
                let response = Retry::new(RetryPolicy::new(retry_budget, request_timeout), send)
                    .oneshot(request)
                    .await;
                response.map(|response| response.map(Body::from)).map_err(|SendError(error)| error)
            }
        });
        Client::new(service, "default")
    }

    /// Awaits a request, and converts its error into a [`ClusterError`]. `operation` is a verb phrase, such as
    /// `read /version`.
    pub(crate) async fn with_error_context<T>(
        &self,
        operation: &str,
        request: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, ClusterError> {
        request.await.map_err(|error| self.info.explain_error(operation, error))
    }

    /// Deletes an object if it exists, without waiting for the deletion to finish.
    pub(crate) async fn delete_if_exists<K>(
        &self,
        api: &Api<K>,
        name: &str,
    ) -> Result<(), ClusterError>
    where
        K: Clone + Debug + DeserializeOwned,
    {
        let params = DeleteParams::default();
        match self.with_error_context(&format!("delete {name}"), api.delete(name, &params)).await {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }

    /// Sends a GET request. Any status that the server answers with counts as a success.
    pub(crate) async fn get(
        &self,
        path: &str,
        retry_budget: RetryBudget,
    ) -> Result<ApiResponse, ClusterError> {
        self.get_with_timeout(path, retry_budget, self.timeouts.request).await
    }

    /// Parses the JSON response to `operation`. Any status but 200 is an error.
    pub(crate) fn parse_response<T: DeserializeOwned>(
        &self,
        operation: &str,
        response: &ApiResponse,
    ) -> Result<T, ClusterError> {
        if response.status != 200 {
            return Err(self.info.explain_status(
                operation,
                response.status,
                &status_message(&response.body),
            ));
        }
        serde_json::from_slice(&response.body)
            .map_err(|error| self.info.explain_error(operation, kube::Error::SerdeError(error)))
    }

    /// Sends a GET request without retries, and streams the response body. Fails on an error status.
    pub(crate) async fn stream(&self, path: &str) -> Result<Incoming, ClusterError> {
        let response =
            async { self.sessions.send_streaming(Request::get(path).body(Bytes::new())?).await };
        let (head, body) =
            response.await.map_err(|error| self.stream_error(path, error))?.into_parts();
        if head.status.is_success() {
            return Ok(body);
        }
        let body = timeout(self.timeouts.request, Limited::new(body, 64 << 10).collect()).await;
        let body = body.ok().and_then(Result::ok).map(|body| body.to_bytes()).unwrap_or_default();
        Err(self.info.explain_status(
            &describe_get(path),
            head.status.as_u16(),
            &status_message(&body),
        ))
    }

    /// Converts a transport error of [`Connection::stream`] into a [`ClusterError`].
    pub(crate) fn stream_error(&self, path: &str, error: BoxError) -> ClusterError {
        self.info.explain_error(&describe_get(path), kube::Error::Service(error))
    }

    /// Like [`Connection::get`], but waits at most `limit` for the response instead of the default request timeout.
    pub(crate) async fn get_with_timeout(
        &self,
        path: &str,
        retry_budget: RetryBudget,
        limit: Duration,
    ) -> Result<ApiResponse, ClusterError> {
        let request = Request::get(path).extension(RequestTimeout(limit)).body(Body::empty());
        self.execute(&format!("get {path}"), request, retry_budget).await
    }

    /// Sends a request with a JSON body, without retries. Returns `Ok` for any status.
    pub(crate) async fn send_json(
        &self,
        method: &str,
        path: &str,
        json: String,
    ) -> Result<ApiResponse, ClusterError> {
        let content_type = if method == "PATCH" {
            "application/strategic-merge-patch+json"
        } else {
            "application/json"
        };
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(http::header::CONTENT_TYPE, content_type);
        let operation = format!("{} {path}", method.to_lowercase());
        self.execute(&operation, request.body(json.into_bytes().into()), RetryBudget::None).await
    }

    /// Sends a request. Returns `Ok` for any status.
    pub(crate) async fn execute(
        &self,
        operation: &str,
        request: http::Result<Request<Body>>,
        retry_budget: RetryBudget,
    ) -> Result<ApiResponse, ClusterError> {
        let client = self.client(retry_budget);
        self.with_error_context(operation, async {
            let request = request.map_err(kube::Error::HttpError)?;
            let (head, body) = client.send(request).await?.into_parts();
            let body = body.collect().await?.to_bytes().to_vec();
            Ok(ApiResponse { status: head.status.as_u16(), headers: head.headers, body })
        })
        .await
    }
}

/// Describes a GET request for error messages, without its query.
fn describe_get(path: &str) -> String {
    format!("get {}", path.split('?').next().unwrap_or(path))
}
