//! Backward-compatible wrappers for the API of earlier releases.

mod methods;

use std::path::PathBuf;

use crate::catalog::KnownCatalogs;

impl KnownCatalogs {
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
    pub use crate::MinorRelease as Minor;
    pub use crate::evidence::EvidenceKind as Kind;
    pub use crate::request::ClaimedRelease as Claim;
    pub use crate::request::LinkResponses as Online;
    pub use crate::rules::release::certifiable_releases as qualifying_with;
    pub use crate::verify::{VerificationReport as Checked, release_needing_list as lacking_list};
    pub use crate::verify::{claimed_release as claim, urls_to_check as urls};
}

pub(crate) mod catalog_names {
    pub use crate::catalog::OutdatedLists as Outdated;
    pub use crate::catalog::{CatalogOrigin as Origin, KnownCatalogs as Lists};
}

pub(crate) mod catalog_diff_names {
    pub use crate::catalog::diff::RenamedTest as Renamed;
}

pub(crate) mod junit_names {
    pub use crate::junit::{
        ElementEvent as Step, JunitItem as Item, XmlElementReader as Elements,
        conformance_name as required_name,
    };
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
    pub use crate::limits::{
        MAX_TREE_DEPTH as TREE_DEPTH, MAX_XML_DEPTH as XML_DEPTH, MAX_YAML_DEPTH as YAML_DEPTH,
        MAX_YAML_NODES as YAML_NODES,
    };
}

pub(crate) mod product_names {
    pub use crate::product::{
        OPTIONAL_FIELDS as OPTIONAL, PRODUCT_TYPES as TYPES, REQUIRED_FIELDS as REQUIRED,
    };
    pub use crate::product::{
        non_http_scheme as other_scheme, non_vector_extension as other_graphic,
    };
}

pub(crate) mod input_names {
    pub use crate::input::{
        read_archive as archive, read_for_display as results, visit_archive_files as archive_files,
    };
}

pub(crate) mod report_names {
    pub use crate::report::{
        json_document as document, worst_verdict as verdict,
        write_outdated_warning as outdated_text,
    };
}

pub(crate) mod rules_names {
    pub use crate::rules::certifiable_releases as qualifying_with;
}

pub(crate) mod text_names {
    pub use crate::text::decode_lossy as lossy;
}
