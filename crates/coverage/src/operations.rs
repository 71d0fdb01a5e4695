//! The operations of the Kubernetes API: one for each path and method of its OpenAPI description.

mod built_in;
mod excluded;
mod lists;
mod openapi;

use std::collections::BTreeMap;
use std::fmt;

pub use built_in::{BuiltInOperation, all_built_in, built_in, releases};
pub(crate) use excluded::exclusion_list_release;
pub use excluded::{ExcludedOperation, excluded};
pub use lists::names_in;
pub use openapi::{Description, DescriptionError};

pub use crate::compat::operations_names::*;

/// An HTTP method that operations have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[expect(missing_docs, reason = "the names say it")]
pub enum Method {
    Get,
    Post,
    Put,
    Patch,
    Delete,
    Head,
    Options,
}

/// The stability level of an API version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    /// `v1alpha1` and the like.
    Alpha,
    /// `v1beta1` and the like.
    Beta,
    /// All others.
    Stable,
}

/// An operation of the Kubernetes API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// Its `operationId`, such as `listCoreV1NamespacedPod`.
    pub name: String,
    /// Its method.
    pub method: Method,
    /// Its path, with names in braces.
    pub path: String,
    /// The part of the API that it belongs to, such as `core` or `rbacAuthorization`.
    pub category: String,
    /// Group, version, and kind of the objects that it is about; empty for discovery.
    pub object: [String; 3],
    /// What it does: `list`, `get`, `post`, `connect`, and so on; empty for discovery.
    pub action: String,
    /// Whether its description calls it deprecated, as it does with all `/watch/` paths.
    pub deprecated: bool,
    /// Whether it belongs to a custom resource or an aggregated API server.
    pub custom: bool,
    /// What the description says about it; empty for built-in operations.
    pub description: String,
}

// === impl Method ===

impl Method {
    /// All methods.
    pub const ALL: [Self; 7] =
        [Self::Get, Self::Post, Self::Put, Self::Patch, Self::Delete, Self::Head, Self::Options];

    /// As in an OpenAPI description.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Post => "post",
            Self::Put => "put",
            Self::Patch => "patch",
            Self::Delete => "delete",
            Self::Head => "head",
            Self::Options => "options",
        }
    }

    /// The method of that name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|method| method.name() == name)
    }
}

// === impl Level ===

impl Level {
    /// The level that a version name implies.
    fn from_version(version: &str) -> Self {
        match version {
            version if version.contains("alpha") => Self::Alpha,
            version if version.contains("beta") => Self::Beta,
            _ => Self::Stable,
        }
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Alpha => "alpha",
            Self::Beta => "beta",
            Self::Stable => "stable",
        })
    }
}

/// The stability levels of one release's operations. A group's discovery path has no version, so it gets the level of
/// the group's most stable version.
#[derive(Debug)]
pub struct Levels(BTreeMap<String, Level>);

impl Levels {
    /// The levels in a release with these paths.
    pub fn of<'a>(paths: impl IntoIterator<Item = &'a str>) -> Self {
        let mut groups = BTreeMap::new();
        for (group, version) in paths.into_iter().filter_map(group_version) {
            let Some(level) = version.map(Level::from_version) else { continue };
            let best = groups.entry(group.to_owned()).or_insert(level);
            *best = level.max(*best);
        }
        Self(groups)
    }

    /// The level of the operations at a path.
    #[must_use]
    pub fn level(&self, path: &str) -> Level {
        match group_version(path) {
            Some((_, Some(version))) => Level::from_version(version),
            Some((group, None)) => self.0.get(group).copied().unwrap_or(Level::Stable),
            None => Level::Stable,
        }
    }
}

/// The group that a path is in, and the version if it names one. `None` outside of groups.
pub(crate) fn group_version(path: &str) -> Option<(&str, Option<&str>)> {
    let mut parts = path.split('/').filter(|part| !part.is_empty());
    let group = match parts.next()? {
        "api" => "",
        "apis" => parts.next()?,
        _ => return None,
    };
    Some((group, parts.next()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_has_the_level_of_its_most_stable_version() {
        let levels = Levels::of([
            "/apis/",
            "/apis/new.k8s.io/",
            "/apis/new.k8s.io/v1alpha1/",
            "/apis/new.k8s.io/v1beta2/things",
            "/apis/apps/",
            "/apis/apps/v1/deployments",
            "/api/v1/pods",
        ]);
        for (path, level) in [
            ("/apis/new.k8s.io/", Level::Beta),
            ("/apis/new.k8s.io/v1alpha1/", Level::Alpha),
            ("/apis/apps/", Level::Stable),
            ("/apis/", Level::Stable),
            ("/api/", Level::Stable),
            ("/openid/v1/jwks/", Level::Stable),
        ] {
            assert_eq!(levels.level(path), level, "{path}");
        }
    }
}
