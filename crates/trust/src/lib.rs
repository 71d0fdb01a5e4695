//! Verifies TLS server certificates by the rules of Go programs such as kubectl and Docker. Certificates that they
//! accept must work here too, notably a self-signed CA certificate used as the server's own.

mod certificate;
mod verifier;

pub use certificate::certificate_expiry;
pub use verifier::TrustListVerifier;
