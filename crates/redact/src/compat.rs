//! Backward-compatible aliases for public items that have been renamed. They are re-exported from the crate root.

mod methods;

pub(crate) mod root_names {
    pub use crate::RedactionError as LeftOut;
    pub use crate::SecretCleaner as Cleaner;
    pub use crate::masks::MaskedValues as Masks;
}
