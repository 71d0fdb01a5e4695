//! The API server's clock, read from the `Date` header of its answers.
//!
//! Workers on several hosts compare and write times in one Lease. Their own clocks may be minutes apart, but
//! the server's clock is the same for all.

use http::HeaderMap;
use http::header::DATE;
use jiff::Timestamp;

/// The server's time according to a response, or the local time if it has none.
pub(crate) fn server_now(headers: &HeaderMap) -> Timestamp {
    headers
        .get(DATE)
        .and_then(|value| value.to_str().ok())
        .and_then(|text| jiff::fmt::rfc2822::parse(text).ok())
        .map_or_else(Timestamp::now, |zoned| zoned.timestamp())
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;

    #[test]
    fn an_http_date_is_read() {
        let mut headers = HeaderMap::new();
        headers.insert(DATE, HeaderValue::from_static("Sat, 21 Nov 2026 03:03:51 GMT"));
        assert_eq!(server_now(&headers), "2026-11-21T03:03:51Z".parse::<Timestamp>().unwrap());
    }

    #[test]
    fn without_a_date_header_the_local_clock_is_used() {
        let before = Timestamp::now();
        assert!(server_now(&HeaderMap::new()) >= before);
        let mut headers = HeaderMap::new();
        headers.insert(DATE, HeaderValue::from_static("yesterday"));
        assert!(server_now(&headers) >= before);
    }
}
