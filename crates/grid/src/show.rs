//! Renders the test history (a grid of tests × runs) and its summary in each output format.

pub mod badge;
mod document;
pub mod github;
pub mod html;
pub mod json;
pub mod junit;

pub mod words;
