//! Backward-compatible wrappers for the API of earlier releases.

mod methods;

use std::path::PathBuf;

use crate::catalog::Lists;

impl Lists {
    /// The cache path for the test list that a suite of this version prints. `None` if the list is built in or already
    /// cached, or if the version is not exactly a release: a vendor's build may have other tests.
    #[must_use]
    pub fn place_for(&self, version: &str) -> Option<PathBuf> {
        self.cache_entry(version, false)
            .filter(|(_, cached)| cached.is_none())
            .map(|(path, _)| path)
    }
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod root_names {
    pub use crate::evidence::EvidenceKind as Kind;
    pub use crate::request::LinkResponses as Online;
    pub use crate::verify::{VerificationReport as Checked, release_needing_list as lacking_list};
}

pub(crate) mod catalog_names {
    pub use crate::catalog::OutdatedLists as Outdated;
}

pub(crate) mod catalog_diff_names {
    pub use crate::catalog::diff::RenamedTest as Renamed;
}

pub(crate) mod junit_names {
    pub use crate::junit::{FailedCaseText as Printed, JunitCaseCounts as Counted};
}

pub(crate) mod limits_names {
    pub use crate::limits::{
        MAX_ARCHIVE_BYTES as ARCHIVE, MAX_CASES as CASES, MAX_COMPRESSION_RATIO as RATIO,
        MAX_ENTRIES as ENTRIES, MAX_ENTRY_HEADER_BYTES as HEADERS,
        MAX_FAILURE_TEXT_BYTES as FAILURE_TEXT, MAX_LINE_BYTES as LINE,
        MAX_MESSAGE_BYTES as MESSAGE, MAX_OUTPUT_TEXT_BYTES as OUTPUT_TEXT,
        MAX_SMALL_FILE_BYTES as SMALL_FILE, MAX_SUITES as SUITES,
        MAX_TOTAL_NAME_BYTES as NAME_BYTES, MAX_TOTAL_PATH_BYTES as PATHS,
        MAX_TOTAL_TEXT_BYTES as TEXTS, MAX_XML_TAG_BYTES as XML_PIECE,
        RATIO_EXEMPT_BYTES as RATIO_FROM,
    };
}

pub(crate) mod product_names {
    pub use crate::product::{
        non_http_scheme as other_scheme, non_vector_extension as other_graphic,
    };
}
