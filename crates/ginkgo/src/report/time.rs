//! Go's `time.Time` as in JSON: an instant, and the offset from UTC that it was written with.

use std::cmp::Ordering;
use std::fmt;

use jiff::civil::DateTime;
use jiff::fmt::temporal::{Pieces, PiecesOffset};
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The seconds from Go's zero time to the beginning of 1970.
const SECONDS_BEFORE_1970: i64 = 62_135_596_800;

/// The offset that stands for UTC in Go's binary form.
const UTC_OFFSET_MARKER: i16 = -1;

/// An instant with nanoseconds, and its offset from UTC. Ginkgo prints times with the offset that they were
/// recorded with, so the offset is part of the value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct GoTime {
    instant: Timestamp,
    offset: Offset,
}

impl GoTime {
    /// Go's zero time, 1 January of the year 1 in UTC, which means "never".
    pub fn zero() -> Self {
        let instant = Offset::UTC
            .to_timestamp(DateTime::constant(1, 1, 1, 0, 0, 0, 0))
            .expect("the year 1 is within the range of timestamps");
        Self { instant, offset: Offset::UTC }
    }

    /// A time in UTC from the seconds and nanoseconds since 1970. `None` outside of the years 1 to 9999,
    /// because JSON cannot represent other years.
    pub fn from_unix(seconds: i64, nanos: u32) -> Option<Self> {
        let instant = Timestamp::new(seconds, i32::try_from(nanos).ok()?).ok()?;
        let time = Self { instant, offset: Offset::UTC };
        (time.wall_clock().year() >= 1).then_some(time)
    }

    /// The time this many nanoseconds after the beginning of 1970, in UTC.
    pub fn from_unix_nanos(nanos: i64) -> Self {
        let seconds = nanos.div_euclid(1_000_000_000);
        let subsec_nanos = nanos.rem_euclid(1_000_000_000);
        Self::from_unix(seconds, u32::try_from(subsec_nanos).unwrap_or_default())
            .unwrap_or_else(Self::zero)
    }

    /// Reads RFC 3339 with up to nine digits of a second; `None` for anything else.
    pub fn parse(text: &str) -> Option<Self> {
        let pieces = Pieces::parse(text).ok()?;
        let offset = match pieces.offset()? {
            PiecesOffset::Zulu => Offset::UTC,
            PiecesOffset::Numeric(numeric) => numeric.offset(),
            _ => return None,
        };
        let wall = pieces.date().to_datetime(pieces.time()?);
        Some(Self { instant: offset.to_timestamp(wall).ok()?, offset })
    }

    /// Reads Go's binary form: a version, the seconds since the year 1, nanoseconds, and the offset in minutes.
    pub(crate) fn from_binary(bytes: &[u8]) -> Option<Self> {
        let (seconds, rest) = bytes.get(1..)?.split_first_chunk()?;
        let (nanos, rest) = rest.split_first_chunk()?;
        let seconds = i64::from_be_bytes(*seconds).checked_sub(SECONDS_BEFORE_1970)?;
        let offset = match i16::from_be_bytes(*rest.first_chunk()?) {
            UTC_OFFSET_MARKER => Offset::UTC,
            minutes => Offset::from_seconds(i32::from(minutes) * 60).ok()?,
        };
        Some(Self { offset, ..Self::from_unix(seconds, u32::from_be_bytes(*nanos))? })
    }

    /// Writes Go's binary form.
    pub(crate) fn to_binary(self) -> Vec<u8> {
        let (seconds, nanos) = self.to_unix();
        let minutes =
            i16::try_from(self.offset.seconds() / 60).ok().filter(|minutes| *minutes != 0);
        let mut bytes = vec![1];
        bytes.extend((seconds + SECONDS_BEFORE_1970).to_be_bytes());
        bytes.extend(nanos.to_be_bytes());
        bytes.extend(minutes.unwrap_or(UTC_OFFSET_MARKER).to_be_bytes());
        bytes
    }

    /// Whether this is Go's zero time.
    pub fn is_zero(&self) -> bool {
        self.instant == Self::zero().instant
    }

    /// The seconds since 1970, and the remaining nanoseconds.
    pub fn to_unix(self) -> (i64, u32) {
        let nanos = self.instant.as_nanosecond();
        let seconds = nanos.div_euclid(1_000_000_000);
        let subsec_nanos = nanos.rem_euclid(1_000_000_000);
        (
            i64::try_from(seconds).expect("timestamps end with the year 9999"),
            u32::try_from(subsec_nanos).expect("a remainder is smaller than its divisor"),
        )
    }

    /// Compares the instants, whatever their offsets are.
    pub fn cmp_instant(&self, other: &Self) -> Ordering {
        self.instant.cmp(&other.instant)
    }

    /// Nanoseconds from `earlier` to this time, limited to the range of an `i64` as in Go's `Sub`.
    pub fn since(&self, earlier: &Self) -> i64 {
        let nanos = self.instant.as_nanosecond() - earlier.instant.as_nanosecond();
        i64::try_from(nanos).unwrap_or(if nanos < 0 { i64::MIN } else { i64::MAX })
    }

    /// The time `nanos` nanoseconds later, or the zero time if that is out of range.
    pub fn plus(&self, nanos: i64) -> Self {
        let instant = self.instant.checked_add(SignedDuration::from_nanos(nanos));
        instant.map_or_else(|_| Self::zero(), |instant| Self { instant, offset: self.offset })
    }

    /// A timestamp for JUnit: date and time, without fraction and offset.
    pub fn format_for_junit(&self) -> String {
        self.wall_clock().strftime("%Y-%m-%dT%H:%M:%S").to_string()
    }

    /// Ginkgo's `GINKGO_TIME_FORMAT`: the month comes first, the year has two digits, and the fraction of a
    /// second up to three digits without trailing zeros.
    pub fn format_for_console(&self) -> String {
        let wall = self.wall_clock();
        let mut text = wall.strftime("%m/%d/%Y %H:%M:%S").to_string();
        // `%y` refuses years outside of 1969 to 2068, such as that of the zero time.
        text.replace_range(6..8, "");
        push_fraction(&mut text, wall.subsec_nanosecond() / 1_000_000, 3);
        text
    }

    fn wall_clock(&self) -> DateTime {
        self.offset.to_datetime(self.instant)
    }
}

/// Appends a dot and the digits of a fraction, without trailing zeros.
fn push_fraction(text: &mut String, fraction: i32, digits: usize) {
    if fraction != 0 {
        let padded = format!("{fraction:0digits$}");
        text.push('.');
        text.push_str(padded.trim_end_matches('0'));
    }
}

impl Default for GoTime {
    fn default() -> Self {
        Self::zero()
    }
}

impl fmt::Display for GoTime {
    /// RFC 3339, as in Go's JSON.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = self.format_for_junit();
        push_fraction(&mut text, self.wall_clock().subsec_nanosecond(), 9);
        f.write_str(&text)?;
        let minutes = self.offset.seconds() / 60;
        if minutes == 0 {
            return f.write_str("Z");
        }
        let sign = if minutes < 0 { '-' } else { '+' };
        write!(f, "{sign}{:02}:{:02}", minutes.abs() / 60, minutes.abs() % 60)
    }
}

impl Serialize for GoTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for GoTime {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Self::parse(&text).ok_or_else(|| {
            D::Error::custom(format_args!(
                "expected a time such as 2026-01-31T08:00:00Z, got {text:?}"
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_go_survive_reading_and_writing() {
        for text in [
            "0001-01-01T00:00:00Z",
            "2026-11-21T03:03:51.123456789Z",
            "2026-11-21T03:03:51.1+05:30",
            "1969-12-31T23:59:59.000000001-08:00",
        ] {
            assert_eq!(GoTime::parse(text).unwrap().to_string(), text);
        }
        for bad in ["", "2026-11-21", "2026-11-21T03:03:51", "yesterday"] {
            assert_eq!(GoTime::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn shows_the_wall_clock_of_its_offset() {
        let time = GoTime::parse("2026-01-02T23:04:05.120999999-08:00").unwrap();
        assert_eq!(time.format_for_junit(), "2026-01-02T23:04:05");
        assert_eq!(time.format_for_console(), "01/02/26 23:04:05.12");
        assert_eq!(GoTime::zero().format_for_console(), "01/01/01 00:00:00");
    }

    #[test]
    fn differences_are_limited_to_the_range_of_a_duration() {
        let now = GoTime::parse("2026-01-02T23:04:05Z").unwrap();
        assert_eq!(now.since(&GoTime::zero()), i64::MAX);
        assert_eq!(GoTime::zero().since(&now), i64::MIN);
        assert_eq!(now.plus(5).since(&now), 5);
        assert_eq!(now.plus(5).to_unix(), (1_767_395_045, 5));
        assert_eq!(GoTime::from_unix(1_767_395_045, 0), Some(now));
        assert!(GoTime::zero().is_zero() && !now.is_zero());
    }
}
