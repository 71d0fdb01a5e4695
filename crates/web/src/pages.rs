//! Renders the pages of the web UI, without reading a clock or doing I/O.

mod addresses;
pub mod cancel;
mod document;
pub mod log;
pub(crate) mod run;
pub(crate) mod runs;
pub mod states;
#[cfg(test)]
mod tests;

pub use addresses::PageUrls;
pub use document::LiveDocument;
pub(crate) use document::{error_html, with_menu};
