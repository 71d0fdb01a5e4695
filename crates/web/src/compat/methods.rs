//! Keeps the released names of renamed methods working.

use crate::pages::log::LogTail;
use crate::pages::{LiveDocument, PageUrls};

impl PageUrls {
    /// The log of one spec. A long name is truncated, because servers reject long URLs. The truncated name still
    /// matches the spec.
    pub fn log_of(&self, run: &str, target: usize, spec: &str) -> String {
        self.spec_log(run, target, spec)
    }
}

impl LiveDocument {
    /// The whole page.
    pub fn page(&self, urls: &PageUrls) -> String {
        self.render_page(urls)
    }
}

impl LogTail {
    /// How many specs the log has.
    pub fn specs(&self) -> usize {
        self.spec_count()
    }
}
