//! Counts the calls to a gRPC server, in a layer around it.
//!
//! This is a custom layer, because those of tower-http do not notice a caller that disconnects before the end of its
//! response, which counts as `CANCELLED` here.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use http_body::{Frame, SizeHint};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use tokio::time::Instant;
use tonic::body::Body;
use tonic::{Code, Status};

use crate::layer::{CallFuture, CallResult, wrapping_layer};

/// The `method` label for calls that were refused before they reached a service. Their path is arbitrary client input,
/// so it must not become a label.
const OTHER_METHOD_LABEL: &str = "other";

/// The histogram's buckets, in seconds: from calls that are answered from memory to calls that reach the deadline.
const BUCKETS: [f64; 12] =
    [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 5.0, 30.0];

/// The metric families of a gRPC server, and the layer that fills them. Cheap to clone.
///
/// Install this as the outermost layer, so that it also counts the calls that other layers refuse.
#[derive(Clone, Debug)]
pub struct CallMetrics {
    calls: Family<CallLabels, Counter>,
    latency: Family<MethodLabel, Histogram, fn() -> Histogram>,
    in_flight: Gauge,
    /// The methods that a service has answered. Only these become labels, which bounds the cardinality.
    methods: Arc<Mutex<BTreeSet<String>>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CallLabels {
    method: String,
    code: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct MethodLabel {
    method: String,
}

wrapping_layer!(CallMetrics, CountCalls);

impl CallMetrics {
    /// Registers `grpc_server_calls_total` by `method` and `code`, `grpc_server_answer_seconds` by `method`
    /// (the time until the response starts, since a stream may continue for days), and
    /// `grpc_server_in_flight`.
    pub fn register(registry: &mut Registry) -> Self {
        let this = Self {
            calls: Family::default(),
            latency: Family::new_with_constructor(|| Histogram::new(BUCKETS)),
            in_flight: Gauge::default(),
            methods: Arc::default(),
        };
        registry.register("grpc_server_calls", "Finished calls", this.calls.clone());
        registry.register_with_unit(
            "grpc_server_answer",
            "Time until the response to a call starts",
            Unit::Seconds,
            this.latency.clone(),
        );
        registry.register(
            "grpc_server_in_flight",
            "Calls in progress, including streams",
            this.in_flight.clone(),
        );
        this
    }

    /// The `method` label for a path. A peer may ask for any path, so a path gets its own label only once a service has
    /// answered a call to it. A call that was refused as unimplemented or unauthorized does not prove that the method
    /// exists.
    fn method_label(&self, path: &str, code: Code) -> String {
        let refused =
            matches!(code, Code::Unimplemented | Code::Unauthenticated | Code::PermissionDenied);
        let method = path.trim_start_matches('/');
        let mut methods = self.methods.lock().expect("nothing that can panic runs under this lock");
        if !methods.contains(method) {
            if refused {
                return OTHER_METHOD_LABEL.to_owned();
            }
            methods.insert(method.to_owned());
        }
        method.to_owned()
    }

    fn record_latency(&self, path: &str, code: Code, elapsed: Duration) {
        let method = self.method_label(path, code);
        self.latency.get_or_create(&MethodLabel { method }).observe(elapsed.as_secs_f64());
    }

    fn record_completion(&self, path: &str, code: Code) {
        let method = self.method_label(path, code);
        self.calls.get_or_create(&CallLabels { method, code: code_name(code) }).inc();
    }

    /// Counts a call from now until the end of its response.
    fn wrap<E, F>(&self, path: String, answer: F) -> CallFuture<E>
    where
        F: Future<Output = CallResult<E>> + Send + 'static,
    {
        let mut call = Call::start(self, path);
        Box::pin(async move {
            let started_at = Instant::now();
            let answer = answer.await;
            // If the inner service has failed, the next line returns early. The status that the client then gets is not
            // known here.
            call.code = Some(Code::Unknown);
            let response = answer?;
            // An error without a body has its status in the headers, all other responses in the trailers.
            call.code = grpc_status_code(response.headers());
            call.metrics.record_latency(
                &call.path,
                call.code.unwrap_or(Code::Ok),
                started_at.elapsed(),
            );
            Ok(response.map(|inner| Body::new(CountedBody { inner, call })))
        })
    }
}

/// A call in progress. It counts as finished when it is dropped: after its response, or because the caller has
/// disconnected.
#[derive(Debug)]
struct Call {
    metrics: CallMetrics,
    path: String,
    /// How the call ended, once that is known.
    code: Option<Code>,
}

impl Call {
    fn start(metrics: &CallMetrics, path: String) -> Self {
        metrics.in_flight.inc();
        Self { metrics: metrics.clone(), path, code: None }
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.metrics.in_flight.dec();
        self.metrics.record_completion(&self.path, self.code.unwrap_or(Code::Cancelled));
    }
}

/// A response body that records the gRPC status from its trailers.
#[derive(Debug)]
struct CountedBody {
    inner: Body,
    call: Call,
}

impl http_body::Body for CountedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.inner).poll_frame(cx));
        match &frame {
            Some(Ok(frame)) => {
                if let Some(code) = frame.trailers_ref().and_then(grpc_status_code) {
                    self.call.code = Some(code);
                }
            }
            Some(Err(status)) => self.call.code = Some(status.code()),
            None => {}
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

fn grpc_status_code(headers: &HeaderMap) -> Option<Code> {
    headers.get("grpc-status").map(|status| Code::from_bytes(status.as_bytes()))
}

/// The code's name in the gRPC specification.
fn code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "CANCELLED",
        Code::Unknown => "UNKNOWN",
        Code::InvalidArgument => "INVALID_ARGUMENT",
        Code::DeadlineExceeded => "DEADLINE_EXCEEDED",
        Code::NotFound => "NOT_FOUND",
        Code::AlreadyExists => "ALREADY_EXISTS",
        Code::PermissionDenied => "PERMISSION_DENIED",
        Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
        Code::FailedPrecondition => "FAILED_PRECONDITION",
        Code::Aborted => "ABORTED",
        Code::OutOfRange => "OUT_OF_RANGE",
        Code::Unimplemented => "UNIMPLEMENTED",
        Code::Internal => "INTERNAL",
        Code::Unavailable => "UNAVAILABLE",
        Code::DataLoss => "DATA_LOSS",
        Code::Unauthenticated => "UNAUTHENTICATED",
    }
}
