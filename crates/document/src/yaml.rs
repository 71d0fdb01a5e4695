//! YAML as a tree in which every node has its position in the file.
//!
//! The `conformance` crate has a separate YAML reader, because it must parse PRODUCT.yaml as the CNCF's verification
//! bot does: by libyaml's rules instead of YAML 1.2.

mod entries;
mod hint;
mod load;
mod node;
mod write;

pub use load::{load, reject_control_characters};
pub use node::{Entry, Kind, Node, Spanned};
pub use write::write;

pub use crate::position::{Pos, Span};
pub(crate) use node::NodeType;
