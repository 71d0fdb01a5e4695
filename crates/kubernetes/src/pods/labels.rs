//! The labels that identify Multibeam's own objects in a cluster.

/// The label key and value on all objects that Multibeam creates for itself.
pub(crate) const MANAGED_BY: (&str, &str) = ("app.kubernetes.io/managed-by", "multibeam");

/// The label with the id of the run.
pub const RUN_LABEL: &str = "multibeam.dev/run";

/// The annotation with the name of the worker that has created a temporary namespace.
pub(crate) const CREATOR_ANNOTATION: &str = "multibeam.dev/creator";
