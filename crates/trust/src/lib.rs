//! Which certificates of servers are trusted, by the rules of Go programs such as kubectl and docker. What works
//! with those has to work here: above all a self-signed certificate that may also sign others.

mod certificate;
mod compat;
mod verifier;

pub use certificate::not_after;
pub use verifier::TrustListVerifier;

pub use crate::compat::root_names::*;
