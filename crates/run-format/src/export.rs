//! Results in the formats of other tools: the tarball of [`sonobuoy`], and the directory of a build for
//! [`testgrid`] and Prow's Spyglass.

mod metadata;
pub mod sonobuoy;
pub mod testgrid;

pub use metadata::ExportMetadata;
