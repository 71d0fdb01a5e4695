//! Sets up text or JSON logs on standard error, and trace export if a collector is configured.

#[cfg(feature = "otlp")]
mod environment;
#[cfg(feature = "otlp")]
mod outages;
#[cfg(feature = "otlp")]
mod sizes;

use std::io::{self, IsTerminal};

use multibeam_files::output;
use multibeam_text::Hinted;
#[cfg(feature = "otlp")]
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::filter::{EnvFilter, LevelFilter, ParseError};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::{SubscriberInitExt, TryInitError};
use tracing_subscriber::{Layer, Registry, fmt};

#[cfg(feature = "otlp")]
pub use environment::Collector;

/// Logging and tracing settings.
#[derive(Clone, Debug)]
pub struct Telemetry {
    /// The service's name in traces, such as `multibeam-worker`.
    pub service: &'static str,
    /// Directives such as `info,multibeam_worker=debug`.
    pub filter: String,
    /// The form of log lines.
    pub format: LogFormat,
    /// A collector's OTLP address such as `http://127.0.0.1:4317`; `None` exports nothing.
    pub otlp_endpoint: Option<String>,
}

/// The form of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Lines for people; with colours when standard error is a terminal.
    #[default]
    Human,
    /// One JSON object per line.
    Json,
}

/// Telemetry cannot be started.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum TelemetryError {
    /// The filter cannot be parsed.
    #[message(
        "`{filter}` is not a valid log filter, expected something like `info,multibeam_worker=debug`"
    )]
    Filter {
        /// The filter.
        filter: String,
        /// The parse error.
        #[source]
        source: ParseError,
    },
    /// This process already has a subscriber.
    #[message("telemetry was set up before")]
    Twice(#[source] TryInitError),
    /// This build cannot export traces.
    #[cfg(not(feature = "otlp"))]
    #[message("this build cannot export traces")]
    #[hint("build with the feature `otlp`")]
    NoExporter,
}

/// Keeps telemetry alive. Call [`TelemetryGuard::flush`] before the process ends.
#[derive(Debug)]
#[must_use]
pub struct TelemetryGuard {
    #[cfg(feature = "otlp")]
    provider: Option<(opentelemetry_sdk::trace::SdkTracerProvider, outages::OutageLog)>,
    warning: Option<String>,
}

impl Telemetry {
    /// Starts logging and tracing for the whole process. A thread of its own writes the log, so logging never blocks.
    ///
    /// # Errors
    /// If the filter cannot be parsed, or telemetry was set up before. A collector that cannot be used is
    /// only a [`TelemetryGuard::warning`].
    ///
    /// # Panics
    /// If `otlp_endpoint` is set, and this is called outside of a tokio runtime.
    pub fn init(self) -> Result<TelemetryGuard, TelemetryError> {
        let filter = parse_filter(self.filter.clone())?;
        // Log events quote text from suites and clusters. Escape it, so that a CI runner cannot interpret it as a
        // workflow command.
        let stderr = || multibeam_text::ci::CiEscapingWriter::new(output::Stderr);
        let lines: Box<dyn Layer<Registry> + Send + Sync> = match self.format {
            LogFormat::Human => fmt::layer()
                .with_writer(stderr)
                .with_ansi(io::stderr().is_terminal())
                .with_filter(filter)
                .boxed(),
            LogFormat::Json => fmt::layer().json().with_writer(stderr).with_filter(filter).boxed(),
        };
        let (traces, guard) = self.traces()?;
        tracing_subscriber::registry()
            .with(vec![lines].into_iter().chain(traces).collect::<Vec<_>>())
            .try_init()
            .map_err(TelemetryError::Twice)?;
        output::start_queues();
        Ok(guard)
    }

    #[cfg(not(feature = "otlp"))]
    fn traces(&self) -> Result<(Option<BoxedLayer>, TelemetryGuard), TelemetryError> {
        match self.otlp_endpoint {
            Some(_) => Err(TelemetryError::NoExporter),
            None => Ok((None, TelemetryGuard { warning: None })),
        }
    }

    #[cfg(feature = "otlp")]
    fn traces(&self) -> Result<(Option<BoxedLayer>, TelemetryGuard), TelemetryError> {
        use opentelemetry::trace::TracerProvider;

        let Some(endpoint) = &self.otlp_endpoint else {
            return Ok((None, TelemetryGuard { provider: None, warning: None }));
        };
        let exporter = match exporter(endpoint) {
            Ok(exporter) => exporter,
            Err(error) => {
                let endpoint = multibeam_text::ShownUrl::new(endpoint);
                let warning = format!("no traces are exported to {endpoint}: {error}");
                return Ok((None, TelemetryGuard { provider: None, warning: Some(warning) }));
            }
        };
        let oversized = sizes::OversizedVariables::from_variables(|name| std::env::var(name).ok());
        let outage_log = outages::OutageLog::default();
        let provider = oversized
            .capped_provider_builder(outages::LoggingExporter(exporter, outage_log.clone()))
            .with_resource(resource(self.service))
            .build();
        opentelemetry::global::set_text_map_propagator(
            opentelemetry_sdk::propagation::TraceContextPropagator::new(),
        );
        let layer = tracing_opentelemetry::layer()
            .with_threads(false)
            .with_location(false)
            // Do not track busy and idle times. They are based on entering a span, and these spans are only kept open.
            .with_tracked_inactivity(false)
            // Omit `tracing`'s own `target` metadata. It is the same for all spans, and would clash with the span field
            // that names the target under test.
            .with_target(false)
            .with_tracer(provider.tracer("multibeam"))
            .with_filter(filter_fn(is_exported).with_max_level_hint(LevelFilter::DEBUG))
            .boxed();
        let provider = Some((provider, outage_log));
        Ok((Some(layer), TelemetryGuard { provider, warning: oversized.warning() }))
    }
}

/// The OpenTelemetry resource that identifies this service. A service name from the `OTEL_*` variables overrides
/// `service`.
#[cfg(feature = "otlp")]
fn resource(service: &'static str) -> opentelemetry_sdk::Resource {
    use opentelemetry_sdk::Resource;

    let environment = Resource::builder().build();
    match environment.get(&opentelemetry::Key::from_static_str("service.name")) {
        Some(name) if !name.as_str().starts_with("unknown_service") => environment,
        _ => Resource::builder().with_service_name(service).build(),
    }
}

#[cfg(feature = "otlp")]
fn exporter(
    endpoint: &str,
) -> Result<opentelemetry_otlp::SpanExporter, environment::ExporterError> {
    use opentelemetry_otlp::tonic_types::transport::{Certificate, ClientTlsConfig, Identity};
    use opentelemetry_otlp::{WithExportConfig, WithTonicConfig};

    let mut builder =
        opentelemetry_otlp::SpanExporter::builder().with_tonic().with_endpoint(endpoint);
    if environment::uses_tls(endpoint, |name| std::env::var(name).ok()) {
        crate::tls::install_crypto_provider();
        let files = environment::TlsFiles::read(|name| std::env::var(name).ok())?;
        let mut tls = match files.ca_certificates {
            Some(ca_certificates) => {
                ClientTlsConfig::new().ca_certificate(Certificate::from_pem(ca_certificates))
            }
            None => ClientTlsConfig::new().with_native_roots(),
        };
        if let Some((certificate, key)) = files.identity {
            tls = tls.identity(Identity::from_pem(certificate, key));
        }
        builder = builder.with_tls_config(tls);
    }
    Ok(builder.build()?)
}

/// Selects what is exported: a run's spans, and Multibeam's events in them. The gRPC stack is excluded because the
/// exporter uses it, so every export would produce more spans to export.
#[cfg(feature = "otlp")]
fn is_exported(metadata: &tracing::Metadata<'_>) -> bool {
    if metadata.is_span() {
        metadata.target() == crate::trace::TRACE_TARGET
    } else {
        *metadata.level() <= tracing::Level::INFO && metadata.target().starts_with("multibeam")
    }
}

type BoxedLayer = Box<dyn Layer<Registry> + Send + Sync>;

fn parse_filter(filter: String) -> Result<EnvFilter, TelemetryError> {
    EnvFilter::builder()
        .with_default_directive(LevelFilter::WARN.into())
        .parse(&filter)
        .map_err(|source| TelemetryError::Filter { filter, source })
}

impl TelemetryGuard {
    /// A warning if trace export is configured but disabled, or if `OTEL_*` sizes were capped.
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    /// Flushes pending traces and log lines. It gives up on a collector or a log that takes nothing for a few seconds.
    /// Call it outside of the runtime's worker threads, or in `spawn_blocking`.
    pub fn flush(self) {
        #[cfg(feature = "otlp")]
        if let Some((provider, outage_log)) = self.provider
            && let Err(error) = provider.shutdown()
        {
            outage_log.record_failure(&error);
        }
        output::flush_unless_stalled();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_are_checked() {
        let error = parse_filter("info,multibeam=loud".to_owned()).unwrap_err();
        assert!(error.to_string().starts_with("`info,multibeam=loud` is no"));
        parse_filter("info,multibeam_worker=debug".to_owned()).unwrap();
        parse_filter(String::new()).unwrap();
    }
}
