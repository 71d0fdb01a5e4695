//! Computes and formats elapsed times for the views of a run.

use std::time::Duration;

use multibeam_model::time::Timestamp;

/// The time from `from` to `to`. Zero if `to` is earlier, which happens when the clock is set back.
pub fn elapsed_between(from: Timestamp, to: Timestamp) -> Duration {
    multibeam_run_format::summary::duration_between(from, to)
}

/// Formats an elapsed time as the prefix of a log line: `12.3s`, `4m12.3s`, `1h04m12s`.
pub fn format_elapsed(time: Duration) -> String {
    let tenths = u64::try_from(time.as_millis() / 100).unwrap_or(u64::MAX);
    let secs = tenths / 10;
    let tenth = tenths % 10;
    match secs {
        0..60 => format!("{secs}.{tenth}s"),
        60..3_600 => format!("{}m{:02}.{tenth}s", secs / 60, secs % 60),
        _ => format!("{}h{:02}m{:02}s", secs / 3_600, secs / 60 % 60, secs % 60),
    }
}

#[cfg(test)]
mod tests {
    use multibeam_html::precise_duration;

    use super::*;

    #[test]
    fn tenths_are_shown_where_they_matter() {
        assert_eq!(precise_duration(Duration::from_millis(59_949)), "59.9s");
        assert_eq!(precise_duration(Duration::from_millis(59_960)), "59s");
        assert_eq!(format_elapsed(Duration::from_millis(12_345)), "12.3s");
        assert_eq!(format_elapsed(Duration::from_millis(252_300)), "4m12.3s");
        assert_eq!(format_elapsed(Duration::from_secs(3_852)), "1h04m12s");
    }

    #[test]
    fn a_clock_that_steps_back_gives_no_negative_time() {
        assert_eq!(elapsed_between(Timestamp(5), Timestamp(3)), Duration::ZERO);
        assert_eq!(elapsed_between(Timestamp(3), Timestamp(5)), Duration::from_nanos(2));
        assert_eq!(
            elapsed_between(Timestamp(i64::MIN), Timestamp(i64::MAX)).as_secs(),
            9_223_372_036
        );
    }
}
