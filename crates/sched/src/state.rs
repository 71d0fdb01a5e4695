//! The scheduler's state: plain data types and their transitions.

pub(crate) mod availability;
pub(crate) mod cluster;
pub(crate) mod group;
pub(crate) mod health;
pub(crate) mod horizon;
pub(crate) mod offers;
pub(crate) mod pace;
pub(crate) mod passes;
pub(crate) mod pool;
pub(crate) mod process;
pub(crate) mod recovered;
pub(crate) mod run;
pub(crate) mod session;
pub(crate) mod tallies;
pub(crate) mod target;
pub(crate) mod unconfirmed;
pub(crate) mod unfinished;
