//! Backward-compatible aliases for public items that have been renamed. They are re-exported from the crate root.

pub(crate) mod root_names {
    pub use crate::certificate::certificate_expiry as not_after;
    pub use crate::verifier::TrustListVerifier as Listed;
}
