//! YAML as a tree in which every node has its position in the file.
//!
//! `conformance` has a reader of its own: it has to read a PRODUCT.yaml as the CNCF's bot does, which is by
//! libyaml's rules and not by those of YAML 1.2.

mod entries;
mod hint;
mod load;
mod node;

pub use load::load;
pub use node::{Entry, Kind, Node, Spanned};

pub use crate::position::{Pos, Span};
