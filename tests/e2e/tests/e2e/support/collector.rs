//! A trace collector that stores all spans.

use std::path::Path;
use std::sync::{Arc, Mutex};

use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{
    TraceService, TraceServiceServer,
};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::{KeyValue, any_value::Value};
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use tokio::runtime::Runtime;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::{Certificate, Identity, Server, ServerTlsConfig};
use tonic::{Request, Response, Status};

/// A span, with ids as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) trace: String,
    pub(crate) id: String,
    /// The id of the parent; empty for a root span.
    pub(crate) parent: String,
    pub(crate) name: String,
    /// The `service.name` of the process that created it.
    pub(crate) service: String,
    /// The connection that it came from. Each process has one.
    pub(crate) process: String,
    pub(crate) is_error: bool,
    attributes: Vec<(String, String)>,
}

impl Span {
    /// The value of an attribute; empty if there is none.
    pub(crate) fn attribute(&self, name: &str) -> &str {
        let mut matching = self.attributes.iter().filter(|(key, _)| key == name);
        let text = matching.next().map_or("", |(_, value)| value);
        assert!(matching.next().is_none(), "{name} twice in {self:?}");
        text
    }
}

/// A running collector.
#[derive(Debug)]
pub(crate) struct Collector {
    url: String,
    store: SpanStore,
    _runtime: Runtime,
}

#[derive(Clone, Debug, Default)]
struct SpanStore(Arc<Mutex<Vec<Span>>>);

impl Collector {
    pub(crate) fn start() -> Self {
        Self::serve("http", Server::builder())
    }

    /// A collector with TLS that demands a certificate, from the files of `Scratch::certificates`.
    pub(crate) fn with_tls(pki: &Path) -> Self {
        let read = |name| std::fs::read(pki.join(name)).unwrap();
        let tls = ServerTlsConfig::new()
            .identity(Identity::from_pem(read("aggregator-one.pem"), read("aggregator-one.key")))
            .client_ca_root(Certificate::from_pem(read("ca.pem")));
        Self::serve("https", Server::builder().tls_config(tls).unwrap())
    }

    fn serve(scheme: &str, mut server: Server) -> Self {
        let runtime = Runtime::new().unwrap();
        let store = SpanStore::default();
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = format!("{scheme}://{}", listener.local_addr().unwrap());
        let server = server
            .add_service(TraceServiceServer::new(store.clone()))
            .serve_with_incoming(TcpListenerStream::new(listener));
        runtime.spawn(async move { server.await.unwrap() });
        Self { url, store, _runtime: runtime }
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// All spans so far. Programs wait for an answer before they end, so this includes all spans of programs
    /// that have ended.
    pub(crate) fn spans(&self) -> Vec<Span> {
        self.store.0.lock().unwrap().clone()
    }
}

#[tonic::async_trait]
impl TraceService for SpanStore {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        let process = request.remote_addr().map(|address| address.to_string()).unwrap_or_default();
        for resource in request.into_inner().resource_spans {
            let resource_attributes =
                resource.resource.map(|resource| texts(resource.attributes)).unwrap_or_default();
            let service = resource_attributes.into_iter().find(|(key, _)| key == "service.name");
            let service = service.map(|(_, value)| value).unwrap_or_default();
            let spans = resource.scope_spans.into_iter().flat_map(|scope| scope.spans);
            self.0.lock().unwrap().extend(spans.map(|span| Span {
                trace: hex(&span.trace_id),
                id: hex(&span.span_id),
                parent: hex(&span.parent_span_id),
                name: span.name,
                service: service.clone(),
                process: process.clone(),
                is_error: span.status.is_some_and(|status| status.code() == StatusCode::Error),
                attributes: texts(span.attributes),
            }));
        }
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

fn texts(attributes: Vec<KeyValue>) -> Vec<(String, String)> {
    let text = |value: Value| match value {
        Value::StringValue(text) => text,
        Value::BoolValue(value) => value.to_string(),
        Value::IntValue(value) => value.to_string(),
        other => format!("{other:?}"),
    };
    let to_pair = |pair: KeyValue| {
        (pair.key, pair.value.and_then(|any| any.value).map_or_else(String::new, text))
    };
    attributes.into_iter().map(to_pair).collect()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
