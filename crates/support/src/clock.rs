//! The current wall-clock time and date.

use jiff::civil::Date;
use jiff::tz::TimeZone;
use multibeam_ginkgo::report::GoTime;
use multibeam_model::Timestamp;

/// The current time, from the clock that timestamps events.
pub fn now() -> Timestamp {
    Timestamp(multibeam_rt::clock::wall_ns())
}

/// The current time as a Go time, which result files use.
pub fn now_as_go_time() -> GoTime {
    GoTime::from_unix_nanos(now().0)
}

/// Today, in UTC.
pub fn today() -> Date {
    jiff::Timestamp::now().to_zoned(TimeZone::UTC).date()
}
