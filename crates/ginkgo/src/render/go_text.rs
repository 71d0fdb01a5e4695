//! Writes text like Ginkgo's formatter, and like Go's fmt and strconv.

use std::borrow::Cow;

/// Indents each line that is not empty by two spaces for each level.
pub(super) fn indented(levels: usize, text: &[u8]) -> Cow<'_, [u8]> {
    if levels == 0 {
        return Cow::Borrowed(text);
    }
    let padding = vec![b' '; 2 * levels];
    let mut out = Vec::with_capacity(text.len() + text.len() / 16 + padding.len());
    for line in text.split_inclusive(|&byte| byte == b'\n') {
        if line != b"\n" {
            out.extend_from_slice(&padding);
        }
        out.extend_from_slice(line);
    }
    Cow::Owned(out)
}

/// `strconv.FormatFloat(value, 'g', -1, 64)`: the fewest digits that represent the value exactly. Uses scientific
/// notation if the magnitude is below 1e-4, or at least 1e+06.
pub(super) fn format_float(value: f64) -> String {
    if value == 0.0 {
        return if value.is_sign_negative() { "-0" } else { "0" }.to_owned();
    }
    let scientific = format!("{value:e}");
    let (mantissa, exponent) = scientific.split_once('e').expect("written with an exponent");
    let exponent: i32 = exponent.parse().expect("an exponent is a number");
    if (-4..6).contains(&exponent) {
        return format!("{value}");
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{mantissa}e{sign}{:02}", exponent.abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floats_are_as_short_as_in_go() {
        for (value, text) in [
            (0.0, "0"),
            (-0.0, "-0"),
            (5.2e-05, "5.2e-05"),
            (0.0001, "0.0001"),
            (0.1, "0.1"),
            (999_999.0, "999999"),
            (1_000_000.0, "1e+06"),
            (12_345_678.25, "1.234567825e+07"),
            (1e-7, "1e-07"),
            (123_456_789_012_345_680_000.0, "1.2345678901234568e+20"),
        ] {
            assert_eq!(format_float(value), text);
        }
    }

    #[test]
    fn empty_lines_are_not_indented() {
        assert_eq!(&*indented(1, b"a\n\nb\n"), b"  a\n\n  b\n");
        assert_eq!(&*indented(2, b""), b"");
        assert_eq!(&*indented(0, b"a"), b"a");
    }
}
