//! Collects cluster data to explain failures. [`inspect`] reads individual lists and logs, [`watch`] follows changes,
//! and [`snapshot`] saves the whole cluster to files.

pub mod components;
pub mod inspect;
pub mod snapshot;
pub mod watch;
