//! Parses HTTP's `Retry-After` header.

use std::time::Duration;

use jiff::Timestamp;

/// How long a server asks to wait from `now`. It may give seconds, or a date.
pub fn parse_retry_after(header: &str, now: Timestamp) -> Option<Duration> {
    if let Ok(seconds) = header.trim().parse() {
        return Some(Duration::from_secs(seconds));
    }
    let date = jiff::fmt::rfc2822::parse(header).ok()?.timestamp();
    Some(Duration::try_from(date.duration_since(now)).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_and_dates_are_read() {
        for (header, seconds) in [
            (" 7", Some(7)),
            ("Thu, 01 Jan 1970 00:01:40 GMT", Some(90)),
            ("Thu, 01 Jan 1970 00:00:01 GMT", Some(0)),
            ("soon", None),
        ] {
            let wait = parse_retry_after(header, Timestamp::from_second(10).unwrap());
            assert_eq!(wait, seconds.map(Duration::from_secs), "{header}");
        }
    }
}
