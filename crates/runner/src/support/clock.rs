//! The time of day.

use jiff::civil::Date;
use jiff::tz::TimeZone;
use multibeam_ginkgo::report::GoTime;
use multibeam_model::Timestamp;

/// Now, by the clock that events use.
#[must_use]
pub fn now() -> Timestamp {
    Timestamp(multibeam_rt::clock::wall_ns())
}

/// Now, in the form that result files use.
pub(crate) fn now_as_go_time() -> GoTime {
    GoTime::from_unix_nanos(now().0)
}

/// Today, in UTC.
pub fn today() -> Date {
    jiff::Timestamp::now().to_zoned(TimeZone::UTC).date()
}
