//! Validates URLs like Go's `url.ParseRequestURI`, which accepts absolute URLs with any scheme, and absolute paths.

use std::net::Ipv6Addr;

/// Schemes whose hosts have only one colon, before the port.
const HTTP_SCHEMES: [&str; 2] = ["http", "https"];

/// Whether Go accepts a text as the URL of a request.
pub(crate) fn is_request_uri(text: &str) -> bool {
    if text.bytes().any(|byte| byte.is_ascii_control()) || text.starts_with(':') {
        return false;
    }
    if text == "*" {
        return true;
    }
    let scheme = url_scheme(text);
    let rest = scheme.map_or(text, |scheme| &text[scheme.len() + 1..]);
    let path = rest.split_once('?').map_or(rest, |(path, _)| path);
    if !path.starts_with('/') {
        // With a scheme it is a URL such as `mailto:user`; without one it is a relative path.
        return scheme.is_some();
    }
    let Some((scheme, rest)) = scheme.zip(path.strip_prefix("//")) else {
        return has_valid_escapes(path, |_| true);
    };
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let (user, host) = match authority.rsplit_once('@') {
        Some((user, host)) => (user, host),
        None => ("", authority),
    };
    is_userinfo(user) && is_host(scheme, host) && has_valid_escapes(path, |_| true)
}

/// The text before the first colon, if it can be a scheme.
pub(crate) fn url_scheme(text: &str) -> Option<&str> {
    let (scheme, _) = text.split_once(':')?;
    let is_scheme = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.');
    let starts_with_letter = scheme.starts_with(|c: char| c.is_ascii_alphabetic());
    (starts_with_letter && scheme.bytes().all(is_scheme)).then_some(scheme)
}

/// Whether each `%` is followed by two hexadecimal digits, and `may_be_escaped` accepts the byte that they encode.
fn has_valid_escapes(text: &str, may_be_escaped: impl Fn(u8) -> bool) -> bool {
    text.split('%').skip(1).all(|part| decode_hex_byte(part).is_some_and(&may_be_escaped))
}

/// Decodes the first two characters as a hexadecimal byte.
fn decode_hex_byte(text: &str) -> Option<u8> {
    let digits = text.get(..2).filter(|digits| digits.bytes().all(|b| b.is_ascii_hexdigit()))?;
    u8::from_str_radix(digits, 16).ok()
}

fn is_userinfo(text: &str) -> bool {
    let allowed = |c: char| c.is_ascii_alphanumeric() || "-._:~!$&'()*+,;=%@".contains(c);
    text.chars().all(allowed) && text.split(':').all(|part| has_valid_escapes(part, |_| true))
}

fn is_host(scheme: &str, host: &str) -> bool {
    if let Some(literal) = host.strip_prefix('[') {
        let Some((address, port)) = literal.rsplit_once(']') else { return false };
        return !address.contains('[') && is_port(port) && is_ipv6(address);
    }
    if host.contains('[') {
        return false;
    }
    let colon = if HTTP_SCHEMES.iter().any(|http_scheme| http_scheme.eq_ignore_ascii_case(scheme)) {
        host.find(':')
    } else {
        // The URLs of some databases have several hosts with ports.
        host.rfind(':')
    };
    colon.is_none_or(|at| is_port(&host[at..])) && is_host_name(host)
}

/// Whether `text` is a valid host name. Only non-ASCII bytes and `%` itself (`%25`) may be percent-encoded.
fn is_host_name(text: &str) -> bool {
    text.bytes().all(|byte| is_host_byte(byte) || byte == b'%')
        && text.split('%').skip(1).all(|part| {
            decode_hex_byte(part).is_some_and(|byte| !byte.is_ascii() || part.starts_with("25"))
        })
}

fn is_host_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || !byte.is_ascii() || br#"-_.~!$&'()*+,;=:[]<>""#.contains(&byte)
}

/// Whether a text is empty, or a colon with any number of digits.
fn is_port(text: &str) -> bool {
    text.is_empty()
        || text.strip_prefix(':').is_some_and(|port| port.bytes().all(|b| b.is_ascii_digit()))
}

/// Whether a text is an IPv6 address without brackets. It can have a zone after `%25` (RFC 6874).
fn is_ipv6(text: &str) -> bool {
    let (address, zone) = match text.split_once("%25") {
        Some((address, zone)) => (address, Some(zone)),
        None => (text, None),
    };
    let is_zone = |zone: &str| {
        !zone.is_empty()
            && zone.bytes().all(|byte| is_host_byte(byte) || byte == b'%')
            && has_valid_escapes(zone, |byte| {
                matches!(byte, b'%' | b' ') || is_host_byte(byte) && byte.is_ascii()
            })
    };
    address.parse::<Ipv6Addr>().is_ok() && zone.is_none_or(is_zone)
}
