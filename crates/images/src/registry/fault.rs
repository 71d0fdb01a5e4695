//! Why a registry does not do what it is asked, and whether asking again helps.

use std::time::Duration;

use multibeam_text::internal::root_cause;
use serde::Deserialize;

use super::access::{EXTRA_CA, PLAIN_HTTP};

/// How often a registry is asked, if it is busy or the connection breaks.
const TRIES: u32 = 6;

/// How often a connection is tried that fails at once.
const CONNECT_TRIES: u32 = 5;

/// How often something is tried that took all its time.
const SLOW_TRIES: u32 = 2;

/// How often a registry is asked that limits requests. registry.k8s.io counts them in windows of 30 s.
const THROTTLED_TRIES: u32 = 9;

/// The pause before the second try. Each later one is twice as long.
const PAUSE: Duration = Duration::from_millis(250);

/// How long all pauses of one request may be. A registry that asks for more is not waited for.
const PAUSES: Duration = Duration::from_secs(180);

/// The length of an answer that is shown.
const SHOWN: usize = 400;

/// Why a request failed.
#[derive(Debug)]
pub(super) struct Fault {
    pub(super) kind: Kind,
    /// Without URLs.
    pub(super) why: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// There is no such thing.
    Gone,
    /// The login is missing or wrong.
    Refused,
    /// Forbidden by a server that knows no logins.
    Blocked,
    /// Too many requests, with the time that the server asks for.
    Throttled(Option<Duration>),
    /// An error of the server.
    Busy,
    /// There is no connection.
    Unreachable,
    /// There is no connection, or no answer, in time.
    Slow,
    /// One side does not accept the certificate of the other.
    Untrusted,
    /// The server does not speak TLS.
    NoTls,
    /// The connection broke.
    Cut,
    /// Everything else.
    Other,
}

/// The failed tries of one request.
#[derive(Default)]
pub(super) struct Tries {
    failed: u32,
    paused: Duration,
}

// === impl Fault ===

impl Fault {
    pub(super) fn new(kind: Kind, why: impl ToString) -> Self {
        Self { kind, why: why.to_string() }
    }

    pub(super) fn silent(kind: Kind, limit: Duration) -> Self {
        Self::new(kind, format!("no answer within {} s", limit.as_secs()))
    }

    /// A request that got no answer, from a registry or from a host that it named.
    pub(super) fn unanswered(error: &reqwest::Error, registry: &str) -> Self {
        // The outer causes tell of the client's parts, and contain URLs.
        let why = root_cause(error);
        // The errors of TLS come wrapped in those of I/O, which do not give them away as causes.
        if why.contains("InvalidContentType") {
            let hint = format!("set {PLAIN_HTTP}={registry} to allow plain HTTP for this registry");
            return Self::new(Kind::NoTls, format!("it answers without TLS (hint: {hint})"));
        }
        let (what, hint) = if why.contains("UnknownIssuer") || why.contains("CaUsedAsEndEntity") {
            let hint = format!(
                "set {EXTRA_CA} to a file with the certificate or its CA, or copy that to \
                 /etc/docker/certs.d/{registry}/ca.crt"
            );
            ("its certificate is not trusted".to_owned(), hint)
        } else if why.contains("not valid for name") || why.contains("NotValidForName") {
            (why, "it needs this name or address in its subjectAltName".to_owned())
        } else if why.contains("invalid peer certificate") {
            (why, "check the certificate of the registry, and the clock".to_owned())
        } else if why.contains("fatal alert") && why.contains("Certificate") {
            let hint =
                format!("put client.cert and client.key into /etc/docker/certs.d/{registry}");
            (format!("it requires a trusted client certificate: {why}"), hint)
        } else {
            return match (error.is_connect(), error.is_timeout()) {
                (true, true) => Self::new(Kind::Slow, "no connection in time"),
                (true, false) => Self::new(Kind::Unreachable, why),
                (false, _) => Self::new(Kind::Cut, why),
            };
        };
        Self::new(Kind::Untrusted, format!("{what} (hint: {hint})"))
    }

    /// An answer with an error. `has_logins` says whether its server takes any.
    pub(super) fn from_status(
        code: u16,
        retry_after: Option<Duration>,
        text: &str,
        has_logins: bool,
    ) -> Self {
        let kind = match code {
            404 => Kind::Gone,
            401 | 403 if has_logins => Kind::Refused,
            403 => Kind::Blocked,
            429 => Kind::Throttled(retry_after),
            408 | 500 | 502..=599 => Kind::Busy,
            _ => Kind::Other,
        };
        let text: String = text.chars().take(SHOWN).collect();
        let text = if text.is_empty() { text } else { format!(", {text}") };
        let asked = retry_after.map(|time| format!(" (it asks to wait {} s)", time.as_secs()));
        Self::new(kind, format!("status {code}{text}{}", asked.unwrap_or_default()))
    }

    /// Says which other host the fault is from.
    pub(super) fn at(self, place: &str) -> Self {
        Self { why: format!("{place}: {}", self.why), ..self }
    }
}

// === impl Tries ===

impl Tries {
    /// Counts a failure, and gives the pause before the next try, if there should be one.
    pub(super) fn pause_after(&mut self, kind: Kind) -> Option<Duration> {
        let most = match kind {
            Kind::Busy | Kind::Cut => TRIES,
            Kind::Unreachable => CONNECT_TRIES,
            Kind::Slow => SLOW_TRIES,
            Kind::Throttled(_) => THROTTLED_TRIES,
            _ => 1,
        };
        self.failed += 1;
        if self.failed >= most {
            return None;
        }
        let asked = if let Kind::Throttled(asked) = kind { asked } else { None };
        let pause = (PAUSE * (1 << (self.failed - 1))).max(asked.unwrap_or_default());
        self.paused = self.paused.saturating_add(pause);
        (self.paused <= PAUSES).then_some(pause)
    }
}

/// What a registry says in the body of an error, on one line. Of a web page, nothing.
pub(super) fn said(body: &[u8]) -> String {
    #[derive(Deserialize)]
    struct Envelope {
        errors: Vec<Entry>,
    }
    #[derive(Deserialize)]
    struct Entry {
        code: Option<String>,
        message: Option<String>,
        detail: Option<serde_json::Value>,
    }
    let text = match serde_json::from_slice::<Envelope>(body) {
        Ok(Envelope { errors }) => {
            let one = |entry: Entry| {
                let detail = entry.detail.and_then(|detail| Some(detail.as_str()?.to_owned()));
                let parts = [entry.code, entry.message, detail].into_iter().flatten();
                parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ")
            };
            errors.into_iter().map(one).collect::<Vec<_>>().join("; ")
        }
        Err(_) if body.trim_ascii_start().starts_with(b"<") => String::new(),
        Err(_) => String::from_utf8_lossy(body).into_owned(),
    };
    let words = text.split(|c: char| c.is_whitespace() || c.is_control());
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pauses(kind: Kind) -> Vec<Duration> {
        let mut tries = Tries::default();
        std::iter::from_fn(|| tries.pause_after(kind)).collect()
    }

    #[test]
    fn only_what_passes_is_tried_again_and_not_for_ever() {
        assert_eq!(pauses(Kind::Busy).iter().sum::<Duration>(), Duration::from_millis(7750));
        assert!(pauses(Kind::Throttled(None)).iter().sum::<Duration>() > Duration::from_secs(60));
        let asking = |seconds| pauses(Kind::Throttled(Some(Duration::from_secs(seconds))));
        assert_eq!(asking(90), [Duration::from_secs(90); 2]);
        assert!(asking(u64::MAX).is_empty());
        for kind in [Kind::Gone, Kind::Refused, Kind::Blocked, Kind::Untrusted, Kind::NoTls] {
            assert!(pauses(kind).is_empty());
        }
    }

    #[test]
    fn errors_are_shown_on_one_line_and_pages_not_at_all() {
        let json =
            br#"{"errors":[{"code":"DENIED","message":"no\nroom","detail":{}},{"detail":"x"}]}"#;
        assert_eq!(said(json), "DENIED: no room; x");
        assert_eq!(said(b"slow \x1b down\n"), "slow down");
        assert_eq!(said(b"\n<html>403</html>"), "");
    }
}
