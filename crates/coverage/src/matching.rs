//! Matches a request from an audit log to its Kubernetes API operation, by the API server's routing rules.
//!
//! An audit event has a verb instead of the HTTP method, and the raw request URI. The server decodes the path, and
//! compares its segments with every route. Among the matching routes that support the method, the route with the most
//! fixed segments wins.

use std::collections::BTreeSet;

use crate::interner::Map;
use crate::operations::{Method, Operation, group_version};
use crate::request::{decoded_path, is_head_request};

/// Why a request has no operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum UnmatchedReason {
    /// API servers never log this verb.
    Verb,
    /// The path is not part of the API, such as `/healthz`.
    Outside,
    /// The group belongs to a custom resource or an aggregated API server.
    Group,
    /// The group has no such path.
    Path,
    /// The path has no operation with that method.
    Method,
}

/// Finds operations by verb and request URI.
#[derive(Debug)]
pub struct Router {
    nodes: Vec<Node>,
    groups: BTreeSet<String>,
}

/// A node in the trie of path segments.
#[derive(Debug, Default)]
struct Node {
    fixed_children: Map<Box<str>, usize>,
    /// The child for a variable that matches one segment.
    variable_child: Option<usize>,
    /// The child for a variable that matches all remaining segments, at least one.
    catch_all_child: Option<usize>,
    /// The operations of a path that ends here, by method.
    operations: [Option<usize>; Method::ALL.len()],
}

/// The best match so far: `([fixed segment count, variable segment count], operation index)`.
type BestRoute = Option<([usize; 2], usize)>;

impl UnmatchedReason {
    /// All reasons.
    pub const ALL: [Self; 5] = [Self::Verb, Self::Outside, Self::Group, Self::Path, Self::Method];

    /// The reason in words.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Verb => "no API server writes this verb",
            Self::Outside => "not part of the described API",
            Self::Group => "custom resource or aggregated API",
            Self::Path => "no such path in this group",
            Self::Method => "no such operation on this path",
        }
    }
}

impl Router {
    /// A router whose lookups return indices into `operations`.
    pub fn new(operations: &[Operation]) -> Self {
        Self::from_routes(
            operations.iter().map(|operation| (operation.method, operation.path.as_str())),
        )
    }

    /// A router whose lookups return indices into `routes`.
    pub(crate) fn from_routes<'a>(routes: impl Iterator<Item = (Method, &'a str)>) -> Self {
        let mut router = Self { nodes: vec![Node::default()], groups: BTreeSet::new() };
        for (index, (method, path)) in routes.enumerate() {
            let end = router.insert_path(path);
            router.nodes[end].operations[method as usize].get_or_insert(index);
            if let Some((group, _)) = group_version(path) {
                router.groups.insert(group.to_owned());
            }
        }
        router
    }

    /// Adds an OpenAPI path to the trie, and returns the index of its last node.
    fn insert_path(&mut self, path: &str) -> usize {
        let mut node_index = 0;
        for part in path.trim_matches('/').split('/') {
            let new_index = self.nodes.len();
            let node = &mut self.nodes[node_index];
            node_index = match part {
                "{path}" | "{logpath}" => *node.catch_all_child.get_or_insert(new_index),
                part if part.starts_with('{') => *node.variable_child.get_or_insert(new_index),
                part => *node.fixed_children.entry(part.into()).or_insert(new_index),
            };
            if node_index == new_index {
                self.nodes.push(Node::default());
            }
        }
        node_index
    }

    /// The operation that an audit event is about.
    ///
    /// # Errors
    /// If no operation matches.
    pub fn find(&self, verb: &str, uri: &str) -> Result<usize, UnmatchedReason> {
        self.find_path(verb, &decoded_path(uri), is_head_request(uri))
    }

    /// The index of the operation for a verb and the path of a request's URI.
    pub(crate) fn find_path(
        &self,
        verb: &str,
        path: &str,
        is_head: bool,
    ) -> Result<usize, UnmatchedReason> {
        let method = method(verb).ok_or(UnmatchedReason::Verb)?;
        let head = (is_head && verb == "get").then(|| self.route(path, Method::Head)).flatten();
        head.or_else(|| self.route(path, method)).ok_or_else(|| self.unmatched_reason(path))
    }

    fn unmatched_reason(&self, path: &str) -> UnmatchedReason {
        if Method::ALL.into_iter().any(|method| self.route(path, method).is_some()) {
            return UnmatchedReason::Method;
        }
        match group_version(path) {
            Some((group, _)) if self.groups.contains(group) => UnmatchedReason::Path,
            Some(_) => UnmatchedReason::Group,
            None => UnmatchedReason::Outside,
        }
    }

    fn route(&self, path: &str, method: Method) -> Option<usize> {
        let after_slash = path.strip_prefix('/').filter(|rest| !rest.starts_with('/'))?;
        // Trailing slashes are ignored, except that `/apis` may have at most one.
        let parts = after_slash.trim_end_matches('/');
        if parts.is_empty() || parts == "apis" && after_slash.len() > "apis/".len() {
            return None;
        }
        let mut best = None;
        self.walk(0, Some(parts), method, [0, 0], &mut best);
        best.map(|(_, operation)| operation)
    }

    /// Searches the trie below `nodes[at]` for routes that match the remaining path segments, and keeps the most
    /// specific one in `best`. `parts` is `None` once the path is used up.
    fn walk(
        &self,
        at: usize,
        parts: Option<&str>,
        method: Method,
        [fixed_count, variable_count]: [usize; 2],
        best: &mut BestRoute,
    ) {
        let node = &self.nodes[at];
        let Some(parts) = parts else {
            let candidate = node.operations[method as usize]
                .map(|operation| ([fixed_count, variable_count], operation));
            if candidate.is_some_and(|candidate| best.is_none_or(|best| candidate.0 > best.0)) {
                *best = candidate;
            }
            return;
        };
        let (part, remaining_parts) = match memchr::memchr(b'/', parts.as_bytes()) {
            Some(at) => (&parts[..at], Some(&parts[at + 1..])),
            None => (parts, None),
        };
        if let Some(next) = node.fixed_children.get(part) {
            self.walk(*next, remaining_parts, method, [fixed_count + 1, variable_count], best);
        }
        if let Some(next) = node.variable_child {
            self.walk(next, remaining_parts, method, [fixed_count, variable_count + 1], best);
        }
        if let Some(next) = node.catch_all_child {
            self.walk(next, None, method, [fixed_count, variable_count + 1], best);
        }
    }
}

/// The HTTP method for an audit verb. Resource requests have Kubernetes verbs; other requests log the method itself.
fn method(verb: &str) -> Option<Method> {
    Some(match verb {
        "get" | "list" | "watch" => Method::Get,
        "create" | "post" => Method::Post,
        "update" | "put" => Method::Put,
        "patch" => Method::Patch,
        "delete" | "deletecollection" => Method::Delete,
        "head" => Method::Head,
        "" | "options" => Method::Options,
        _ => return None,
    })
}
