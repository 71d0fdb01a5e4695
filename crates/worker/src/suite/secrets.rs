//! The secrets that a suite process has: those in its arguments and variables, and the credentials of its cluster.

use std::borrow::Cow;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use multibeam_kubernetes::Cluster;
use multibeam_model::secrets::Redactor;
use multibeam_redact::Cleaner;

/// Follows the credentials as they are renewed. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Secrets {
    of_suite: Redactor,
    cluster: Option<Cluster>,
    /// The credentials as they were last, and the redactor for them and the suite's secrets.
    last: Arc<Mutex<(Vec<String>, Redactor)>>,
}

impl Secrets {
    pub(crate) fn new(of_suite: Redactor, cluster: Option<Cluster>) -> Self {
        let last = Arc::new(Mutex::new((Vec::new(), of_suite.clone())));
        Self { of_suite, cluster, last }
    }

    /// The redactor for all secrets so far.
    pub(crate) fn current(&self) -> Redactor {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let credentials = self.cluster.as_ref().map(Cluster::secrets).unwrap_or_default();
        if credentials != last.0 {
            last.1 = self.of_suite.with(&credentials);
            last.0 = credentials;
        }
        last.1.clone()
    }

    /// Free text without secrets.
    pub(crate) fn redact<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.current().redact(text)
    }

    /// The JSON of a report without secrets.
    pub(crate) fn redact_report(&self, json: Bytes) -> Bytes {
        match Cleaner::new(&self.current()).report(&json) {
            Cow::Owned(cleaned) => cleaned.into(),
            Cow::Borrowed(_) => json,
        }
    }
}

impl std::fmt::Debug for Secrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.of_suite.fmt(f)
    }
}
