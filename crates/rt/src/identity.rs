//! The role and name of a peer, as encoded in its certificate.
//!
//! A certificate names its holder in one subject alternative name of the form
//! `multibeam://role/<role>/<kind>/<name>`, where the kind is `cluster` for a worker (the name is
//! that of its cluster) and `name` otherwise. The name is percent-encoded.

use std::fmt;
use std::str::FromStr;

use multibeam_text::{Hinted, percent_encode};
use rustls::pki_types::CertificateDer;

/// The role of a service or person.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Decides what runs where.
    Coordinator,
    /// Stores the decisions and results of runs.
    Aggregator,
    /// Runs suites next to one cluster.
    Worker,
    /// Submits runs and reads results.
    User,
}

impl Role {
    /// All roles.
    pub const ALL: [Self; 4] = [Self::Coordinator, Self::Aggregator, Self::Worker, Self::User];

    /// The role's name in certificates and file names.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Coordinator => "coordinator",
            Self::Aggregator => "aggregator",
            Self::Worker => "worker",
            Self::User => "user",
        }
    }

    fn kind(self) -> &'static str {
        match self {
            Self::Worker => "cluster",
            Self::Coordinator | Self::Aggregator | Self::User => "name",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The error for a string that is not the name of a role.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown role `{word}`, expected coordinator, aggregator, worker, or user")]
pub struct UnknownRole {
    /// The string that could not be parsed.
    pub word: String,
}

impl FromStr for Role {
    type Err = UnknownRole;

    fn from_str(word: &str) -> Result<Self, UnknownRole> {
        Self::ALL
            .into_iter()
            .find(|role| role.as_str() == word)
            .ok_or_else(|| UnknownRole { word: word.to_owned() })
    }
}

/// The holder of a certificate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Identity {
    /// The holder's role.
    pub role: Role,
    /// The holder's name; for a worker, the name of its cluster.
    pub name: String,
}

/// A certificate does not identify its holder.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Hinted)]
pub enum IdentityError {
    /// The certificate is not an X.509 certificate.
    #[message("damaged certificate")]
    Damaged(#[source] webpki::Error),
    /// The certificate does not have exactly one name that begins with `multibeam://`.
    #[message(
        "the certificate has {found} subject alternative names that begin with `multibeam://`, expected one"
    )]
    #[hint("generate certificates with `multibeam pki`")]
    Count {
        /// How many there are.
        found: usize,
    },
    /// The name cannot be read.
    #[message(
        "`{uri}` does not name a holder, expected multibeam://role/<role>/<name or cluster>/<name>"
    )]
    Malformed {
        /// The name.
        uri: String,
    },
}

const SCHEME: &str = "multibeam://";

impl Identity {
    /// The subject alternative name for this holder.
    pub(crate) fn to_uri(&self) -> String {
        let role = self.role;
        let kind = self.role.kind();
        format!("{SCHEME}role/{role}/{kind}/{}", percent_encode(&self.name))
    }

    /// Parses the output of [`Identity::to_uri`].
    ///
    /// # Errors
    /// If the URI has another form.
    pub(crate) fn from_uri(uri: &str) -> Result<Self, IdentityError> {
        let parse = || {
            let mut parts = uri.strip_prefix(SCHEME)?.strip_prefix("role/")?.split('/');
            let role: Role = parts.next()?.parse().ok()?;
            let kind = parts.next()?;
            let name = percent_decode(parts.next()?)?;
            let rest = parts.next();
            (kind == role.kind() && !name.is_empty() && rest.is_none())
                .then_some(Self { role, name })
        };
        parse().ok_or_else(|| IdentityError::Malformed { uri: uri.to_owned() })
    }

    /// The holder of a certificate. This does not check whether the certificate can be trusted: the TLS
    /// handshake does that.
    ///
    /// # Errors
    /// If it does not have exactly one name that begins with `multibeam://`.
    pub fn from_certificate(certificate: &CertificateDer<'_>) -> Result<Self, IdentityError> {
        let certificate =
            webpki::EndEntityCert::try_from(certificate).map_err(IdentityError::Damaged)?;
        let uris: Vec<&str> =
            certificate.valid_uri_names().filter(|uri| uri.starts_with(SCHEME)).collect();
        match uris[..] {
            [uri] => Self::from_uri(uri),
            _ => Err(IdentityError::Count { found: uris.len() }),
        }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.role, self.name)
    }
}

fn percent_decode(text: &str) -> Option<String> {
    let name = percent_encoding::percent_decode_str(text).decode_utf8().ok()?;
    // The decoder keeps a `%` that begins no escape.
    let is_escape = |rest: &str| {
        rest.get(..2).is_some_and(|hex| hex.bytes().all(|digit| digit.is_ascii_hexdigit()))
    };
    text.split('%').skip(1).all(is_escape).then(|| name.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identities_round_trip_through_their_uri() {
        for role in Role::ALL {
            for name in ["v1-36-a", "a/b c%", "Köln", "../.."] {
                let identity = Identity { role, name: name.to_owned() };
                let uri = identity.to_uri();
                assert!(uri.is_ascii(), "{uri}");
                assert_eq!(Identity::from_uri(&uri), Ok(identity));
            }
        }
        let worker = Identity { role: Role::Worker, name: "blue".to_owned() };
        assert_eq!(worker.to_uri(), "multibeam://role/worker/cluster/blue");
    }

    #[test]
    fn other_forms_are_refused() {
        for uri in [
            "",
            "https://role/worker/cluster/a",
            "multibeam://role/worker/name/a",
            "multibeam://role/user/cluster/a",
            "multibeam://role/root/name/a",
            "multibeam://role/user/name/",
            "multibeam://role/user/name",
            "multibeam://role/user/name/a/b",
            "multibeam://role/user/name/%",
            "multibeam://role/user/name/%+1",
            "multibeam://role/user/name/%FF",
        ] {
            assert!(Identity::from_uri(uri).is_err(), "{uri}");
        }
    }
}
