//! Chooses the proxy for a server from the environment as Go programs do, so that Multibeam reaches a host in the same
//! way as kubectl, docker, and the suite.

use std::net::IpAddr;

use http::Uri;

/// A proxy URL is invalid. No message contains its password.
#[derive(Debug, thiserror::Error)]
pub enum ProxyError {
    /// It is no URL.
    #[error("its URL is invalid")]
    Url(#[from] http::uri::InvalidUri),
    /// It has another scheme.
    #[error("it speaks {0}, expected http, https, or socks5")]
    Scheme(String),
}

/// The proxy for `server`: the kubeconfig's `proxy-url` if set, or else the one in the environment.
///
/// # Errors
/// If the URL of that proxy is invalid.
pub fn select_proxy(proxy_url: Option<&str>, server: &Uri) -> Result<Option<Uri>, ProxyError> {
    match proxy_url.map(str::trim).filter(|url| !url.is_empty()) {
        Some(url) => parse_proxy_url(url).map(Some),
        None => environment_proxy(server),
    }
}

/// The proxy that the environment names for `server`.
///
/// # Errors
/// If the URL of that proxy is invalid.
pub fn environment_proxy(server: &Uri) -> Result<Option<Uri>, ProxyError> {
    let variable = |name: &str| {
        let value = std::env::var(name).ok().filter(|value| !value.is_empty());
        value.or_else(|| std::env::var(name.to_ascii_lowercase()).ok()).unwrap_or_default()
    };
    let (name, port) =
        if server.scheme_str() == Some("http") { ("HTTP_PROXY", 80) } else { ("HTTPS_PROXY", 443) };
    let Some(host) = server.host() else { return Ok(None) };
    let port = server.port_u16().unwrap_or(port);
    let url = proxy_for(host, port, &variable(name), &variable("NO_PROXY"));
    url.map(|url| parse_proxy_url(&url)).transpose()
}

/// The same rule for a client of `reqwest`. It cannot fail, so a caller checks a request with [`check_proxy`] first.
pub fn reqwest_proxy() -> reqwest::Proxy {
    reqwest::Proxy::custom(|url| {
        let proxy = environment_proxy(&url.as_str().parse().ok()?).ok()??.to_string();
        // Go lets a SOCKS proxy resolve the name, whichever scheme it has.
        Some(proxy.strip_prefix("socks5:").map_or(proxy.clone(), |rest| format!("socks5h:{rest}")))
    })
}

/// Fails if the environment names an invalid proxy for `url`.
///
/// # Errors
/// In that case.
pub fn check_proxy(url: &reqwest::Url) -> Result<(), ProxyError> {
    url.as_str().parse().map_or(Ok(()), |server| environment_proxy(&server).map(drop))
}

fn parse_proxy_url(url: &str) -> Result<Uri, ProxyError> {
    let url: Uri = url.parse()?;
    match url.scheme_str() {
        Some("http" | "https" | "socks5" | "socks5h") if url.host().is_some() => Ok(url),
        scheme => Err(ProxyError::Scheme(scheme.unwrap_or("no known protocol").to_owned())),
    }
}

/// The proxy for `host:port`, given the values of `HTTPS_PROXY` (or `HTTP_PROXY`) and `NO_PROXY`.
fn proxy_for(host: &str, port: u16, https_proxy: &str, no_proxy: &str) -> Option<String> {
    let https_proxy = https_proxy.trim();
    let host = host
        .trim_start_matches('[')
        .trim_end_matches(']')
        .trim_end_matches('.')
        .to_ascii_lowercase();
    let address: Option<IpAddr> = host.parse().ok();
    if https_proxy.is_empty() || host == "localhost" || address.is_some_and(|a| a.is_loopback()) {
        return None;
    }
    if no_proxy
        .split(',')
        .any(|entry| matches_no_proxy(&entry.trim().to_ascii_lowercase(), &host, port, address))
    {
        return None;
    }
    Some(if https_proxy.contains("://") {
        https_proxy.to_owned()
    } else {
        format!("http://{https_proxy}")
    })
}

fn matches_no_proxy(entry: &str, host: &str, port: u16, address: Option<IpAddr>) -> bool {
    if entry.is_empty() {
        return false;
    }
    if entry == "*" {
        return true;
    }
    if let (Ok(network), Some(address)) = (entry.parse::<ipnet::IpNet>(), address) {
        return network.contains(&address);
    }
    if let (Ok(entry), Some(address)) = (entry.trim_matches(['[', ']']).parse::<IpAddr>(), address)
    {
        return entry == address;
    }
    let name = match entry.rsplit_once(':') {
        Some((name, entry_port)) if entry_port.bytes().all(|b| b.is_ascii_digit()) => {
            if entry_port.parse() != Ok(port) {
                return false;
            }
            name
        }
        _ => entry,
    };
    let name = name.strip_prefix('*').unwrap_or(name);
    match name.strip_prefix('.') {
        Some(parent) => host.strip_suffix(parent).is_some_and(|rest| rest.ends_with('.')),
        None => host == name || host.strip_suffix(name).is_some_and(|rest| rest.ends_with('.')),
    }
}

#[cfg(test)]
mod tests {
    use super::proxy_for;

    fn uses_proxy(host: &str, no_proxy: &str) -> bool {
        proxy_for(host, 6443, "http://proxy:3128", no_proxy).is_some()
    }

    #[test]
    fn loopback_is_never_proxied() {
        for host in ["localhost", "127.0.0.1", "127.9.9.9", "[::1]"] {
            assert!(!uses_proxy(host, ""), "{host}");
        }
        assert!(uses_proxy("10.0.0.1", ""));
    }

    #[test]
    fn no_proxy_matches_names_addresses_and_networks() {
        for (host, no_proxy) in [
            ("api.example.com", "example.com"),
            ("api.example.com", "x,.example.com"),
            ("api.example.com", "*.example.com"),
            ("api.example.com", "api.example.com:6443"),
            ("API.example.com.", "api.EXAMPLE.com"),
            ("10.1.2.3", "10.0.0.0/8"),
            ("10.1.2.3", " 10.1.2.3 "),
            ("fd00::5", "fd00::/64"),
            ("anything", "*"),
        ] {
            assert!(!uses_proxy(host, no_proxy), "{host} {no_proxy}");
        }
        for (host, no_proxy) in [
            ("api.example.com", "ample.com"),
            ("example.com", ".example.com"),
            ("api.example.com", "api.example.com:443"),
            ("11.1.2.3", "10.0.0.0/8"),
            ("10.1.2.3", "10.0.0.0/99"),
            ("10.1.2.3", "fd00::/8"),
            ("api.example.com", ",,"),
        ] {
            assert!(uses_proxy(host, no_proxy), "{host} {no_proxy}");
        }
    }

    #[test]
    fn a_bare_address_becomes_a_url() {
        assert_eq!(proxy_for("h", 1, "proxy:3128", "").as_deref(), Some("http://proxy:3128"));
        assert_eq!(proxy_for("h", 1, "", ""), None);
    }
}
