//! The valid inputs that a target begins with. They are made each time, so that they follow the
//! formats.

pub(crate) mod files;
pub(crate) mod ledger;
pub(crate) mod messages;
pub(crate) mod stored;
pub(crate) mod suite;
