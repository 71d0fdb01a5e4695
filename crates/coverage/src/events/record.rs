//! The fields of an audit event that API coverage needs. All others are skipped, especially request and response
//! bodies, which may contain secrets.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde_json::value::RawValue;

/// Why a line is not an audit event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineError {
    /// It is incomplete: the log was truncated, or is still being written.
    Cut,
    /// It is not JSON.
    Syntax,
    /// It is JSON, but not an audit event.
    Other,
    /// It is too long.
    Long,
}

impl fmt::Display for LineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Cut => "the line ends too early",
            Self::Syntax => "expected JSON",
            Self::Other => "expected an audit event",
            Self::Long => "the line is too long",
        })
    }
}

/// An audit event.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct AuditRecord<'a> {
    #[serde(borrow)]
    pub(crate) api_version: Cow<'a, str>,
    #[serde(borrow, rename = "auditID")]
    pub(crate) audit_id: Cow<'a, str>,
    #[serde(borrow)]
    pub(crate) verb: Cow<'a, str>,
    #[serde(borrow, rename = "requestURI")]
    pub(crate) request_uri: Cow<'a, str>,
    #[serde(borrow)]
    pub(crate) user_agent: Cow<'a, str>,
    #[serde(borrow)]
    pub(crate) request_received_timestamp: Cow<'a, str>,
    pub(crate) response_status: Option<Status>,
    #[serde(borrow)]
    pub(crate) object_ref: Option<ObjectRef<'a>>,
    #[serde(borrow)]
    pub(crate) user: Option<User<'a>>,
    #[serde(borrow, rename = "sourceIPs")]
    pub(crate) source_ips: Option<&'a RawValue>,
}

/// Who sent a request.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct User<'a> {
    #[serde(borrow)]
    pub(crate) username: Cow<'a, str>,
}

/// How a request was answered.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Status {
    pub(crate) code: i64,
}

/// Which object a request was about.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ObjectRef<'a> {
    #[serde(borrow)]
    pub(crate) resource: Cow<'a, str>,
    #[serde(borrow)]
    pub(crate) subresource: Cow<'a, str>,
    #[serde(borrow)]
    pub(crate) name: Cow<'a, str>,
}

impl AuditRecord<'_> {
    /// Whether the parsed JSON object really is an audit event. All fields have defaults, so other objects parse too.
    pub(crate) fn is_event(&self) -> bool {
        // Events inside an `EventList` have no `apiVersion` of their own.
        let is_item = self.api_version.is_empty() && !self.audit_id.is_empty();
        (self.api_version.starts_with("audit.k8s.io/") || is_item) && !self.request_uri.is_empty()
    }

    /// The name of the user who sent the request.
    pub(crate) fn username(&self) -> &str {
        self.user.as_ref().map_or("", |user| &user.username)
    }

    /// The user and the addresses that the request came from.
    pub(crate) fn sender(&self) -> [String; 2] {
        [self.username(), self.source_ips.map_or("", RawValue::get)].map(str::to_owned)
    }

    /// The namespace of the service account that sent the request, if one did.
    pub(crate) fn service_account_namespace(&self) -> Option<&str> {
        Some(self.username().strip_prefix("system:serviceaccount:")?.split_once(':')?.0)
    }

    /// When the request arrived, in nanoseconds since 1970.
    pub(crate) fn time(&self) -> Option<i64> {
        let time: jiff::Timestamp = self.request_received_timestamp.parse().ok()?;
        time.as_nanosecond().try_into().ok()
    }

    /// The namespace that the request created.
    pub(crate) fn created_namespace(&self) -> Option<&str> {
        if self.verb != "create" {
            return None;
        }
        let object = self.object_ref.as_ref()?;
        let created = self.response_status.as_ref().is_some_and(|status| status.code == 201);
        let is_namespace = object.resource == "namespaces" && object.subresource.is_empty();
        Some(&*object.name).filter(|name| created && is_namespace && !name.is_empty())
    }

    /// A hash that identifies a request: all audit events of one request have the same hash. The audit ID alone would
    /// not be unique, because clients can choose it, so the timestamp is included.
    pub(crate) fn identity_hash(&self) -> u64 {
        // FNV-1a, with MurmurHash3's finalizer to mix all bits. The hashes are stored, so this must not change.
        let bytes = self.audit_id.bytes().chain(self.request_received_timestamp.bytes());
        let mut hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
        });
        for factor in [0xff51_afd7_ed55_8ccd, 0xc4ce_b9fe_1a85_ec53] {
            hash = (hash ^ (hash >> 33)).wrapping_mul(factor);
        }
        hash ^ (hash >> 33)
    }

    /// The minute in which the request arrived, as the decimal number `YYYYMMDDhhmm`; 0 if the event has no timestamp.
    pub(crate) fn minute(&self) -> i64 {
        let digits = self.request_received_timestamp.bytes().take("2026-12-18T17:39".len());
        digits.filter(u8::is_ascii_digit).fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0'))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_some_fields_are_read() {
        let text = r#"{"kind":"Event","apiVersion":"audit.k8s.io/v1","auditID":"a","verb":"create",
            "requestURI":"/api/v1/namespaces","userAgent":"e2e.test \"x\"","unknown":[{}],"requestObject":{"data":"secret"},
            "objectRef":{"resource":"namespaces","name":"pods-1"},"responseStatus":{"metadata":{},"code":201},
            "requestReceivedTimestamp":"2026-12-18T17:39:43.549373Z"}"#;
        let record: AuditRecord<'_> = serde_json::from_str(text).unwrap();
        assert!(record.is_event());
        assert_eq!(record.user_agent, "e2e.test \"x\"");
        assert_eq!(record.created_namespace(), Some("pods-1"));
        assert_eq!(record.minute(), 202_612_181_739);
        assert!(!format!("{record:?}").contains("secret"));
    }

    #[test]
    fn identity_hashes_are_stable() {
        let of = |id: &'static str, time: &'static str| {
            AuditRecord {
                audit_id: id.into(),
                request_received_timestamp: time.into(),
                ..AuditRecord::default()
            }
            .identity_hash()
        };
        assert_eq!(of("a", "2026-12-18T17:39:43.549373Z"), 0xcfe7_64b3_9f15_0ece);
        assert_ne!(of("a", "1"), of("a", "2"));
        assert_ne!(of("a", "1"), of("b", "1"));
    }
}
