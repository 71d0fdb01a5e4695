//! Numbers and lists in sentences.

use std::fmt::Display;

/// A number with its noun: `1 spec`, `2 specs`, `2 processes`.
pub fn count(number: usize, noun: &str) -> String {
    let suffix = if noun.ends_with("ss") { "es" } else { "s" };
    format!("{number} {noun}{}", plural(number, "", suffix))
}

/// The word that fits a number, as in `plural(tests, "fails", "fail")`.
pub fn plural<'a>(number: usize, singular: &'a str, plural_form: &'a str) -> &'a str {
    if number == 1 { singular } else { plural_form }
}

/// Joins words into an English list: `a`, `a and b`, `a, b, and c`.
pub fn join_with_and(words: &[impl Display]) -> String {
    match words {
        [] => String::new(),
        [one] => one.to_string(),
        [one, two] => format!("{one} and {two}"),
        [first @ .., last] => {
            let first: Vec<String> = first.iter().map(ToString::to_string).collect();
            format!("{}, and {last}", first.join(", "))
        }
    }
}

/// Formats a size: `950 bytes`, `12 kB`, `3.4 MB`, `1.2 GB`.
pub fn format_byte_size(bytes: u64) -> String {
    let tenths = |unit: u64, name| format!("{}.{} {name}", bytes / unit, bytes / (unit / 10) % 10);
    match bytes {
        0..1_000 => count(bytes as usize, "byte"),
        1_000..1_000_000 => format!("{} kB", bytes / 1_000),
        1_000_000..1_000_000_000 => tenths(1_000_000, "MB"),
        _ => tenths(1_000_000_000, "GB"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_follow_their_number() {
        assert_eq!([0, 1, 2].map(|n| count(n, "spec")), ["0 specs", "1 spec", "2 specs"]);
        assert_eq!([1, 2].map(|n| count(n, "process")), ["1 process", "2 processes"]);
        let lists = [0, 1, 2, 3].map(|n| join_with_and(&["a", "b", "c"][..n]));
        assert_eq!(lists, ["", "a", "a and b", "a, b, and c"]);
    }

    #[test]
    fn units_change_at_their_bounds() {
        assert_eq!(
            [1, 999, 1_000, 3_456_789, 1_299_999_999].map(format_byte_size),
            ["1 byte", "999 bytes", "1 kB", "3.4 MB", "1.2 GB"]
        );
    }
}
