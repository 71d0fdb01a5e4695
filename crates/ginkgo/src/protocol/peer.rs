//! Detects which version of Ginkgo's parallel protocol a suite process speaks, from its first report. Ginkgo 2.37 wraps
//! that report, announces each spec, and expects the answer to `/counter` as a bare number.

use bytes::Bytes;
use multibeam_text::Hinted;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use thiserror::Error;

use super::{Answer, ProtocolError, Request, parse_json};
use crate::render::ReportDialect;
use crate::version::Version;

/// The protocol version of one suite process, as far as its messages have shown it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum PeerProtocol {
    /// The process has not reported its suite yet.
    #[default]
    Starting,
    /// The process speaks the protocol of Ginkgo 2.0 to 2.36.
    Before2_37,
    /// The process speaks the protocol of Ginkgo 2.37.
    Since2_37,
}

/// A message of a suite process.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "they are moved once, and few exist at a time")]
pub enum Message {
    /// A request that the server has to handle.
    Request(Request),
    /// The message only has to be acknowledged.
    Notice,
    /// The message is posted to an unknown endpoint. Ginkgo continues whatever the answer is.
    UnknownNotice,
}

/// Why a message cannot be used. The process must then be stopped, because it is unknown which specs it ran.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum MessageError {
    /// The endpoint is unknown.
    #[error("it sends {method} {path}")]
    Endpoint {
        /// HTTP method.
        method: String,
        /// Path after the process number.
        path: String,
    },
    /// The body is malformed for the endpoint.
    #[error("its message to {path} has another form")]
    Form {
        /// Path after the process number.
        path: String,
    },
    /// The process did not understand the answer to `/counter`.
    #[error("it does not understand the answer to /counter")]
    Counter,
    /// The body is too large, and cannot be truncated.
    #[error("its message to {path} is larger than {limit} bytes")]
    TooLarge {
        /// Path after the process number.
        path: String,
        /// The limit, in bytes.
        limit: usize,
    },
}

impl MessageError {
    /// Explains to users why the process cannot continue. `ginkgo` is the version that its suite reports.
    pub fn explain(&self, ginkgo: Option<Version>) -> String {
        match self {
            Self::TooLarge { .. } => self.to_string(),
            _ => UnknownProtocol { ginkgo, detail: self.to_string() }.to_string(),
        }
    }
}

/// A suite does not speak a known protocol. The error message is meant to be printed after the suite's name.
#[derive(Debug, Error, Hinted)]
#[message(
    "it is built with {}, and its parallel protocol is unknown: {detail}",
    ginkgo.map_or_else(|| "a Ginkgo that does not tell its version".to_owned(), |version| format!("Ginkgo {version}"))
)]
#[hint(
    "this Multibeam supports Ginkgo {}.{} to {}.{}; use a newer Multibeam, or build the suite with one of these",
    ReportDialect::OLDEST.major,
    ReportDialect::OLDEST.minor,
    Version::NEWEST.major,
    Version::NEWEST.minor
)]
pub struct UnknownProtocol {
    /// The version that the suite reports itself.
    pub ginkgo: Option<Version>,
    /// The symptom of the mismatch.
    pub detail: String,
}

impl PeerProtocol {
    /// Reads a message of the process. `path` is as for [`Request::parse`].
    ///
    /// # Errors
    /// [`MessageError`] if no known Ginkgo sends this.
    pub fn read(&mut self, method: &str, path: &str, body: Bytes) -> Result<Message, MessageError> {
        if (method, path) == ("POST", "/spec-will-run") {
            return Ok(Message::Notice);
        }
        let malformed = || MessageError::Form { path: path.to_owned() };
        let request = match Request::parse(method, path, body) {
            Ok(request) => request,
            // A POST to an unknown endpoint is ignored only after the first report. Earlier, it could be that report
            // itself, sent by a newer Ginkgo that has renamed the endpoint.
            Err(ProtocolError::UnknownEndpoint { .. })
                if method == "POST" && *self != Self::Starting =>
            {
                return Ok(Message::UnknownNotice);
            }
            Err(ProtocolError::UnknownEndpoint { method, path }) => {
                return Err(MessageError::Endpoint { method, path });
            }
            Err(ProtocolError::Body { .. }) => return Err(malformed()),
        };
        // The parser treats every key as optional, and so accepts any JSON object as an empty report. Check that
        // reports have their essential keys.
        match &request {
            Request::SuiteWillBegin(suite) | Request::SuiteDidEnd(suite)
                if !is_suite_report(&suite.raw) =>
            {
                return Err(malformed());
            }
            Request::SuiteWillBegin(suite) => {
                let is_wrapped = suite.spec_identities.is_some();
                *self = if is_wrapped { Self::Since2_37 } else { Self::Before2_37 };
            }
            Request::SuiteDidEnd(suite) => {
                let mut reasons = suite.header.special_suite_failure_reasons.iter();
                let is_counter_error = |reason: &String| {
                    reason.starts_with("Failed to iterate over specs:\njson: cannot unmarshal")
                };
                if reasons.any(is_counter_error) {
                    return Err(MessageError::Counter);
                }
            }
            Request::DidRun(report) if report.header.leaf_node_type.is_empty() => {
                return Err(malformed());
            }
            _ => {}
        }
        Ok(Message::Request(request))
    }

    /// Converts an [`Answer::counter`] to this protocol version. Other answers are returned unchanged.
    pub fn adapt_counter_answer(self, answer: Answer) -> Answer {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Counter {
            index: u32,
        }
        match (self, &answer) {
            (Self::Since2_37, Answer::Json(body)) => match serde_json::from_slice(body) {
                Ok(Counter { index }) => Answer::Json(index.to_string().into()),
                Err(_) => answer,
            },
            _ => answer,
        }
    }
}

fn is_suite_report(raw: &[u8]) -> bool {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Keys {
        pre_run_stats: Option<IgnoredAny>,
        suite_config: Option<IgnoredAny>,
    }
    serde_json::from_slice::<Keys>(raw)
        .is_ok_and(|keys| keys.pre_run_stats.and(keys.suite_config).is_some())
}

/// Splits a `/suite-will-begin` message into the suite report and, since Ginkgo 2.37, the identities of all specs.
pub(super) fn unwrap_first_report(
    body: Bytes,
) -> Result<(Bytes, Option<Vec<String>>), ProtocolError> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct ReportEnvelope<'a> {
        #[serde(borrow)]
        report: Option<&'a RawValue>,
        spec_identities: Option<Vec<String>>,
    }
    let ReportEnvelope { report, spec_identities } = parse_json("/suite-will-begin", &body)?;
    Ok(match report {
        Some(report) => {
            (body.slice_ref(report.get().as_bytes()), Some(spec_identities.unwrap_or_default()))
        }
        None => (body, None),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SUITE: &str = r#"{"PreRunStats":{"TotalSpecs":1},"SuiteConfig":{"RandomSeed":7}}"#;

    fn post(peer: &mut PeerProtocol, path: &str, body: &str) -> Result<Message, MessageError> {
        peer.read("POST", path, Bytes::copy_from_slice(body.as_bytes()))
    }

    #[test]
    fn the_first_report_decides_how_the_counter_is_answered() {
        let wrapped = format!(r#"{{"Report":{SUITE},"SpecIdentities":["a  (a.go:1)"]}}"#);
        for (body, identities, counter) in [(SUITE, 0, r#"{"Index":7}"#), (&wrapped, 1, "7")] {
            let mut peer = PeerProtocol::default();
            let read = post(&mut peer, "/suite-will-begin", body);
            let Ok(Message::Request(Request::SuiteWillBegin(suite))) = read else {
                panic!("{read:?}")
            };
            assert_eq!(suite.raw, SUITE.as_bytes());
            assert_eq!(suite.header.suite_config.random_seed, 7);
            assert_eq!(suite.spec_identities().len(), identities);
            assert_eq!(peer.adapt_counter_answer(Answer::counter(7)).into_body(), counter);
            assert_eq!(peer.adapt_counter_answer(Answer::TooEarly), Answer::TooEarly);
        }
    }

    #[test]
    fn only_harmless_unknown_messages_are_ignored() {
        let mut peer = PeerProtocol::Since2_37;
        assert!(matches!(post(&mut peer, "/spec-will-run", "{}"), Ok(Message::Notice)));
        assert!(matches!(post(&mut peer, "/new", "{}"), Ok(Message::UnknownNotice)));
        assert!(peer.read("GET", "/new", Bytes::new()).is_err());
        assert!(post(&mut PeerProtocol::Starting, "/new", "{}").is_err());
        for path in ["/suite-will-begin", "/suite-did-end", "/did-run"] {
            let read = post(&mut peer, path, r#"{"Message":{"LeafNodeType":"It"}}"#);
            assert!(matches!(read, Err(MessageError::Form { .. })), "{path}");
        }
    }
}
