//! A whole system on separate hosts, with a network in which links can fail.

mod availability;
mod fault;
mod fault_free;
mod lab;
mod system;

pub(crate) use fault::Fault;
pub(crate) use fault_free::Suite;
pub(crate) use system::{AGGREGATORS, BECAME_ACTIVE, COORDINATORS, ON_STANDBY, System, WORKERS};
