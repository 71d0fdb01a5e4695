//! Describes a kind of YAML file, such as the run file or the product file.

use crate::table::Object;

/// A file format.
#[derive(Debug)]
pub struct Format {
    /// Its keys. The table's name, such as `a run file`, is what messages call the file.
    pub root: &'static Object,
    /// What `apiVersion` must be.
    pub api_version: &'static str,
    /// What `kind` must be.
    pub kind: &'static str,
    /// A hint: which command writes an example.
    pub example: &'static str,
    /// A hint: how to make a file shorter.
    pub shorter: &'static str,
}
