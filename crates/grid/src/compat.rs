//! The functions of earlier releases. They take a digest, and so say nothing about what did not run.

use crate::digest::Digest;
use crate::grid::Grid;
use crate::news::News;
use crate::show::html::Link;

/// The whole page, which needs no other files.
#[must_use]
pub fn page(grid: &Grid<'_>, digest: &Digest, link: Link<'_>) -> String {
    News::from(digest).page(grid, link)
}

/// All news. Text from results is in code spans and blocks, where Markdown has no effect.
#[must_use]
pub fn markdown(digest: &Digest) -> String {
    News::from(digest).markdown()
}

/// An error for each test that has started failing consistently, a warning for each that may have, and the verdict.
#[must_use]
pub fn github(digest: &Digest) -> String {
    News::from(digest).annotations()
}

/// A suite for each target, with a case for each of its tests. It is green only if the gate is.
#[must_use]
pub fn junit(grid: &Grid<'_>, digest: &Digest) -> String {
    News::from(digest).junit(grid)
}
