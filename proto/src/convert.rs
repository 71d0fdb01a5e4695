//! Helpers for converting protobuf messages to model types, with errors that name the offending field.

mod coordinator;
mod inventory;
mod load;
mod shared;
mod worker;

use std::fmt;

/// A message that cannot be read: the path of the field, and what is wrong with it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {kind}")]
pub struct WireError {
    /// The field, such as `worker_message.process.news.sealed.attempt`.
    pub path: String,
    /// The problem with the field.
    pub kind: WireErrorKind,
}

/// The reason why a field is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireErrorKind {
    /// A required field is missing, or has a variant that this build does not know.
    #[error("missing (hint: both sides must run the same version of multibeam)")]
    Missing,
    /// An enumeration has a value that this build does not know.
    #[error("unknown value {0} (hint: both sides must run the same version of multibeam)")]
    Unknown(i32),
}

/// The path of a field. It is kept on the stack, so nothing is allocated unless there is an error.
#[derive(Clone, Copy)]
pub(crate) struct FieldPath<'a> {
    parent: Option<&'a FieldPath<'a>>,
    name: &'static str,
    index: Option<usize>,
}

impl FieldPath<'_> {
    pub(crate) fn root(name: &'static str) -> FieldPath<'static> {
        FieldPath { parent: None, name, index: None }
    }

    /// The field `name` of this message.
    pub(crate) fn field(&self, name: &'static str) -> FieldPath<'_> {
        FieldPath { parent: Some(self), name, index: None }
    }

    /// The element `index` of the list `name` in this message.
    pub(crate) fn element(&self, name: &'static str, index: usize) -> FieldPath<'_> {
        FieldPath { parent: Some(self), name, index: Some(index) }
    }

    fn error(&self, kind: WireErrorKind) -> WireError {
        WireError { path: self.to_string(), kind }
    }

    pub(crate) fn missing_error(&self) -> WireError {
        self.error(WireErrorKind::Missing)
    }

    pub(crate) fn unknown_value_error(&self, value: i32) -> WireError {
        self.error(WireErrorKind::Unknown(value))
    }

    /// Unwraps a required sub-message.
    pub(crate) fn required<T>(&self, value: Option<T>) -> Result<T, WireError> {
        value.ok_or_else(|| self.missing_error())
    }
}

impl fmt::Display for FieldPath<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(parent) = self.parent {
            write!(f, "{parent}.")?;
        }
        f.write_str(self.name)?;
        match self.index {
            Some(index) => write!(f, "[{index}]"),
            None => Ok(()),
        }
    }
}

/// Converts a part of a message, given its path in the whole message.
pub(crate) trait FromWire<W>: Sized {
    fn from_wire(wire: W, path: FieldPath<'_>) -> Result<Self, WireError>;
}

/// Reads a list, each element with its index in the path.
pub(crate) fn list_from_wire<W, M: FromWire<W>>(
    wires: Vec<W>,
    path: &FieldPath<'_>,
    name: &'static str,
) -> Result<Vec<M>, WireError> {
    wires
        .into_iter()
        .enumerate()
        .map(|(index, wire)| M::from_wire(wire, path.element(name, index)))
        .collect()
}
