//! Tells a server's fault from an answer to the request, and names the reason of each server that has refused.

use std::error::Error as _;
use std::fmt;

use tonic::{Code, Status};

use crate::backoff::{Recover as _, Recovery, root_cause_message};

/// Whether another server may answer differently. That is so for every error, except an objection to the request.
pub fn is_server_fault(status: &Status) -> bool {
    use Code::{AlreadyExists, FailedPrecondition, InvalidArgument, NotFound, OutOfRange};
    !matches!(
        status.code(),
        InvalidArgument | NotFound | AlreadyExists | FailedPrecondition | OutOfRange
    )
}

/// The latest error of each server, by URL. Servers with the same reason are displayed together.
#[derive(Debug, Default)]
pub struct Refusals(Vec<(String, Status)>);

impl Refusals {
    /// Records a server's error, which replaces its earlier one.
    pub fn record(&mut self, url: &str, status: Status) {
        match self.0.iter_mut().find(|(known, _)| known == url) {
            Some((_, earlier)) => *earlier = status,
            None => self.0.push((url.to_owned(), status)),
        }
    }

    /// The errors, in the order of their servers' first refusals.
    pub fn errors(&self) -> impl Iterator<Item = &Status> {
        self.0.iter().map(|(_, status)| status)
    }

    /// The error for the caller, if every server has answered that a retry cannot help, or a majority denies the caller's
    /// role. A failed connection is never permanent, because even a certificate can be replaced while its server runs.
    pub fn permanent_error(&self) -> Option<Status> {
        let is_permanent =
            |status: &Status| status.source().is_none() && status.recovery() == Recovery::GiveUp;
        let denials = self.errors().filter(|status| status.code() == Code::PermissionDenied);
        if 2 * denials.count() > self.0.len() {
            return Some(Status::permission_denied(self.to_string()));
        }
        if !self.errors().all(is_permanent) {
            return None;
        }
        let first = self.errors().next()?;
        Some(Status::new(first.code(), self.to_string()))
    }

    /// The error for a service that cannot be used for now. `role` is what one of its servers is called.
    pub(super) fn outage(&self, role: &str) -> Status {
        if self.errors().any(|status| status.code() == Code::ResourceExhausted) {
            Status::resource_exhausted(format!("every {role} refuses: {self}"))
        } else {
            Status::unavailable(format!("no {role} answers: {self}"))
        }
    }
}

impl fmt::Display for Refusals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut by_reason: Vec<(String, Vec<&str>)> = Vec::new();
        for (url, status) in &self.0 {
            let reason = root_cause_message(status);
            match by_reason.iter_mut().find(|(known, _)| *known == reason) {
                Some((_, urls)) => urls.push(url),
                None => by_reason.push((reason, vec![url])),
            }
        }
        let texts = by_reason.into_iter().map(|(reason, urls)| match urls.join(", ") {
            urls if urls.is_empty() => reason,
            urls => format!("{urls}: {reason}"),
        });
        f.write_str(&texts.collect::<Vec<_>>().join("; "))
    }
}
