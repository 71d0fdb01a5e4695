//! The ticks on the time axis of a timeline.

use std::time::Duration;

use maud::{Markup, html};

use super::tenths_of_second;

/// The possible intervals between ticks, in seconds.
const TICK_INTERVALS_SECS: [u64; 19] = [
    1, 2, 5, 10, 30, 60, 120, 300, 600, 1_800, 3_600, 7_200, 21_600, 43_200, 86_400, 172_800,
    604_800, 1_209_600, 6_048_000,
];

/// The maximum number of ticks at each level of detail. Level 0 is for a narrow window, 1 for a wide window or 4× zoom,
/// and 2 for 16× zoom.
const MAX_TICKS: [u64; 3] = [6, 24, 96];

/// The ticks up to `end`, as seconds and level. Level 0 is always shown.
fn ticks(end: Duration) -> Vec<(u64, usize)> {
    let end = end.as_secs();
    let smallest_fitting_step = |max_ticks: u64| {
        TICK_INTERVALS_SECS.into_iter().find(|step| end / step < max_ticks).unwrap_or(end.max(1))
    };
    let coarse = smallest_fitting_step(MAX_TICKS[0]);
    // A finer step must divide the coarser one, so that their ticks align.
    let finer = |coarser: u64, max_ticks| {
        let mut steps =
            TICK_INTERVALS_SECS.into_iter().filter(|step| coarser.is_multiple_of(*step));
        steps.find(|step| end / step < max_ticks).unwrap_or(coarser)
    };
    let middle = finer(coarse, MAX_TICKS[1]);
    let fine = finer(middle, MAX_TICKS[2]);
    let level = |secs: u64| match secs {
        secs if secs.is_multiple_of(coarse) => 0,
        secs if secs.is_multiple_of(middle) => 1,
        _ => 2,
    };
    (0..=end / fine).map(|n| (n * fine, level(n * fine))).collect()
}

/// The times above the chart.
pub(super) fn axis(end: Duration) -> Markup {
    let total_secs = end.as_secs_f64().max(0.1);
    html! {
        svg.axis aria-hidden="true" {
            @for (secs, level) in ticks(end) {
                text.t2[level == 1].t3[level == 2] x=(format!("{:.2}%", 100.0 * secs as f64 / total_secs)) y="16" {
                    (tick_label(secs))
                }
            }
        }
    }
}

/// The lines behind the bars.
pub(super) fn lines(end: Duration) -> Markup {
    html! {
        @for (secs, _) in ticks(end).into_iter().filter(|(secs, level)| *secs > 0 && *level == 0) {
            @let x = tenths_of_second(Duration::from_secs(secs));
            line x1=(x) x2=(x) y2="100%" {}
        }
    }
}

/// Formats a tick's time, omitting units that are zero: `0`, `30s`, `1m30s`, `10m`, `1h`, `1h30m`, `2d`.
fn tick_label(secs: u64) -> String {
    let units = [(86_400, "d"), (3_600, "h"), (60, "m"), (1, "s")];
    let mut remaining_secs = secs;
    let mut text = String::new();
    for (unit, name) in units {
        if remaining_secs >= unit {
            text += &format!("{}{name}", remaining_secs / unit);
            remaining_secs %= unit;
        }
    }
    if text.is_empty() { "0".to_owned() } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tick_labels_omit_zero_units() {
        assert_eq!(
            [0, 30, 90, 600, 5_400, 172_800].map(tick_label),
            ["0", "30s", "1m30s", "10m", "1h30m", "2d"]
        );
    }

    #[test]
    fn every_length_gets_some_ticks_and_never_too_many() {
        for end in [0, 1, 7, 59, 60, 523, 3_599, 7_260, 40_000, 400_000, 90_000_000, 9_000_000_000]
        {
            let ticks = ticks(Duration::from_secs(end));
            for (level, max_ticks) in MAX_TICKS.into_iter().enumerate() {
                let shown =
                    ticks.iter().filter(|(_, tick_level)| *tick_level <= level).count() as u64;
                assert!((1..=max_ticks).contains(&shown), "{end}: {shown} of level {level}");
            }
            assert!(!(5..10_000_000).contains(&end) || ticks.len() >= 5, "{end}: {ticks:?}");
        }
    }
}
