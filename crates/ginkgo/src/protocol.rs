//! The messages between a suite process and its server: plain HTTP with JSON bodies, which
//! `internal/parallel_support` of Ginkgo uses with `GINKGO_PARALLEL_PROTOCOL=HTTP`. The module `rpc` translates
//! Ginkgo's default protocol into these messages.

mod body;
mod header;
mod peer;
pub mod rpc;

use std::str;

use bytes::Bytes;
use multibeam_text::Hinted;
use serde::Deserialize;
use serde_json::value::RawValue;
use thiserror::Error;

pub use self::body::{BodyBuffer, ReceivedBody};
pub use self::header::{PreRunStats, SuiteHeader};
pub use self::peer::{Message, MessageError, PeerProtocol, UnknownProtocol};
use crate::spec::{SpecHeader, SpecState};

/// The `/counter` index that means "no more groups" (a group is one spec, or an Ordered container). It is out of range
/// even for a process with more groups than expected.
pub const NO_MORE_GROUPS: u32 = i32::MAX.cast_unsigned();

/// Whether the body of a request to `path` is a report with spec output, and so may contain secrets.
pub fn carries_report(path: &str) -> bool {
    matches!(path, "/did-run" | "/suite-did-end" | "/progress-report")
}

/// A request from a suite process. In answers, HTTP 425 ([`Answer::TooEarly`]) means "ask again", and 410
/// ([`Answer::Gone`]) means "there will never be an answer".
#[derive(Debug, Clone)]
pub enum Request {
    /// Sent once at the start. With any answer but [`Answer::Ok`], the process exits with status 1.
    Up,
    /// The suite as this process sees it, without spec reports.
    SuiteWillBegin(SuiteReport),
    /// The last message, with the spec reports of this process.
    SuiteDidEnd(SuiteReport),
    /// From process 1, if the suite has ReportBeforeSuite nodes.
    ReportBeforeSuiteCompleted(SpecState),
    /// The other processes wait for process 1's ReportBeforeSuite nodes. Answer with [`Answer::state`], 425, or 410.
    ReportBeforeSuiteState,
    /// From process 1: the state and data of its before-suite.
    BeforeSuiteCompleted(BeforeSuite),
    /// The other processes wait for process 1's before-suite. Answer with [`BeforeSuite::answer`], 425, or 410.
    BeforeSuiteState,
    /// Which execution group to run next. Answer with [`Answer::counter`] or 425. Go's client may repeat the
    /// request on a new connection, and must then get the same index.
    Counter,
    /// A spec or suite node ended, or was skipped. The process waits for the answer.
    DidRun(SpecReport),
    /// The output of process 1's own part of a synchronized suite node. Any answer but [`Answer::Ok`] kills
    /// the process.
    EmitOutput(Bytes),
    /// A `types.ProgressReport`, as sent.
    ProgressReport(Bytes),
    /// Process 1 asks whether all other processes have finished, before its serial groups and in its after-suite. The
    /// process starts the serial groups after any answer but 425, and also if the connection breaks.
    HaveNonprimaryProcsFinished,
    /// From process 1, for each ReportAfterSuite node. Answer with a report, 425, or 410.
    AggregatedNonprimaryProcsReport,
    /// Sent every 500 ms, and since 2.9.4 also before each node. 410 stops the process; other answers do not.
    ShouldAbort,
    /// The process asks to abort the run, because a spec failed in fail-fast mode or called `AbortSuite()`.
    Abort,
}

/// Why a request cannot be read.
#[derive(Debug, Error, Hinted)]
pub enum ProtocolError {
    /// There is no such endpoint.
    #[message("expected an endpoint of Ginkgo's parallel protocol, got {method} {path}")]
    #[hint(
        "the suite may have been built with a Ginkgo that is too new for this version of multibeam"
    )]
    UnknownEndpoint {
        /// HTTP method.
        method: String,
        /// Path after the process number.
        path: String,
    },
    /// The body is wrong for the endpoint.
    #[message("expected the JSON body of a request to {path}")]
    Body {
        /// Path after the process number.
        path: &'static str,
        /// The error of the parser.
        #[source]
        source: serde_json::Error,
    },
}

impl Request {
    /// Parses a request. `path` is the endpoint, such as `/counter`, without the URL prefix that identifies the
    /// process.
    ///
    /// # Errors
    /// [`ProtocolError`] if the endpoint is unknown, or the body is wrong for it.
    pub fn parse(method: &str, path: &str, body: Bytes) -> Result<Self, ProtocolError> {
        Ok(match (method, path) {
            ("GET", "/up") => Self::Up,
            ("POST", "/suite-will-begin") => {
                let (report, identities) = peer::unwrap_first_report(body)?;
                let report = SuiteReport::parse("/suite-will-begin", report)?;
                Self::SuiteWillBegin(SuiteReport { spec_identities: identities, ..report })
            }
            ("POST", "/suite-did-end") => {
                Self::SuiteDidEnd(SuiteReport::parse("/suite-did-end", body)?)
            }
            ("POST", "/report-before-suite-completed") => Self::ReportBeforeSuiteCompleted(
                parse_json::<Option<SpecState>>("/report-before-suite-completed", &body)?
                    .unwrap_or_default(),
            ),
            ("GET", "/report-before-suite-state") => Self::ReportBeforeSuiteState,
            ("POST", "/before-suite-completed") => {
                Self::BeforeSuiteCompleted(BeforeSuite::parse(body)?)
            }
            ("GET", "/before-suite-state") => Self::BeforeSuiteState,
            ("GET", "/counter") => Self::Counter,
            ("POST", "/did-run") => Self::DidRun(SpecReport::parse(body)?),
            ("POST", "/emit-output") => Self::EmitOutput(body),
            ("POST", "/progress-report") => Self::ProgressReport(body),
            ("GET", "/have-nonprimary-procs-finished") => Self::HaveNonprimaryProcsFinished,
            ("GET", "/aggregated-nonprimary-procs-report") => Self::AggregatedNonprimaryProcsReport,
            ("GET", "/abort") => Self::ShouldAbort,
            ("POST", "/abort") => Self::Abort,
            _ => {
                return Err(ProtocolError::UnknownEndpoint {
                    method: method.to_owned(),
                    path: path.to_owned(),
                });
            }
        })
    }

    /// The name for logs and traces.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::SuiteWillBegin(_) => "suite-will-begin",
            Self::SuiteDidEnd(_) => "suite-did-end",
            Self::ReportBeforeSuiteCompleted(_) => "report-before-suite-completed",
            Self::ReportBeforeSuiteState => "report-before-suite-state",
            Self::BeforeSuiteCompleted(_) => "before-suite-completed",
            Self::BeforeSuiteState => "before-suite-state",
            Self::Counter => "counter",
            Self::DidRun(_) => "did-run",
            Self::EmitOutput(_) => "emit-output",
            Self::ProgressReport(_) => "progress-report",
            Self::HaveNonprimaryProcsFinished => "have-nonprimary-procs-finished",
            Self::AggregatedNonprimaryProcsReport => "aggregated-nonprimary-procs-report",
            Self::ShouldAbort => "should-abort",
            Self::Abort => "abort",
        }
    }

    /// Whether the process repeats the request after 50 ms if the answer is 425.
    pub fn is_polled(&self) -> bool {
        matches!(
            self,
            Self::ReportBeforeSuiteState
                | Self::BeforeSuiteState
                | Self::Counter
                | Self::HaveNonprimaryProcsFinished
                | Self::AggregatedNonprimaryProcsReport
                | Self::ShouldAbort
        )
    }
}

/// All answers of the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// 200 without a body.
    Ok,
    /// 200 with a JSON body.
    Json(Bytes),
    /// 425: ask again in 50 ms.
    TooEarly,
    /// 410: there will never be an answer. For `GET /abort`, it means: stop now.
    Gone,
}

impl Answer {
    /// The answer to [`Request::Counter`]. [`PeerProtocol::adapt_counter_answer`] converts it to the format that the
    /// process's Ginkgo version expects.
    pub fn counter(index: u32) -> Self {
        Self::Json(format!("{{\"Index\":{index}}}").into())
    }

    /// The answer to [`Request::ReportBeforeSuiteState`].
    pub fn state(state: SpecState) -> Self {
        match state {
            SpecState::Invalid => Self::Json(Bytes::from_static(b"null")),
            state => Self::Json(format!("\"{state}\"").into()),
        }
    }

    /// An empty report, for [`Request::AggregatedNonprimaryProcsReport`]. When process 1 adds it to its own
    /// report (see [`Report::add`](crate::report::Report::add)), nothing changes.
    pub fn no_report() -> Self {
        Self::Json(Bytes::from_static(
            br#"{"SuiteSucceeded":true,"StartTime":"9999-12-30T00:00:00Z"}"#,
        ))
    }

    /// HTTP status code.
    pub fn status(&self) -> u16 {
        match self {
            Self::Ok | Self::Json(_) => 200,
            Self::TooEarly => 425,
            Self::Gone => 410,
        }
    }

    /// HTTP body.
    pub fn into_body(self) -> Bytes {
        match self {
            Self::Json(body) => body,
            Self::Ok | Self::TooEarly | Self::Gone => Bytes::new(),
        }
    }
}

/// The outcome of process 1's before-suite.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BeforeSuite {
    /// How the before-suite ended. Failures are passed on as well.
    pub state: SpecState,
    /// The JSON as sent, including the data.
    pub raw: Bytes,
}

impl BeforeSuite {
    /// Reads `{"Data": base64 or null, "State": "passed"}`.
    ///
    /// # Errors
    /// [`ProtocolError::Body`].
    pub fn parse(raw: Bytes) -> Result<Self, ProtocolError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Fields {
            state: Option<SpecState>,
        }
        let fields: Fields = parse_json("/before-suite-completed", &raw)?;
        Ok(Self { state: fields.state.unwrap_or_default(), raw })
    }

    /// The result of a before-suite that was interrupted.
    pub fn interrupted() -> Self {
        let raw = Bytes::from_static(br#"{"Data":null,"State":"interrupted"}"#);
        Self { state: SpecState::Interrupted, raw }
    }

    /// The answer for the other processes.
    pub fn answer(&self) -> Answer {
        Answer::Json(self.raw.clone())
    }
}

/// A `types.SpecReport` exactly as sent, and the fields of it that a run needs.
#[derive(Debug, Clone)]
pub struct SpecReport {
    /// The fields that a run needs.
    pub header: SpecHeader,
    /// The JSON as sent.
    pub raw: Bytes,
}

impl SpecReport {
    /// Reads a report.
    ///
    /// # Errors
    /// [`ProtocolError::Body`].
    pub fn parse(raw: Bytes) -> Result<Self, ProtocolError> {
        Ok(Self { header: parse_json("/did-run", &raw)?, raw })
    }
}

/// A `types.Report` exactly as sent, and its fields except the spec reports.
#[derive(Debug, Clone)]
pub struct SuiteReport {
    /// Everything but the spec reports.
    pub header: SuiteHeader,
    /// The JSON as sent.
    pub raw: Bytes,
    path: &'static str,
    spec_identities: Option<Vec<String>>,
}

impl SuiteReport {
    pub(crate) fn parse(path: &'static str, raw: Bytes) -> Result<Self, ProtocolError> {
        Ok(Self { header: parse_json(path, &raw)?, raw, path, spec_identities: None })
    }

    /// Each spec of the suite as `text  (location)`. Empty unless this is a `/suite-will-begin` report from Ginkgo 2.37
    /// or later.
    pub fn spec_identities(&self) -> &[String] {
        self.spec_identities.as_deref().unwrap_or_default()
    }

    /// Parses the embedded spec reports, in the order in which the specs ran.
    ///
    /// # Errors
    /// [`ProtocolError::Body`].
    pub fn spec_reports(&self) -> Result<Vec<SpecReport>, ProtocolError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Fields<'a> {
            #[serde(borrow)]
            spec_reports: Option<Vec<&'a RawValue>>,
        }
        let fields: Fields<'_> = parse_json(self.path, &self.raw)?;
        let raw_reports = fields.spec_reports.unwrap_or_default();
        raw_reports
            .into_iter()
            .map(|raw| SpecReport::parse(self.raw.slice_ref(raw.get().as_bytes())))
            .collect()
    }
}

fn parse_json<'a, T: Deserialize<'a>>(
    path: &'static str,
    body: &'a [u8],
) -> Result<T, ProtocolError> {
    serde_json::from_slice(body).map_err(|source| ProtocolError::Body { path, source })
}

#[cfg(test)]
mod tests;
