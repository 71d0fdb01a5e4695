//! The connection to one API server: limits every request, retries it, and explains its errors.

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
use super::explain::{Facts, message};
use super::kubeconfig::Access;
use super::repeat::{Failed, Patience, Repeat};
use super::session::{Limit, Sessions, Timeouts};

/// A complete response of the API server.
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) headers: http::HeaderMap,
    pub(crate) body: Vec<u8>,
}

pub(crate) struct Connection {
    pub(crate) facts: Arc<Facts>,
    pub(crate) sessions: Arc<Sessions>,
    pub(crate) timeouts: Timeouts,
}

impl Connection {
    pub(crate) async fn open(access: &Access, timeouts: Timeouts) -> Result<Self, ClusterError> {
        let selected = access.select()?;
        let facts = Arc::new(Facts::new(&access.cluster, &selected.server, timeouts.connect));
        let sessions =
            Sessions::open(access.clone(), selected, Arc::clone(&facts), timeouts).await?;
        Ok(Self { facts, sessions: Arc::new(sessions), timeouts })
    }

    /// A client that retries failed requests for as long as `patience` says.
    pub(crate) fn client(&self, patience: Patience) -> Client {
        let (sessions, one) = (Arc::clone(&self.sessions), self.timeouts.request);
        let service = service_fn(move |request: Request<Body>| {
            let sessions = Arc::clone(&sessions);
            async move {
                let (head, body) = request.into_parts();
                let request = Request::from_parts(head, body.collect_bytes().await?);
                let send = service_fn(move |request| {
                    let sessions = Arc::clone(&sessions);
                    async move { sessions.send(request).await.map_err(Failed) }
                });
                let answer = Retry::new(Repeat::new(patience, one), send).oneshot(request).await;
                answer.map(|answer| answer.map(Body::from)).map_err(|Failed(error)| error)
            }
        });
        Client::new(service, "default")
    }

    /// Explains the error of a request. `operation` is an infinitive without `to`.
    pub(crate) async fn explained<T>(
        &self,
        operation: &str,
        request: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, ClusterError> {
        request.await.map_err(|error| self.facts.explain(operation, error))
    }

    /// Deletes an object if it exists, and does not wait until it is gone.
    pub(crate) async fn delete<K>(&self, api: &Api<K>, name: &str) -> Result<(), ClusterError>
    where
        K: Clone + Debug + DeserializeOwned,
    {
        let params = DeleteParams::default();
        match self.explained(&format!("delete {name}"), api.delete(name, &params)).await {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }

    /// Sends a GET request. Any status that the server answers with counts as a success.
    pub(crate) async fn get(&self, path: &str, patience: Patience) -> Result<Answer, ClusterError> {
        self.get_within(path, patience, self.timeouts.request).await
    }

    /// Reads the JSON in the answer to an `operation`. Any status but 200 is an error.
    pub(crate) fn parse<T: DeserializeOwned>(
        &self,
        operation: &str,
        answer: &Answer,
    ) -> Result<T, ClusterError> {
        if answer.status != 200 {
            return Err(self.facts.refused(operation, answer.status, &message(&answer.body)));
        }
        serde_json::from_slice(&answer.body)
            .map_err(|error| self.facts.explain(operation, kube::Error::SerdeError(error)))
    }

    /// Sends a GET request once, for an answer that may be long or never end. An error status is an error.
    pub(crate) async fn stream(&self, path: &str) -> Result<Incoming, ClusterError> {
        let begun =
            async { self.sessions.begin_answer(Request::get(path).body(Bytes::new())?).await };
        let (head, body) = begun.await.map_err(|error| self.broken(path, error))?.into_parts();
        if head.status.is_success() {
            return Ok(body);
        }
        let body = timeout(self.timeouts.request, Limited::new(body, 64 << 10).collect()).await;
        let body = body.ok().and_then(Result::ok).map(|body| body.to_bytes()).unwrap_or_default();
        Err(self.facts.refused(&getting(path), head.status.as_u16(), &message(&body)))
    }

    /// Explains why the answer of [`Connection::stream`] did not arrive.
    pub(crate) fn broken(&self, path: &str, error: BoxError) -> ClusterError {
        self.facts.explain(&getting(path), kube::Error::Service(error))
    }

    /// Like [`Connection::get`], with another limit for the server's response time.
    pub(crate) async fn get_within(
        &self,
        path: &str,
        patience: Patience,
        limit: Duration,
    ) -> Result<Answer, ClusterError> {
        let request = Request::get(path).extension(Limit(limit)).body(Body::empty());
        self.answer(&format!("get {path}"), request, patience).await
    }

    /// Sends a request with a JSON body once. Any status is an answer.
    pub(crate) async fn send(
        &self,
        method: &str,
        path: &str,
        json: String,
    ) -> Result<Answer, ClusterError> {
        let kind = if method == "PATCH" {
            "application/strategic-merge-patch+json"
        } else {
            "application/json"
        };
        let request =
            Request::builder().method(method).uri(path).header(http::header::CONTENT_TYPE, kind);
        let operation = format!("{} {path}", method.to_lowercase());
        self.answer(&operation, request.body(json.into_bytes().into()), Patience::None).await
    }

    async fn answer(
        &self,
        operation: &str,
        request: http::Result<Request<Body>>,
        patience: Patience,
    ) -> Result<Answer, ClusterError> {
        let client = self.client(patience);
        self.explained(operation, async {
            let request = request.map_err(kube::Error::HttpError)?;
            let (head, body) = client.send(request).await?.into_parts();
            let body = body.collect().await?.to_bytes().to_vec();
            Ok(Answer { status: head.status.as_u16(), headers: head.headers, body })
        })
        .await
    }
}

/// The operation of a GET request, without its query.
fn getting(path: &str) -> String {
    format!("get {}", path.split('?').next().unwrap_or(path))
}
