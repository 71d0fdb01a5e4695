//! Parses Kubernetes objects from JSON.
//!
//! Each source of JSON gets its own compiled copy of a type's parser, and that of a pod is very large. kube parses
//! strings, so these functions do too.

use serde::de::{DeserializeOwned, Error as _};
use serde_json::{Error, Value};

pub(crate) fn from_bytes<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    serde_json::from_str(str::from_utf8(bytes).map_err(Error::custom)?)
}

pub(crate) fn from_value<T: DeserializeOwned>(value: &Value) -> Result<T, Error> {
    serde_json::from_str(&value.to_string())
}
