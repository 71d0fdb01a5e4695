//! A whole system on separate hosts, with a network in which links can fail.

mod availability;
mod fault;
mod fault_free;
mod hosts;
mod lab;
mod system;

pub(crate) use fault::Fault;
pub(crate) use fault_free::Suite;
pub(crate) use hosts::{
    AGGREGATORS, BECAME_ACTIVE, COORDINATORS, Hosts, REMOTE_USER, SPARE_AGGREGATOR, USER, WORKERS,
    member_number,
};
pub(crate) use system::{ON_STANDBY, System};
