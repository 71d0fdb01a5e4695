//! The files of a submission, from a run and a product file.

mod properties;
mod support;
mod texts;
