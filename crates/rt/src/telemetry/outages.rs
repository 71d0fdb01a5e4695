//! Logs failed trace exports, once per outage. The SDK discards its exporter's errors.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use multibeam_text::with_hint;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::{OTelSdkError, OTelSdkResult};
use opentelemetry_sdk::trace::{SpanData, SpanExporter};

/// Whether the latest export has failed. Clones share the state.
#[derive(Clone, Debug, Default)]
pub(super) struct OutageLog(Arc<AtomicBool>);

impl OutageLog {
    /// Logs the start of an outage. It is an error, because most commands do not log warnings.
    pub(super) fn record_failure(&self, error: &OTelSdkError) {
        if !self.0.swap(true, Ordering::Relaxed) {
            let message = with_hint(
                format!("cannot export traces: {error}"),
                "check OTEL_EXPORTER_OTLP_ENDPOINT, the collector's certificate, and network policies; without TLS, \
                 the address needs http://",
            );
            tracing::error!("{message}");
        }
    }

    fn record_success(&self) {
        if self.0.swap(false, Ordering::Relaxed) {
            tracing::info!("traces are exported again");
        }
    }
}

/// An exporter that records the outcome of each export in an [`OutageLog`].
#[derive(Debug)]
pub(super) struct LoggingExporter<E>(pub(super) E, pub(super) OutageLog);

impl<E: SpanExporter> SpanExporter for LoggingExporter<E> {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let result = self.0.export(batch).await;
        result
            .inspect(|()| self.1.record_success())
            .inspect_err(|error| self.1.record_failure(error))
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.0.shutdown_with_timeout(timeout)
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.0.set_resource(resource);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An exporter that fails while its value is true.
    #[derive(Debug)]
    struct FakeExporter(bool);

    impl SpanExporter for FakeExporter {
        async fn export(&self, _: Vec<SpanData>) -> OTelSdkResult {
            if self.0 { Err(OTelSdkError::InternalFailure("refused".to_owned())) } else { Ok(()) }
        }
    }

    #[tokio::test]
    async fn each_outage_is_logged_once() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt().with_writer(file.reopen().unwrap()).finish();
        let _guard = tracing::subscriber::set_default(subscriber);
        let log = OutageLog::default();
        for fails in [false, true, true, true, false, false, true, true] {
            let result = LoggingExporter(FakeExporter(fails), log.clone()).export(Vec::new()).await;
            assert_eq!(result.is_err(), fails);
        }
        let text = std::fs::read_to_string(file.path()).unwrap();
        let is_failure = text.lines().map(|line| line.contains("cannot export traces"));
        assert_eq!(is_failure.collect::<Vec<_>>(), [true, false, true], "{text}");
    }
}
