//! Prepares untrusted text, and times, for an HTML page.

use std::time::Duration;

use multibeam_text::{escape_unprintable, shorten};

/// The text on one line, shortened to `max_chars`.
pub(crate) fn single_line(text: &str, max_chars: usize) -> String {
    escape_unprintable(&shorten(text, max_chars)).replace(['\n', '\t'], " ")
}

/// Formats a duration with at most two units: `12s`, `3m05s`, `2h07m`, `3d04h`.
pub fn short_duration(time: Duration) -> String {
    let secs = time.as_secs();
    match secs {
        0..60 => format!("{secs}s"),
        60..3_600 => format!("{}m{:02}s", secs / 60, secs % 60),
        3_600..86_400 => format!("{}h{:02}m", secs / 3_600, secs / 60 % 60),
        _ => format!("{}d{:02}h", secs / 86_400, secs / 3_600 % 24),
    }
}

/// Like [`short_duration`], but with tenths of a second below one minute. Used for the durations of specs.
pub fn precise_duration(time: Duration) -> String {
    if time.as_millis() < 59_950 {
        format!("{:.1}s", time.as_secs_f64())
    } else {
        short_duration(time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_no_breaks() {
        assert_eq!(single_line("ab\ncd\u{7}", 4), "ab c…");
        assert_eq!(single_line("ab\ncd", 5), "ab cd");
    }

    #[test]
    fn units_change_at_their_bounds() {
        let at = |secs| short_duration(Duration::from_secs(secs));
        assert_eq!([at(0), at(59), at(60)], ["0s", "59s", "1m00s"]);
        assert_eq!([at(3_599), at(3_600)], ["59m59s", "1h00m"]);
        assert_eq!([at(86_399), at(86_400)], ["23h59m", "1d00h"]);
    }
}
