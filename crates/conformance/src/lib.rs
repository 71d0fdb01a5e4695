//! Which tests a release of Kubernetes requires, and whether results, on disk or in an archive, prove that
//! they passed.
//!
//! A verification has three steps. [`input::collect`] reads directories, archives, and single files as
//! streams into an [`Evidence`] for each place. [`verify()`] checks each of them against the [`rules`] and
//! the required tests of a [`catalog`]. [`report`] prints the results, for people and for programs.
//!
//! This crate only reads files. It never writes them, starts programs, or opens sockets: callers start
//! suite binaries and ask web servers, and pass the answers on. Anything that is read may be hostile;
//! [`limits`] says how much of it is accepted.

pub mod catalog;
mod compat;
mod evidence;
mod go;
pub mod input;
pub mod junit;
pub mod limits;
pub mod log;
pub mod product;
pub mod report;
mod request;
pub mod rules;
pub mod text;
mod verify;
mod yaml;

pub use evidence::{Evidence, EvidenceKind, FileKind, ListedFile, Readme};
pub use multibeam_text::release::{Minor, Release};
pub use request::{Claim, ClaimSource, LinkResponses, PullRequest, Request, UrlAnswer};
pub use rules::qualifying_with;
pub use verify::{
    Verdict, VerificationReport, claim, release_needing_list, urls, verify, verify_with,
};

pub use crate::compat::root_names::*;
