//! Test history renderers that are kept for API compatibility with earlier releases. They take a [`Digest`] (the
//! summary of the newest runs) instead of a [`GateReport`], so they omit specs that did not run.

mod methods;

use crate::digest::Digest;
use crate::gate_report::GateReport;
use crate::grid::Grid;
use crate::show::html::ReportUrlLookup;

/// Renders the grid as a self-contained HTML page.
#[must_use]
pub fn page(grid: &Grid<'_>, digest: &Digest, link: ReportUrlLookup<'_>) -> String {
    GateReport::from(digest).render_html(grid, link)
}

/// Renders the digest as Markdown. Text from results is in code spans and blocks, where Markdown has no effect.
#[must_use]
pub fn markdown(digest: &Digest) -> String {
    GateReport::from(digest).render_markdown()
}

/// GitHub Actions annotations: an error for each test that has started failing consistently, a warning for each that
/// may have, and the verdict.
#[must_use]
pub fn github(digest: &Digest) -> String {
    GateReport::from(digest).github_annotations()
}

/// JUnit XML with a suite per target and a case per test. It passes only if the gate does.
#[must_use]
pub fn junit(grid: &Grid<'_>, digest: &Digest) -> String {
    GateReport::from(digest).render_junit(grid)
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod root_names {
    pub use crate::TrendThresholds as Rules;
    pub use crate::digest::{NewFailureGroup as Cause, TestClassification as Kind};
    pub use crate::digest::{TargetDigest as TargetNews, TestDigest as TestNews};
    pub use crate::load::LoadedResults as Loaded;
    pub use crate::notes::KnownFailureNotes as Notes;
    pub use crate::query::GridQuery as Wanted;
    pub use crate::results::CellOutcome as Sign;
    pub use crate::results::{ColumnCopier as Import, ColumnStatus as End};
    pub use crate::series::header::ColumnHeader as Head;
}

pub(crate) mod stored_names {
    pub use crate::stored::FileFingerprint as FileMark;
    pub use crate::stored::ResultsCache as Stored;
}

pub(crate) mod show_html_names {
    pub use crate::show::html::{
        ReportUrlLookup as Link, encode_url_component as encoded, relative_url as address,
    };
}

pub(crate) mod show_words_names {
    pub use crate::show::words::{
        describe_change as change, describe_test as test, format_date_time as date,
        format_times as times,
    };
}
