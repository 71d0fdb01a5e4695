//! Parses times as test tools write them.

use jiff::civil::{Date, Time};
use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;
use multibeam_model::Timestamp;

pub(crate) const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// A time without a zone is read as UTC, so it can be off by up to this many nanoseconds.
pub(crate) const TIME_ZONE_TOLERANCE: i64 = 24 * 3600 * NANOS_PER_SECOND;

/// Parses an RFC 3339, RFC 2822, or Unix timestamp. Without a zone it is UTC.
pub(crate) fn parse(text: &str) -> Option<Timestamp> {
    let text = text.trim();
    if let Ok(number) = text.parse() {
        return from_unix(number);
    }
    if let Ok(time) = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(text) {
        return Some(from_jiff(time));
    }
    // Go prints a zone name after the offset, as in `+0100 CET`. Drop the name.
    let text = match text.splitn(4, ' ').collect::<Vec<_>>()[..] {
        [_, _, offset, rest] if offset.starts_with(['+', '-']) => &text[..text.len() - rest.len()],
        _ => text,
    };
    let bare = ["UTC", "GMT"].iter().find_map(|zone| text.strip_suffix(zone)).unwrap_or(text);
    let bare = bare.trim_end().replace(" +", "+").replace(" -", "-");
    let pieces = Pieces::parse(&bare).ok()?;
    let wall = pieces.date().to_datetime(pieces.time().unwrap_or_default());
    pieces.to_numeric_offset().unwrap_or(Offset::UTC).to_timestamp(wall).ok().map(from_jiff)
}

/// Converts a Unix timestamp. Its magnitude decides between seconds, milliseconds, microseconds, and nanoseconds.
fn from_unix(number: f64) -> Option<Timestamp> {
    let unit = [1e0, 1e3, 1e6, 1e9].into_iter().find(|unit| number / unit < 1e11)?;
    let seconds = number / unit;
    let whole_second_nanos = (seconds as i64).saturating_mul(NANOS_PER_SECOND);
    Some(Timestamp(
        whole_second_nanos.saturating_add((seconds.fract() * 1e3).round() as i64 * 1_000_000),
    ))
}

/// Parses the date, and the time of day if there is one, from the name of a run: `night-2026-12-21`,
/// `20261221-020000-ab`, `202612210200`.
pub(crate) fn parse_from_name(name: &str) -> Option<Timestamp> {
    let words = name.split(|c: char| c == 'T' || c == 'Z' || !c.is_alphanumeric());
    let is_number =
        |word: &&str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit());
    let may_start_date = |word: &&str| is_number(word) && [4, 8, 12, 14].contains(&word.len());
    let digits: String =
        words.skip_while(|word| !may_start_date(word)).take_while(is_number).collect();
    let two_digits_at = |at: usize| digits.get(at..at + 2)?.parse::<i8>().ok();
    let year = digits.get(..4)?.parse().ok().filter(|year| (2000..2100).contains(year))?;
    let date = Date::new(year, two_digits_at(4)?, two_digits_at(6)?).ok()?;
    let [hour, minute, second] = [8, 10, 12].map(|at| two_digits_at(at).unwrap_or_default());
    let time = Time::new(hour, minute, second, 0).unwrap_or_default();
    Offset::UTC.to_timestamp(date.to_datetime(time)).ok().map(from_jiff)
}

fn from_jiff(time: jiff::Timestamp) -> Timestamp {
    Timestamp(time.as_nanosecond().clamp(i64::MIN.into(), i64::MAX.into()) as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2025-01-02 03:04:05 UTC
    const TIME: i64 = 1_735_787_045;

    #[test]
    fn every_spelling_of_a_time_is_the_same_time() {
        for text in [
            "2025-01-02T03:04:05",
            "2025-01-02T03:04:05Z",
            "2025-01-02T03:04:05.250000+00:00",
            "2025-01-02T04:04:05+01:00",
            "2025-01-01T22:04:05-0500",
            "2025-01-02 03:04:05 +0000 UTC",
            "2025-01-02 04:04:05.1 +0100 CET m=+0.1",
            "2025-01-02T03:04:05 UTC",
            "Thu, 02 Jan 2025 03:04:05 GMT",
            "1735787045",
            "1735787045.5",
            "1735787045000",
            "1735787045000000",
        ] {
            assert_eq!(parse(text).map(|time| time.0 / NANOS_PER_SECOND), Some(TIME), "{text}");
        }
        for text in ["", "01/02/2025 03:04:05", "2025-01-02T03:04:05 CET", "NaN", "inf"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    #[test]
    fn names_of_runs_have_dates() {
        for (name, seconds) in [
            ("20250102-030405-aaaa", Some(TIME)),
            ("202501020304_sonobuoy_1a", Some(TIME - 5)),
            ("k8s-1-night-2025-01-02", Some(TIME - 11_045)),
            ("2025", None),
            ("2025010203040512345", None),
            ("run-7", None),
        ] {
            assert_eq!(
                parse_from_name(name).map(|time| time.0 / NANOS_PER_SECOND),
                seconds,
                "{name}"
            );
        }
    }
}
