//! The built-in table of API operations for each Kubernetes release. Most of an operation's OpenAPI metadata can be
//! derived from its path, so the table stores only the rest.

use std::collections::BTreeSet;

use multibeam_conformance::MinorRelease;

use super::{Method, Operation, group_version};

/// Tab-separated columns: a path, the releases that serve it (such as `1.25-1.27,1.31`), the kind of its objects, and
/// the name of the operation for each method. The table starts at v1.25, so a path listed from 1.25 may be older. Up to
/// v1.36, the data comes from Kubernetes' `swagger.json`.
///
/// The data for v1.37 and v1.38 is inferred from APISnoop (kubernetes-sigs/apisnoop), which tracks Kubernetes' main
/// branch instead of release tags. v1.37 uses APISnoop's snapshot of 2026-09-05, when work on v1.38 had just started,
/// and v1.38 uses the snapshot of 2026-11-23. New resources are assumed to have the standard set of operations. With
/// that assumption, the operation counts equal APISnoop's: 971 for v1.37, and 951 for v1.38. APISnoop omits `/watch/`
/// paths, so those are derived from the other paths of each resource.
const TABLE: &str = include_str!("../../data/operations.tsv");

/// A built-in operation, and the releases that have it.
#[derive(Debug)]
pub struct BuiltInOperation {
    /// The operation.
    pub operation: Operation,
    /// The releases, the oldest first.
    pub releases: Vec<MinorRelease>,
}

/// The operations of all releases that are built in.
pub fn all_built_in() -> Vec<BuiltInOperation> {
    TABLE.lines().skip(1).flat_map(parse_row).collect()
}

/// The operations of a release; none if it is not built in.
pub fn built_in(release: MinorRelease) -> Vec<Operation> {
    let mut entries = all_built_in();
    entries.retain(|entry| entry.releases.contains(&release));
    entries.into_iter().map(|entry| entry.operation).collect()
}

/// The releases that are built in, the oldest first.
pub fn built_in_releases() -> Vec<MinorRelease> {
    let release_cells = TABLE.lines().skip(1).filter_map(|line| line.split('\t').nth(1));
    release_cells.flat_map(parse_release_ranges).collect::<BTreeSet<_>>().into_iter().collect()
}

fn parse_row(line: &'static str) -> Vec<BuiltInOperation> {
    let mut cells = line.split('\t');
    let mut cell = || cells.next().unwrap_or_default();
    let path = cell();
    let releases = parse_release_ranges(cell());
    let kind = cell();
    let names = cell();
    let entries = names.split(' ').filter_map(|name| {
        let (method, name) = name.split_once('=')?;
        let operation = operation(Method::named(method)?, name, path, kind);
        Some(BuiltInOperation { operation, releases: releases.clone() })
    });
    entries.collect()
}

/// The releases in a list such as `1.25-1.27,1.31`.
pub(super) fn parse_release_ranges(text: &str) -> Vec<MinorRelease> {
    let ranges = text.split(',').filter_map(|range| {
        let (from, to) = range.split_once('-').unwrap_or((range, range));
        Some((MinorRelease::parse(from)?, MinorRelease::parse(to)?))
    });
    ranges
        .flat_map(|(from, to)| {
            (from.minor..=to.minor).map(move |m| MinorRelease::new(from.major, m))
        })
        .collect()
}

fn operation(method: Method, name: &str, path: &str, kind: &str) -> Operation {
    let object = match (kind, group_version(path)) {
        ("", _) | (_, None) => [""; 3],
        ("Scale", _) => ["autoscaling", "v1", kind],
        ("Eviction", Some(("", _))) => ["policy", "v1", kind],
        ("TokenRequest", _) => ["authentication.k8s.io", "v1", kind],
        (_, Some((group, version))) => [group, version.unwrap_or_default(), kind],
    };
    let action = if kind.is_empty() { "" } else { action(method, path) };
    Operation {
        name: name.to_owned(),
        method,
        path: path.to_owned(),
        category: category(path),
        object: object.map(str::to_owned),
        action: action.to_owned(),
        deprecated: path.contains("/watch/"),
        custom: false,
        description: String::new(),
    }
}

/// The category (first OpenAPI tag, without its version) of the operations at a path: `rbac.authorization.k8s.io`
/// becomes `rbacAuthorization`.
fn category(path: &str) -> String {
    let group = match group_version(path) {
        Some(("", _)) => return "core".to_owned(),
        Some((group, _)) => group.strip_suffix(".k8s.io").unwrap_or(group),
        None => match path.split('/').nth(1) {
            Some(".well-known") => "WellKnown",
            other => other.unwrap_or_default(),
        },
    };
    let mut parts = group.split('.');
    let mut category = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (first, rest) = part.split_at(part.len().min(1));
        category += &first.to_uppercase();
        category += rest;
    }
    category
}

/// The `x-kubernetes-action` of an operation.
fn action(method: Method, path: &str) -> &'static str {
    let parts: Vec<&str> = path.split('/').collect();
    let last = parts.last().copied().unwrap_or_default();
    let is_named = parts.contains(&"{name}");
    if path.contains("/watch/") {
        return if last == "{name}" { "watch" } else { "watchlist" };
    }
    if parts.contains(&"proxy") || ["exec", "attach", "portforward"].contains(&last) {
        return "connect";
    }
    match method {
        Method::Get if is_named => "get",
        Method::Get => "list",
        Method::Delete if !is_named => "deletecollection",
        method => method.name(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operations::{Level, Levels};

    #[test]
    fn releases_have_the_published_number_of_operations() {
        let expected = [777, 833, 845, 865, 878, 944, 944, 947, 1041, 1062, 1067, 1123, 1202, 1175];
        let lengths: Vec<usize> =
            built_in_releases().into_iter().map(|release| built_in(release).len()).collect();
        assert_eq!(lengths, expected);
        for (minor, of_apisnoop) in [(37, 971), (38, 951)] {
            let all = built_in(MinorRelease::new(1, minor));
            assert_eq!(all.iter().filter(|operation| !operation.deprecated).count(), of_apisnoop);
        }
        assert_eq!(built_in_releases().first(), Some(&MinorRelease::new(1, 25)));
        assert!(built_in(MinorRelease::new(1, 24)).is_empty());
    }

    #[test]
    fn stable_operations_are_those_of_versions_without_alpha_and_beta() {
        let stable: Vec<usize> = built_in_releases()
            .into_iter()
            .map(|release| {
                let all = built_in(release);
                let levels =
                    Levels::from_paths(all.iter().map(|operation| operation.path.as_str()));
                let is_stable = |operation: &&Operation| {
                    !operation.deprecated && levels.level(&operation.path) == Level::Stable
                };
                all.iter().filter(is_stable).count()
            })
            .collect();
        // The counts include the two OpenID operations. They exclude the discovery operation of any group that has no
        // stable version.
        assert_eq!(stable, [551, 551, 551, 549, 571, 588, 588, 591, 608, 650, 650, 664, 707, 710]);
    }

    #[test]
    fn fields_that_the_table_omits_are_derived_from_the_path() {
        let all = built_in(MinorRelease::new(1, 36));
        let of = |name: &str| {
            let actual = all.iter().find(|operation| operation.name == name).expect(name);
            format!("{} {} {}", actual.category, actual.object.join("/"), actual.action)
        };
        for (name, expected) in [
            ("listCoreV1NamespacedPod", "core /v1/Pod list"),
            ("deleteCoreV1CollectionNamespacedPod", "core /v1/Pod deletecollection"),
            ("replaceAppsV1NamespacedDeploymentScale", "apps autoscaling/v1/Scale put"),
            ("watchCoreV1NamespacedPod", "core /v1/Pod watch"),
            ("watchCoreV1NamespacedPodList", "core /v1/Pod watchlist"),
            ("connectCoreV1GetNodeProxyWithPath", "core /v1/NodeProxyOptions connect"),
            (
                "readRbacAuthorizationV1ClusterRole",
                "rbacAuthorization rbac.authorization.k8s.io/v1/ClusterRole get",
            ),
            ("getServiceAccountIssuerOpenIDConfiguration", "WellKnown // "),
            ("getCodeVersion", "version // "),
        ] {
            assert_eq!(of(name), expected, "{name}");
        }
    }
}
