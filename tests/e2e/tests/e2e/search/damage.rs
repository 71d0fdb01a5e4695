//! Damaged results never pass as others.
