//! The valid inputs that each fuzz target starts from. They are generated on every run, so that they track format
//! changes.

pub(crate) mod files;
pub(crate) mod ledger;
pub(crate) mod messages;
pub(crate) mod stored;
pub(crate) mod suite;
