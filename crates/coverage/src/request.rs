//! Reads request URIs as API servers do.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

/// How much of an unknown path is kept.
const SHOWN: usize = 200;

/// The path of a request URI, decoded. An encoded slash separates like any other.
pub(crate) fn path(uri: &str) -> Cow<'_, str> {
    let path = &uri[..memchr::memchr(b'?', uri.as_bytes()).unwrap_or(uri.len())];
    match memchr::memchr(b'%', path.as_bytes()) {
        Some(_) => percent_decode_str(path).decode_utf8_lossy(),
        None => Cow::Borrowed(path),
    }
}

/// HEAD is written as `get`. Only tests of proxies send it, and they name the method at the end.
pub(crate) fn is_head(uri: &str) -> bool {
    uri.strip_suffix("HEAD").is_some_and(|rest| rest.ends_with(['/', '=']))
}

/// A URI of the same operation and namespace, without the query and without what a proxy passes on.
pub(crate) fn harmless(uri: &str) -> String {
    let path = path(uri);
    let (kept, passed) = path.split_at(proxied(&path));
    let passed = if passed.trim_matches('/').is_empty() { "" } else { "-" };
    let query = if is_head(uri) { "?method=HEAD" } else { "" };
    format!("{}{passed}{query}", kept.replace('%', "%25").replace('?', "%3F"))
}

/// Where the part of a path begins that a proxy passes on. A namespace or an object may be called `proxy` as well.
fn proxied(path: &str) -> usize {
    const PROXY: &str = "/proxy";
    let is_name = |before: &str| {
        let parts: Vec<&str> = within_version(before).into_iter().flatten().take(5).collect();
        let parts = parts.strip_prefix(&["watch"]).unwrap_or(&parts);
        matches!(parts, [_] | ["namespaces", _, _])
    };
    let mut places = path.match_indices(PROXY).map(|(at, _)| at);
    let place =
        places.find(|at| path[at + PROXY.len()..].starts_with('/') && !is_name(&path[..*at]));
    place.map_or(path.len(), |at| at + PROXY.len() + 1)
}

/// The namespace that a request is about, as API servers find it.
pub(crate) fn namespace(path: &str) -> Option<&str> {
    let mut parts = within_version(path)?;
    let mut first = parts.next()?;
    if first == "watch" {
        first = parts.next()?;
    }
    parts.next().filter(|name| first == "namespaces" && !name.is_empty())
}

/// The parts of a path after its group and version.
fn within_version(path: &str) -> Option<std::str::Split<'_, char>> {
    let mut parts = path.strip_prefix('/')?.split('/');
    match parts.next()? {
        "api" => parts.next()?,
        "apis" => parts.nth(1)?,
        _ => return None,
    };
    Some(parts)
}

/// What unknown requests have in common: their path, with placeholders for names.
pub(crate) fn shape(path: &str) -> String {
    let whole = path.trim_end_matches('/');
    let Some(parts) = within_version(whole) else { return path.chars().take(SHOWN).collect() };
    let parts: Vec<&str> = parts.collect();
    let length: usize = parts.iter().map(|part| part.len() + 1).sum();
    let mut out = whole[..whole.len() - length].to_owned();
    let mut rest = parts.as_slice();
    if let [verb @ ("watch" | "proxy"), more @ ..] = rest {
        out += &format!("/{verb}");
        rest = more;
    }
    // A namespace has two subresources of its own.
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
    out.chars().take(SHOWN).collect()
}

/// A path that may be stored: what a proxy passes on stays out, because it may contain a secret.
pub(crate) fn storable(path: &str) -> &str {
    &path[..proxied(path).min(path.floor_char_boundary(4 * SHOWN))]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_is_where_api_servers_look_for_it() {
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
            assert_eq!(namespace(&path(uri)), expected, "{uri}");
        }
    }

    #[test]
    fn requests_for_the_same_thing_look_alike() {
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
            assert_eq!(shape(path), expected, "{path}");
        }
    }

    #[test]
    fn what_a_proxy_passes_on_is_not_stored() {
        assert_eq!(storable("/api/v1/nodes/n/proxy/login/secret"), "/api/v1/nodes/n/proxy/");
        let named = "/api/v1/namespaces/proxy/pods/proxy/proxy/";
        assert_eq!(storable(&format!("{named}proxy/secret")), named);
        assert_eq!(storable(&"/é".repeat(1000)).len(), 4 * SHOWN - 1);
    }
}
