//! The pages that a browser gets while runs go on. They are computed without a clock or a connection.

mod addresses;
pub mod cancel;
mod document;
pub mod log;
pub(crate) mod run;
pub(crate) mod runs;
pub mod states;
#[cfg(test)]
mod tests;

pub use addresses::Addresses;
pub use document::Document;
pub(crate) use document::{error_html, with_menu};
