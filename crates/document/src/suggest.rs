//! "Did you mean": finds the known word that is closest to an unknown one.

use strsim::osa_distance;

/// The known word that was most likely meant by a misspelt one.
pub fn nearest<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    // Skip very long words. They cannot be close to any candidate, and the edit distance takes quadratic time.
    if word.len() > 64 {
        return None;
    }
    let normalized = normalize(word);
    let max_distance = match normalized.chars().count() {
        0..=2 => 0,
        3..=5 => 1,
        6..=8 => 2,
        _ => 3,
    };
    candidates
        .into_iter()
        .map(|candidate| (osa_distance(&normalized, &normalize(candidate)), candidate))
        .filter(|(d, _)| *d <= max_distance)
        .min_by_key(|(d, _)| *d)
        .map(|(_, candidate)| candidate)
}

/// A hint with the closest word or, if none is close, with all of them.
pub fn hint(word: &str, candidates: &[&str]) -> Option<String> {
    match nearest(word, candidates.iter().copied()) {
        Some(closest) => Some(format!("did you mean {closest:?}?")),
        None if candidates.is_empty() => None,
        None => Some(format!("use one of: {}", candidates.join(", "))),
    }
}

/// Makes `spec_timeout`, `spec-timeout`, and `SpecTimeout` equal to `specTimeout`.
fn normalize(word: &str) -> String {
    word.chars().filter(|c| !matches!(c, '_' | '-' | ' ')).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: [&str; 5] = ["name", "kubeconfig", "context", "processes", "specTimeout"];

    #[test]
    fn finds_typos_case_and_separators() {
        for (typo, meant) in [
            ("kubconfig", "kubeconfig"),
            ("kubeConfig", "kubeconfig"),
            ("nmae", "name"),
            ("procesess", "processes"),
            ("spec_timeout", "specTimeout"),
            ("spec-timeout", "specTimeout"),
        ] {
            assert_eq!(nearest(typo, KEYS), Some(meant), "{typo}");
        }
    }

    #[test]
    fn suggests_nothing_for_a_word_that_is_not_close() {
        assert_eq!(nearest("parallelism", KEYS), None);
        assert_eq!(nearest("", KEYS), None);
        assert_eq!(nearest(&"n".repeat(10_000), KEYS), None);
        assert_eq!(
            hint("zzz", &["a", "b"]).as_deref(),
            Some("use one of: a, b"),
            "no word is close"
        );
    }
}
