//! The pages that a browser gets while runs go on. They are computed without a clock or a connection.

mod addresses;
pub(crate) mod cancel;
mod document;
pub(crate) mod log;
pub(crate) mod run;
pub(crate) mod runs;
mod states;

#[cfg(test)]
mod tests;

pub(crate) use addresses::Addresses;
pub(crate) use document::{Document, problem, with_menu};
