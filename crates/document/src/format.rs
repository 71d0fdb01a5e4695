//! Describes a kind of YAML file, such as the run file or the product file.

use crate::table::Object;

/// A file format.
#[derive(Debug)]
pub struct Format {
    /// The top-level keys. Messages refer to the file by this object's name, such as `a run file`.
    pub root: &'static Object,
    /// The required value of `apiVersion`.
    pub api_version: &'static str,
    /// The required value of `kind`.
    pub kind: &'static str,
    /// A hint: which command writes an example.
    pub example: &'static str,
    /// A hint: how to make a file shorter.
    pub shorter: &'static str,
}
