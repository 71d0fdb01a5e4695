//! Parses and redacts the request URIs in audit logs, by the rules of the Kubernetes API server.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

/// How much of an unknown path is kept.
const MAX_PATTERN_CHARS: usize = 200;

/// The percent-decoded path of a request URI. `%2F` becomes an ordinary slash, and so separates segments.
pub(crate) fn decoded_path(uri: &str) -> Cow<'_, str> {
    let path = &uri[..memchr::memchr(b'?', uri.as_bytes()).unwrap_or(uri.len())];
    match memchr::memchr(b'%', path.as_bytes()) {
        Some(_) => percent_decode_str(path).decode_utf8_lossy(),
        None => Cow::Borrowed(path),
    }
}

/// Guesses whether a request used the HEAD method, which audit logs record as `get`. Only Kubernetes' proxy tests send
/// HEAD requests, and their URIs end with `/HEAD` or `=HEAD`.
pub(crate) fn is_head_request(uri: &str) -> bool {
    uri.strip_suffix("HEAD").is_some_and(|rest| rest.ends_with(['/', '=']))
}

/// Removes the query and any proxied path from a URI, without changing its operation or namespace.
pub(crate) fn redact_uri(uri: &str) -> String {
    let path = decoded_path(uri);
    let (kept, forwarded) = path.split_at(proxied_path_start(&path));
    let forwarded = if forwarded.trim_matches('/').is_empty() { "" } else { "-" };
    let query = if is_head_request(uri) { "?method=HEAD" } else { "" };
    format!("{}{forwarded}{query}", kept.replace('%', "%25").replace('?', "%3F"))
}

/// The offset of the path that a `proxy` subresource forwards, or the path's length if there is none. A namespace or
/// object that is merely named `proxy` does not count.
fn proxied_path_start(path: &str) -> usize {
    const PROXY: &str = "/proxy";
    let is_followed_by_object_name = |before: &str| {
        let parts: Vec<&str> =
            segments_after_version(before).into_iter().flatten().take(5).collect();
        let parts = parts.strip_prefix(&["watch"]).unwrap_or(&parts);
        matches!(parts, [_] | ["namespaces", _, _])
    };
    let mut offsets = path.match_indices(PROXY).map(|(at, _)| at);
    let offset = offsets.find(|at| {
        path[at + PROXY.len()..].starts_with('/') && !is_followed_by_object_name(&path[..*at])
    });
    offset.map_or(path.len(), |at| at + PROXY.len() + 1)
}

/// The namespace in a request path, extracted as the API server does.
pub(crate) fn namespace_in_path(path: &str) -> Option<&str> {
    let mut parts = segments_after_version(path)?;
    let mut first = parts.next()?;
    if first == "watch" {
        first = parts.next()?;
    }
    parts.next().filter(|name| first == "namespaces" && !name.is_empty())
}

/// The parts of a path after its group and version.
fn segments_after_version(path: &str) -> Option<std::str::Split<'_, char>> {
    let mut parts = path.strip_prefix('/')?.split('/');
    match parts.next()? {
        "api" => parts.next()?,
        "apis" => parts.nth(1)?,
        _ => return None,
    };
    Some(parts)
}

/// Replaces the names in a path with placeholders, so that unmatched requests can be grouped.
pub(crate) fn path_pattern(path: &str) -> String {
    let trimmed = path.trim_end_matches('/');
    let Some(parts) = segments_after_version(trimmed) else {
        return path.chars().take(MAX_PATTERN_CHARS).collect();
    };
    let parts: Vec<&str> = parts.collect();
    let length: usize = parts.iter().map(|part| part.len() + 1).sum();
    let mut out = trimmed[..trimmed.len() - length].to_owned();
    let mut rest = parts.as_slice();
    if let [verb @ ("watch" | "proxy"), more @ ..] = rest {
        out += &format!("/{verb}");
        rest = more;
    }
    // In `namespaces/NAME/status` and `namespaces/NAME/finalize`, the last segment is a subresource of the Namespace
    // object, not a namespaced resource.
    if let ["namespaces", _, resource, ..] = rest
        && !["status", "finalize"].contains(resource)
    {
        out += "/namespaces/{namespace}";
        rest = &rest[2..];
    }
    for (at, part) in rest.iter().enumerate() {
        out.push('/');
        out.push_str(if at == 1 { "{name}" } else { part });
    }
    out.chars().take(MAX_PATTERN_CHARS).collect()
}

/// Truncates a path for storage. A proxied path is removed, because it may contain a secret.
pub(crate) fn storable_path(path: &str) -> &str {
    &path[..proxied_path_start(path).min(path.floor_char_boundary(4 * MAX_PATTERN_CHARS))]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn namespaces_are_extracted_as_api_servers_do() {
        for (uri, expected) in [
            ("/api/v1/namespaces/a/pods/b", Some("a")),
            ("/api/v1/namespaces/a", Some("a")),
            ("/api/v1/watch/namespaces/a/pods", Some("a")),
            ("/apis/apps/v1/namespaces/a%2Fdeployments?x=/", Some("a")),
            ("/api/v1/namespaces", None),
            ("/api/v1/nodes/namespaces/a", None),
            ("/logs/v1/namespaces/a", None),
            ("/apis/apps/namespaces/a/b", None),
        ] {
            assert_eq!(namespace_in_path(&decoded_path(uri)), expected, "{uri}");
        }
    }

    #[test]
    fn requests_that_differ_only_in_names_have_the_same_pattern() {
        for (path, expected) in [
            ("/apis/x.io/v1/things", "/apis/x.io/v1/things"),
            ("/apis/x.io/v1/things/", "/apis/x.io/v1/things"),
            ("/apis/x.io/v1/things/a/status", "/apis/x.io/v1/things/{name}/status"),
            ("/apis/x.io/v1/namespaces/a/things", "/apis/x.io/v1/namespaces/{namespace}/things"),
            (
                "/apis/x.io/v1/namespaces/a/things/b/c",
                "/apis/x.io/v1/namespaces/{namespace}/things/{name}/c",
            ),
            ("/api/v1/namespaces/a/finalize", "/api/v1/namespaces/{name}/finalize"),
            ("/api/v1/watch/namespaces/a/x", "/api/v1/watch/namespaces/{namespace}/x"),
            ("/apis/x.io", "/apis/x.io"),
            ("/healthz/etcd", "/healthz/etcd"),
            ("/", "/"),
            ("", ""),
            ("//", "//"),
        ] {
            assert_eq!(path_pattern(path), expected, "{path}");
        }
    }

    #[test]
    fn proxied_paths_are_not_stored() {
        assert_eq!(storable_path("/api/v1/nodes/n/proxy/login/secret"), "/api/v1/nodes/n/proxy/");
        let named = "/api/v1/namespaces/proxy/pods/proxy/proxy/";
        assert_eq!(storable_path(&format!("{named}proxy/secret")), named);
        assert_eq!(storable_path(&"/é".repeat(1000)).len(), 4 * MAX_PATTERN_CHARS - 1);
    }
}
