//! Reads OpenTelemetry's environment variables for traces. They are often set for a whole host, so they never make a
//! command fail: problems are only warnings.

use multibeam_text::with_hint;

/// Where traces go, according to the environment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Collector {
    /// The address of an OTLP collector that speaks gRPC; `None` exports nothing.
    pub endpoint: Option<String>,
    /// Why nothing is exported although an address is set.
    pub warning: Option<String>,
}

impl Collector {
    /// Reads the variables that decide whether and where traces are exported. The exporter reads the others
    /// itself: headers, timeouts, compression, sampling, batches, and the resource.
    pub fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let non_empty = |name: &str| {
            let value = variable(name).map(|value| value.trim().to_owned());
            value.filter(|value| !value.is_empty())
        };
        // The trace-specific variable takes precedence over the general one.
        let otlp_setting = |suffix: &str| {
            let names = [
                format!("OTEL_EXPORTER_OTLP_TRACES_{suffix}"),
                format!("OTEL_EXPORTER_OTLP_{suffix}"),
            ];
            names.into_iter().find_map(|name| non_empty(&name).map(|value| (name, value)))
        };
        let Some((_, endpoint)) = otlp_setting("ENDPOINT") else { return Self::default() };
        if non_empty("OTEL_SDK_DISABLED").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            return Self::default();
        }
        let exporters = non_empty("OTEL_TRACES_EXPORTER").unwrap_or_else(|| "otlp".to_owned());
        let mut exporters = exporters.split(',').map(str::trim);
        if exporters.clone().any(|exporter| exporter == "none") {
            return Self::default();
        }
        if !exporters.any(|exporter| exporter == "otlp") {
            return Self::disabled(
                "OTEL_TRACES_EXPORTER names no supported exporter, expected `otlp`",
            );
        }
        match otlp_setting("PROTOCOL") {
            Some((name, protocol)) if protocol != "grpc" => Self::disabled(&with_hint(
                format!("{name} is `{protocol}`, but traces are exported over gRPC only"),
                "set OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=grpc and OTEL_EXPORTER_OTLP_TRACES_ENDPOINT to the collector's \
                 gRPC port, usually 4317",
            )),
            _ => Self { endpoint: Some(endpoint), warning: None },
        }
    }

    fn disabled(reason: &str) -> Self {
        Self { endpoint: None, warning: Some(format!("no traces are exported: {reason}")) }
    }
}

/// Whether the exporter connects to `endpoint` with TLS. Without a scheme it does, unless a variable turns that off.
pub(super) fn uses_tls(endpoint: &str, variable: impl Fn(&str) -> Option<String>) -> bool {
    match endpoint.split_once("://") {
        Some((scheme, _)) => scheme.eq_ignore_ascii_case("https"),
        None => !variable("OTEL_EXPORTER_OTLP_TRACES_INSECURE")
            .or_else(|| variable("OTEL_EXPORTER_OTLP_INSECURE"))
            .is_some_and(|value| value.eq_ignore_ascii_case("true")),
    }
}

/// Why the exporter of traces cannot be set up.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExporterError {
    #[error("{name}: cannot read {path}: {source}")]
    Read { name: String, path: String, source: std::io::Error },
    #[error(transparent)]
    Build(#[from] opentelemetry_otlp::ExporterBuildError),
}

/// The contents of the TLS files whose paths are in `OTEL_EXPORTER_OTLP_*` variables. The exporter does not read these
/// files itself.
pub(super) struct TlsFiles {
    /// The CAs that may have signed the collector's certificate.
    pub(super) ca_certificates: Option<Vec<u8>>,
    /// The client certificate and its key.
    pub(super) identity: Option<(Vec<u8>, Vec<u8>)>,
}

impl TlsFiles {
    /// Reads the files that the variables name.
    ///
    /// # Errors
    /// If a file cannot be read. The error names the variable.
    pub(super) fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, ExporterError> {
        let file = |suffix: &str| {
            let names = [
                format!("OTEL_EXPORTER_OTLP_TRACES_{suffix}"),
                format!("OTEL_EXPORTER_OTLP_{suffix}"),
            ];
            let named = names.into_iter().find_map(|name| {
                let path = variable(&name).filter(|path| !path.is_empty())?;
                Some((name, path))
            });
            let Some((name, path)) = named else { return Ok(None) };
            std::fs::read(&path).map(Some).map_err(|source| ExporterError::Read {
                name,
                path,
                source,
            })
        };
        let ca_certificates = file("CERTIFICATE")?;
        let identity = file("CLIENT_CERTIFICATE")?.zip(file("CLIENT_KEY")?);
        Ok(Self { ca_certificates, identity })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn collector(variables: &[(&str, &str)]) -> Collector {
        Collector::from_variables(|name| {
            let entry = variables.iter().find(|(key, _)| *key == name);
            entry.map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn an_address_without_a_scheme_uses_tls_unless_it_is_insecure() {
        for (endpoint, insecure, expected) in [
            ("https://a:4317", "true", true),
            ("http://a:4317", "false", false),
            ("a:4317", "", true),
            ("a:4317", "TRUE", false),
        ] {
            let variable =
                |name: &str| (name == "OTEL_EXPORTER_OTLP_INSECURE").then(|| insecure.to_owned());
            assert_eq!(uses_tls(endpoint, variable), expected, "{endpoint} {insecure}");
        }
    }

    #[test]
    fn variables_decide_whether_and_where_traces_go() {
        const ALL: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
        const TRACES: &str = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT";
        const A: &str = "http://a:4317";
        const B: &str = "https://b:4317";
        type Case = (&'static [(&'static str, &'static str)], Option<&'static str>, &'static str);
        let cases: &[Case] = &[
            (&[], None, ""),
            (&[(ALL, "")], None, ""),
            (&[(ALL, A)], Some(A), ""),
            (&[(TRACES, B)], Some(B), ""),
            (&[(ALL, A), (TRACES, B)], Some(B), ""),
            (&[(ALL, A), (TRACES, "")], Some(A), ""),
            (&[(ALL, A), ("OTEL_SDK_DISABLED", "TRUE")], None, ""),
            (&[(ALL, A), ("OTEL_SDK_DISABLED", "no")], Some(A), ""),
            (&[(ALL, A), ("OTEL_TRACES_EXPORTER", "none")], None, ""),
            (&[(ALL, A), ("OTEL_TRACES_EXPORTER", "console, otlp")], Some(A), ""),
            (&[(ALL, A), ("OTEL_TRACES_EXPORTER", "zipkin")], None, "OTEL_TRACES_EXPORTER"),
            (&[("OTEL_TRACES_EXPORTER", "zipkin")], None, ""),
            (&[(ALL, A), ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")], Some(A), ""),
            (
                &[(ALL, A), ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf")],
                None,
                "OTEL_EXPORTER_OTLP_PROTOCOL is `http/protobuf`",
            ),
            (
                &[
                    (ALL, A),
                    ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"),
                    ("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "grpc"),
                ],
                Some(A),
                "",
            ),
        ];
        for (variables, endpoint, warning) in cases {
            let actual = collector(variables);
            assert_eq!(actual.endpoint.as_deref(), *endpoint, "{variables:?}");
            assert_eq!(actual.warning.is_some(), !warning.is_empty(), "{variables:?}: {actual:?}");
            assert!(actual.warning.unwrap_or_default().contains(warning), "{variables:?}");
        }
    }
}
