//! Results in the formats of other tools: the tarball of [`sonobuoy`], and the directory of a build for
//! [`testgrid`] and Prow's Spyglass.

pub mod sonobuoy;
mod subject;
pub mod testgrid;

pub use subject::Subject;
