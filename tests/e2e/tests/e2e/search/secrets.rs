//! Generated secrets go, and nothing else changes.
