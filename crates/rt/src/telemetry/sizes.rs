//! Caps the sizes that OpenTelemetry's variables ask for. The SDK accepts any number and preallocates its queue and its
//! batch, so a huge number would abort the process.

use opentelemetry_sdk::trace::{
    BatchConfigBuilder, BatchSpanProcessor, SdkTracerProvider, SpanExporter, TracerProviderBuilder,
};

use crate::limits::MAX_TRACE_ITEMS;

const QUEUE: &str = "OTEL_BSP_MAX_QUEUE_SIZE";
const BATCH: &str = "OTEL_BSP_MAX_EXPORT_BATCH_SIZE";
const ATTRIBUTES: &str = "OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT";
const EVENTS: &str = "OTEL_SPAN_EVENT_COUNT_LIMIT";
const LINKS: &str = "OTEL_SPAN_LINK_COUNT_LIMIT";

/// The variables that ask for more than [`MAX_TRACE_ITEMS`].
pub(super) struct OversizedVariables(Vec<&'static str>);

impl OversizedVariables {
    pub(super) fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let is_too_large = |value: String| match value.parse::<u32>() {
            Ok(size) => size > MAX_TRACE_ITEMS,
            Err(error) => *error.kind() == std::num::IntErrorKind::PosOverflow,
        };
        let names = [QUEUE, BATCH, ATTRIBUTES, EVENTS, LINKS].into_iter();
        Self(names.filter(|name| variable(name).is_some_and(is_too_large)).collect())
    }

    /// Builds a batching provider that uses [`MAX_TRACE_ITEMS`] in place of each oversized variable. The SDK reads the
    /// other variables itself.
    pub(super) fn capped_provider_builder(
        &self,
        exporter: impl SpanExporter + 'static,
    ) -> TracerProviderBuilder {
        let mut batches = BatchConfigBuilder::default();
        if self.0.contains(&QUEUE) {
            batches = batches.with_max_queue_size(MAX_TRACE_ITEMS as usize);
        }
        if self.0.contains(&BATCH) {
            batches = batches.with_max_export_batch_size(MAX_TRACE_ITEMS as usize);
        }
        let processor = BatchSpanProcessor::builder(exporter).with_batch_config(batches.build());
        let mut provider = SdkTracerProvider::builder().with_span_processor(processor.build());
        if self.0.contains(&ATTRIBUTES) {
            provider = provider.with_max_attributes_per_span(MAX_TRACE_ITEMS);
        }
        if self.0.contains(&EVENTS) {
            provider = provider.with_max_events_per_span(MAX_TRACE_ITEMS);
        }
        if self.0.contains(&LINKS) {
            provider = provider.with_max_links_per_span(MAX_TRACE_ITEMS);
        }
        provider
    }

    pub(super) fn warning(&self) -> Option<String> {
        let verb = if self.0.len() == 1 { "is" } else { "are" };
        let names = self.0.join(", ");
        (!self.0.is_empty()).then(|| format!("{names} {verb} too large, using {MAX_TRACE_ITEMS}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_numbers_above_the_limit_are_capped() {
        let warning = |names: &[&str], value: &str| {
            OversizedVariables::from_variables(|name| {
                names.contains(&name).then(|| value.to_owned())
            })
            .warning()
        };
        for name in [QUEUE, BATCH, ATTRIBUTES, EVENTS, LINKS] {
            for value in ["", "many", "-1", "0", "65536"] {
                assert_eq!(warning(&[name], value), None, "{name}={value}");
            }
            for value in ["65537", "+2147483647", "9999999999999999999", &"9".repeat(50)] {
                let expected = format!("{name} is too large, using 65536");
                assert_eq!(warning(&[name], value), Some(expected), "{value}");
            }
        }
        let both = format!("{QUEUE}, {BATCH} are too large, using 65536");
        assert_eq!(warning(&[QUEUE, BATCH], "70000"), Some(both));
    }
}
