//! Lists the conformance tests that each Kubernetes release requires, and verifies that results, on disk or in an
//! archive, prove that they passed.
//!
//! ```no_run
//! use multibeam_conformance::{Request, input, verify};
//!
//! for evidence in input::collect(&["v1.36/my-product".into()])? {
//!     let result = verify(&evidence, &Request::default());
//!     println!("{}: {:?}", result.place, result.verdict);
//! }
//! # Ok::<(), input::InputError>(())
//! ```
//!
//! A verification has three steps. [`input::collect`] streams directories, archives, and single files into one
//! [`Evidence`] per directory of results. [`verify()`] checks the evidence against the [`rules`] and the required tests
//! of a [`catalog`]. [`report`] prints the findings as text or in machine-readable formats.
//!
//! This crate only reads files. It never writes them, starts processes, or opens sockets: callers run suite binaries
//! and make HTTP requests, and pass in the responses. All input is untrusted, and bounded by [`limits`].

pub mod catalog;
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
mod verify;
mod yaml;

pub use evidence::{Evidence, EvidenceKind, FileKind, ListedFile, Readme};
pub use multibeam_text::release::{MinorRelease, Release};
pub use request::{ClaimSource, ClaimedRelease, LinkResponses, PullRequest, Request, UrlAnswer};
pub use rules::certifiable_releases;
pub use verify::{
    Verdict, VerificationReport, claimed_release, release_needing_list, urls_to_check, verify,
    verify_with,
};
