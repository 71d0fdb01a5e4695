//! Parses Kubernetes resource quantities, such as `1930m`, `2`, `3986004Ki`, and `1e3`.

/// Returns `None` if `text` is not a valid quantity.
pub(super) fn parse_quantity(text: &str) -> Option<f64> {
    const UNITS: [(&str, f64); 16] = [
        ("Ki", 1024.0),
        ("Mi", 1_048_576.0),
        ("Gi", 1_073_741_824.0),
        ("Ti", 1_099_511_627_776.0),
        ("Pi", 1_125_899_906_842_624.0),
        ("Ei", 1_152_921_504_606_846_976.0),
        ("n", 1e-9),
        ("u", 1e-6),
        ("m", 1e-3),
        ("k", 1e3),
        ("M", 1e6),
        ("G", 1e9),
        ("T", 1e12),
        ("P", 1e15),
        ("E", 1e18),
        ("", 1.0),
    ];
    // In `1E`, the `E` is the suffix exa. In `1E3`, it starts an exponent.
    let suffix = UNITS.iter().find(|(unit, _)| text.ends_with(unit))?;
    let number: f64 = text[..text.len() - suffix.0.len()].parse().ok()?;
    number.is_finite().then_some(number * suffix.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_read_in_every_notation() {
        for (text, expected) in [
            ("110", Some(110.0)),
            ("1930m", Some(1.93)),
            ("1Ki", Some(1024.0)),
            ("1.5Gi", Some(1_610_612_736.0)),
            ("2k", Some(2000.0)),
            ("1e3", Some(1000.0)),
            ("1E3", Some(1000.0)),
            ("1E", Some(1e18)),
            ("", None),
            ("m", None),
            ("much", None),
        ] {
            assert_eq!(parse_quantity(text), expected, "{text}");
        }
    }
}
