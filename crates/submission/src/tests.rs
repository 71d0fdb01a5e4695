//! Tests for generating a conformance submission from a run and a product file.

mod properties;
mod support;
mod texts;
