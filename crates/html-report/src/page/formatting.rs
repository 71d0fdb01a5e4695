//! Formats messages, times, and durations for the HTML report.

use std::time::Duration;

use multibeam_ginkgo::report::GoTime;
use multibeam_html::State;
use multibeam_html::{Markup, html, short_duration};
use multibeam_reader::attempt::Attempt;
use multibeam_reader::{FailureKind, Outcome};
use multibeam_text::escape_unprintable;
use multibeam_text::shorten;

pub(super) use multibeam_text::{count, join_with_and};

/// Renders one of Multibeam's own messages, with text between backticks as code.
pub(super) fn render_message(text: &str) -> Markup {
    let is_paired = text.matches('`').count().is_multiple_of(2);
    html! {
        @for (part, index) in text.split(|c| c == '`' && is_paired).zip(0..) {
            @if index % 2 == 1 { code { (escape_unprintable(part)) } } @else { (escape_unprintable(part)) }
        }
    }
}

/// Formats a time as `21:03:12`, in UTC. Callers state the time zone.
pub(super) fn format_time(nanos: i64) -> String {
    let text = GoTime::from_unix_nanos(nanos).format_for_junit();
    text.split_once('T').map_or_else(String::new, |(_, time)| time.to_owned())
}

/// Formats a time as `2026-12-24 21:03:12 UTC`.
pub fn format_date_time(time: &GoTime) -> String {
    let nanos = multibeam_run_format::run_json::timestamp_from_go(time).0;
    format!("{} UTC", GoTime::from_unix_nanos(nanos).format_for_junit().replace('T', " "))
}

/// Converts nanoseconds to a duration. Negative values, caused by a clock going back, become zero.
pub(super) fn to_duration(nanos: i64) -> Duration {
    Duration::from_nanos(u64::try_from(nanos).unwrap_or_default())
}

/// Formats a duration as `3m05s`, or below ten seconds as `0.4s`.
pub(crate) fn format_duration(nanos: i64) -> String {
    let time = to_duration(nanos);
    match time.as_secs() {
        0..10 => format!("{:.1}s", time.as_secs_f64()),
        _ => short_duration(time),
    }
}

/// The symbol and colour of an outcome.
pub fn state_of(outcome: &Outcome) -> State {
    match outcome {
        Outcome::Passed => State::Passed,
        Outcome::Flaked => State::Flaky,
        Outcome::Failed { kind: FailureKind::Lost, .. } => State::Lost,
        Outcome::Failed { .. } => State::Failed,
        Outcome::Skipped(_) => State::Skipped,
        Outcome::Interrupted => State::Interrupted,
    }
}

/// The step at which an attempt failed and the time spent in it, such as `5m00s at the step "waiting for the pod"`.
pub fn describe_failed_step(attempt: &Attempt) -> Option<String> {
    let (step, nanos) = attempt.failed_step()?;
    Some(format!("{} at the step \"{}\"", format_duration(nanos), shorten(step, 200)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_in_utc_and_durations_short() {
        let time = GoTime::parse("2026-01-02T23:04:05.5-08:00").unwrap();
        assert_eq!(format_date_time(&time), "2026-01-03 07:04:05 UTC");
        assert_eq!(
            format_time(multibeam_run_format::run_json::timestamp_from_go(&time).0),
            "07:04:05"
        );
        assert_eq!(
            [format_duration(-1), format_duration(1_230_000_000), format_duration(65_000_000_000)],
            ["0.0s", "1.2s", "1m05s"]
        );
    }
}
