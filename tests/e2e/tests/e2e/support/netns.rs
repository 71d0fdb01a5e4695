//! A whole system on separate hosts, with a network in which links can fail.

mod fault;
mod lab;
mod permitted;
mod system;
mod undisturbed;

pub(crate) use fault::Fault;
pub(crate) use system::{AGGREGATORS, BECAME_ACTIVE, COORDINATORS, ON_STANDBY, System, WORKERS};
pub(crate) use undisturbed::Suite;
