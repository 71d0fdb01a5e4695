//! The operations of the Kubernetes API: one for each path and method of its OpenAPI description.

mod built_in;
mod excluded;
mod lists;
mod openapi;

use std::collections::BTreeMap;
use std::fmt;

pub use built_in::{BuiltInOperation, all_built_in, built_in, built_in_releases};
pub(crate) use excluded::excluded_operations;
pub(crate) use excluded::exclusion_list_release;
pub use lists::parse_operation_names;
pub use openapi::{DescriptionError, OpenApiDescription};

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
    /// Its path template, such as `/api/v1/namespaces/{name}`.
    pub path: String,
    /// The part of the API that it belongs to, such as `core` or `rbacAuthorization`.
    pub category: String,
    /// Group, version, and kind of the objects that it is about; empty for discovery.
    pub object: [String; 3],
    /// The operation's action: `list`, `get`, `post`, `connect`, and so on; empty for discovery.
    pub action: String,
    /// Whether the OpenAPI description marks it as deprecated, as it does for all `/watch/` paths.
    pub deprecated: bool,
    /// Whether it belongs to a custom resource or an aggregated API server.
    pub custom: bool,
    /// Its `description` in the OpenAPI document. Empty for operations from the table that is compiled into Multibeam.
    pub description: String,
}

impl Method {
    /// All methods.
    pub const ALL: [Self; 7] =
        [Self::Get, Self::Post, Self::Put, Self::Patch, Self::Delete, Self::Head, Self::Options];

    /// The lower-case name, as in an OpenAPI description.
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
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|method| method.name() == name)
    }
}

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
pub(crate) struct Levels(BTreeMap<String, Level>);

impl Levels {
    /// The levels in a release with these paths.
    pub(crate) fn from_paths<'a>(paths: impl IntoIterator<Item = &'a str>) -> Self {
        let mut groups = BTreeMap::new();
        for (group, version) in paths.into_iter().filter_map(group_version) {
            let Some(level) = version.map(Level::from_version) else { continue };
            let best = groups.entry(group.to_owned()).or_insert(level);
            *best = level.max(*best);
        }
        Self(groups)
    }

    /// The level of the operations at a path.
    pub(crate) fn level(&self, path: &str) -> Level {
        match group_version(path) {
            Some((_, Some(version))) => Level::from_version(version),
            Some((group, None)) => self.0.get(group).copied().unwrap_or(Level::Stable),
            None => Level::Stable,
        }
    }
}

/// The API group of a path, and the version if the path has one. `None` unless the path starts with `/api` or
/// `/apis/GROUP`.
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
        let levels = Levels::from_paths([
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
