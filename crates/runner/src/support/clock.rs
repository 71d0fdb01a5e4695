//! The time of day.

use jiff::civil::Date;
use jiff::tz::TimeZone;
use multibeam_model::Timestamp;

/// Now, by the clock that events use.
#[must_use]
pub fn now() -> Timestamp {
    Timestamp(multibeam_rt::clock::wall_ns())
}

/// Today, in UTC.
pub fn today() -> Date {
    jiff::Timestamp::now().to_zoned(TimeZone::UTC).date()
}
