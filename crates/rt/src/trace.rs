//! The trace context (W3C Trace Context) in gRPC metadata. It connects the spans of one run across all its
//! processes. Without the feature `otlp` there are no traces, and no context is sent.
//!
//! Only spans whose `tracing` target is [`TRACE_TARGET`] are exported. All other spans only add fields to log lines.
//! Frequent spans have the level debug, so that they cost nothing at the usual log level.

use std::task::{Context, Poll};

use http::{HeaderMap, Request};
use tower::{Layer, Service};
use tracing::Span;
use tracing::instrument::{Instrument, Instrumented};

/// The target of every span that is exported.
pub const TRACE_TARGET: &str = "multibeam_trace";

/// The header of the trace context.
const TRACEPARENT: &str = "traceparent";

/// Writes the context of `span` into `headers`.
pub fn inject(span: &Span, headers: &mut HeaderMap) {
    #[cfg(feature = "otlp")]
    otlp::inject(span, headers);
    #[cfg(not(feature = "otlp"))]
    let _ = (span, headers);
}

/// Makes the context in `headers`, if there is one, the parent of `span`.
pub fn extract(span: &Span, headers: &HeaderMap) {
    #[cfg(feature = "otlp")]
    otlp::extract(span, headers);
    #[cfg(not(feature = "otlp"))]
    let _ = (span, headers);
}

/// The context of `span` as a `traceparent` value, or `None` if tracing is off. Streams send their headers only once,
/// so their messages carry the context in this form.
pub fn to_traceparent(span: &Span) -> Option<String> {
    if span.is_disabled() {
        return None;
    }
    let mut headers = HeaderMap::new();
    inject(span, &mut headers);
    let value = headers.get(TRACEPARENT)?.to_str().ok()?;
    Some(value.to_owned())
}

/// Sets the parent of `span` from a `traceparent` value (see [`to_traceparent`]). An invalid value is ignored.
pub(crate) fn set_parent_from_traceparent(span: &Span, text: &str) {
    if let Ok(value) = text.parse() {
        let mut headers = HeaderMap::new();
        headers.insert(TRACEPARENT, value);
        extract(span, &headers);
    }
}

/// Creates a span with `make`, as a child of `traceparent`. Without a `traceparent`, returns a disabled span, so that a
/// run is never split into several traces.
pub fn child_span_of(traceparent: Option<&str>, make: impl FnOnce() -> Span) -> Span {
    let Some(traceparent) = traceparent else { return Span::none() };
    let span = make();
    set_parent_from_traceparent(&span, traceparent);
    span
}

#[cfg(feature = "otlp")]
mod otlp {
    use http::{HeaderMap, HeaderName, HeaderValue};
    use opentelemetry::global::get_text_map_propagator;
    use opentelemetry::propagation::{Extractor, Injector};
    use tracing::Span;
    use tracing_opentelemetry::OpenTelemetrySpanExt;

    struct Headers<H>(H);

    impl Injector for Headers<&mut HeaderMap> {
        fn set(&mut self, key: &str, value: String) {
            if let (Ok(name), Ok(value)) =
                (HeaderName::from_bytes(key.as_bytes()), HeaderValue::from_str(&value))
            {
                self.0.insert(name, value);
            }
        }
    }

    impl Extractor for Headers<&HeaderMap> {
        fn get(&self, key: &str) -> Option<&str> {
            self.0.get(key)?.to_str().ok()
        }

        fn keys(&self) -> Vec<&str> {
            self.0.keys().map(HeaderName::as_str).collect()
        }
    }

    pub(super) fn inject(span: &Span, headers: &mut HeaderMap) {
        let context = span.context();
        get_text_map_propagator(|propagator| {
            propagator.inject_context(&context, &mut Headers(&mut *headers));
        });
    }

    pub(super) fn extract(span: &Span, headers: &HeaderMap) {
        let context = get_text_map_propagator(|propagator| propagator.extract(&Headers(headers)));
        // This fails only for spans that are not recorded.
        let _ = span.set_parent(context);
    }
}

/// A layer for servers: requests that carry a context are handled in a span whose parent is the
/// caller's.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExtractLayer;

/// A client's channel that adds the context of the current span to requests.
#[derive(Clone, Debug)]
pub struct InjectTraceContext<S>(S);

/// See [`ExtractLayer`].
#[derive(Clone, Debug)]
pub struct Extract<S>(S);

impl<S> InjectTraceContext<S> {
    /// Wraps a channel.
    pub fn new(inner: S) -> Self {
        Self(inner)
    }
}

impl<S> Layer<S> for ExtractLayer {
    type Service = Extract<S>;

    fn layer(&self, inner: S) -> Extract<S> {
        Extract(inner)
    }
}

impl<S: Service<Request<B>>, B> Service<Request<B>> for InjectTraceContext<S> {
    type Response = S::Response;
    type Error = S::Error;
    type Future = S::Future;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<B>) -> S::Future {
        let span = Span::current();
        if !span.is_disabled() {
            inject(&span, request.headers_mut());
        }
        self.0.call(request)
    }
}

impl<S: Service<Request<B>>, B> Service<Request<B>> for Extract<S> {
    type Response = S::Response;
    type Error = S::Error;
    type Future = Instrumented<S::Future>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let span = if request.headers().contains_key(TRACEPARENT) {
            let call = request.uri().path().trim_start_matches('/');
            let span = tracing::debug_span!(
                target: TRACE_TARGET,
                parent: None,
                "rpc",
                otel.name = call,
                otel.kind = "server",
            );
            extract(&span, request.headers());
            span
        } else {
            Span::none()
        };
        let handled = span.in_scope(|| self.0.call(request));
        handled.instrument(span)
    }
}

#[cfg(all(test, feature = "otlp"))]
mod tests {
    use opentelemetry::trace::{TraceContextExt, TracerProvider};
    use opentelemetry_sdk::propagation::TraceContextPropagator;
    use opentelemetry_sdk::trace::SdkTracerProvider;
    use tracing_opentelemetry::OpenTelemetrySpanExt;
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    #[test]
    fn headers_and_text_connect_spans() {
        opentelemetry::global::set_text_map_propagator(TraceContextPropagator::new());
        let tracer = SdkTracerProvider::builder().build().tracer("test");
        let layer = tracing_opentelemetry::layer().with_tracer(tracer);
        let _subscriber =
            tracing::subscriber::set_default(tracing_subscriber::registry().with(layer));

        let parent = tracing::info_span!("here");
        let mut headers = HeaderMap::new();
        inject(&parent, &mut headers);
        let text = to_traceparent(&parent).expect("there are traces");
        assert_eq!(headers.get("traceparent").map(|v| v.as_bytes()), Some(text.as_bytes()));

        let trace = |span: &Span| span.context().span().span_context().trace_id();
        let by_headers = tracing::info_span!("there");
        let by_text = tracing::info_span!("there");
        let alone = tracing::info_span!("there");
        extract(&by_headers, &headers);
        set_parent_from_traceparent(&by_text, &text);
        set_parent_from_traceparent(&alone, "garbage");
        assert_eq!(trace(&by_headers), trace(&parent));
        assert_eq!(trace(&by_text), trace(&parent));
        assert_ne!(trace(&alone), trace(&parent));
        assert!(text.contains(&trace(&parent).to_string()));
    }
}
