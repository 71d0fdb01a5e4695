//! Starts the units in deploy/systemd without systemd.

mod site;
mod unit;

pub(crate) use site::{InstalledUnit, Service, Site};
