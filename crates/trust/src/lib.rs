//! Connects by the rules of Go programs such as kubectl and Docker: which TLS certificates to trust, and which proxy to
//! use. Certificates that they accept must work here too, notably a self-signed CA certificate used as the server's own.

mod certificate;
pub mod proxy;
mod verifier;

pub use certificate::certificate_expiry;
pub use verifier::TrustListVerifier;
