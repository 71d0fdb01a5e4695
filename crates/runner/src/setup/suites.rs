//! Selects and fetches test suites, and lists their specs and images.

pub mod arguments;
pub mod conformance;
pub mod discovery;
pub mod images;
pub mod pulls;
pub(crate) mod query;
pub(crate) mod release_choice;
pub mod releases;
pub mod repo_list;
pub mod required;
pub mod selection;
pub mod unfiltered;
