//! The fuzz targets. Each has a function `check`, which passes an input to a decoder, and returns whether the decoder
//! accepted it with a non-empty result.

pub(crate) mod admission;
pub(crate) mod archive;
pub(crate) mod audit;
pub(crate) mod backup;
pub(crate) mod command;
pub(crate) mod image;
pub(crate) mod junit;
pub(crate) mod link_message;
pub(crate) mod log;
pub(crate) mod raft_envelope;
pub(crate) mod records;
pub(crate) mod redact;
pub(crate) mod results;
pub(crate) mod rpc;
pub(crate) mod run_record;
pub(crate) mod snapshot;
pub(crate) mod spec_report;
pub(crate) mod state_parts;
pub(crate) mod submit;
