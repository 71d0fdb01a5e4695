//! Shortening several texts so that they can still be told apart.

use std::collections::BTreeMap;

use multibeam_text::{fit_middle, fit_to_width, width};

/// How many characters before the first difference are shown.
const CONTEXT_CHARS: usize = 4;

/// Below this width, differences cannot be shown.
const MIN_WIDTH: usize = 16;

/// Shortens already escaped texts to `max_width` columns each. Like [`fit_middle`], but different texts stay different:
/// where they would look the same, the part that differs is shown instead of the end.
pub fn shorten_keeping_distinct(texts: &[String], max_width: usize) -> Vec<String> {
    let mut out: Vec<String> = texts.iter().map(|text| fit_middle(text, max_width)).collect();
    if max_width < MIN_WIDTH {
        return out;
    }
    // Each round moves to the next difference between texts that still look the same.
    let mut next_position = vec![0; texts.len()];
    loop {
        let collisions = find_collisions(texts, &out);
        if collisions.is_empty() {
            return out;
        }
        for group in collisions {
            let group_texts: Vec<&str> = group.iter().map(|index| texts[*index].as_str()).collect();
            let position = first_difference(&group_texts);
            if group.iter().any(|index| next_position[*index] > position) {
                // An earlier round already showed this position, and the texts still look the same, for example because
                // they differ in a zero-width character. Number them instead.
                append_numbers(&group, texts, max_width, &mut out);
                continue;
            }
            for index in group {
                next_position[index] = position + 1;
                out[index] = shorten_around(&texts[index], position, max_width);
            }
        }
    }
}

/// The indices of different texts that look the same, in groups.
fn find_collisions(texts: &[String], shortened: &[String]) -> Vec<Vec<usize>> {
    let mut groups: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (index, text) in shortened.iter().enumerate() {
        groups.entry(text).or_default().push(index);
    }
    let differ = |group: &Vec<usize>| group.iter().any(|index| texts[*index] != texts[group[0]]);
    groups.into_values().filter(differ).collect()
}

/// The length of the texts' common prefix, in characters.
fn first_difference(texts: &[&str]) -> usize {
    let Some((first, others)) = texts.split_first() else { return 0 };
    let common =
        |other: &&str| first.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
    others.iter().filter(|other| *other != first).map(common).min().unwrap_or(0)
}

/// Shortens a text to its start and the characters around `position`.
fn shorten_around(text: &str, position: usize, max_width: usize) -> String {
    let start: String = text.chars().take(position + 1).collect();
    if width(&start) < max_width {
        return fit_to_width(text, max_width);
    }
    let head = fit_to_width(text, max_width / 3);
    let rest: String = text.chars().skip(position.saturating_sub(CONTEXT_CHARS)).collect();
    format!("{head}{}", fit_to_width(&rest, max_width - width(&head)))
}

/// Appends ` #1`, ` #2`, and so on to the distinct texts of a group.
fn append_numbers(group: &[usize], texts: &[String], max_width: usize, out: &mut [String]) {
    let mut seen: Vec<&str> = Vec::new();
    for index in group {
        let text = texts[*index].as_str();
        let position = seen.iter().position(|other| *other == text).unwrap_or_else(|| {
            seen.push(text);
            seen.len() - 1
        });
        let suffix = format!(" #{}", position + 1);
        out[*index] =
            fit_to_width(&format!("{} ", out[*index]), max_width - suffix.len()) + &suffix;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn shorten_all(texts: &[&str], max_width: usize) -> Vec<String> {
        let texts: Vec<String> = texts.iter().map(|text| (*text).to_owned()).collect();
        shorten_keeping_distinct(&texts, max_width)
    }

    #[test]
    fn what_differs_stays_visible() {
        let name = |fs: &str| {
            format!(
                "[sig-storage] In-tree Volumes [Driver: nfs] [Testpattern: Dynamic PV ({fs})] subPath should support an existing file"
            )
        };
        let [one, two, other] = [name("ext4"), name("default fs"), "[sig-apps] Job".to_owned()];
        assert_eq!(
            shorten_all(&[&one, &two, &other], 60),
            [
                "[sig-storage] In-tr…PV (ext4)] subPath should support an ex…",
                "[sig-storage] In-tr…PV (default fs)] subPath should support…",
                "[sig-apps] Job",
            ]
        );
        assert_eq!(
            shorten_all(&[&one, &other], 60)[0],
            fit_middle(&one, 60),
            "nothing looks like it"
        );
        assert_eq!(shorten_all(&[&one, &one], 60)[0], fit_middle(&one, 60), "it is the same spec");
    }

    proptest! {
        #[test]
        fn different_texts_never_look_the_same(
            texts in proptest::collection::vec("[ab]{0,4}x{0,40}[ab]{0,3}y{0,40}[ab]{0,2}z{0,30}", 2..9),
            room in 16usize..60,
        ) {
            let shown = shorten_keeping_distinct(&texts, room);
            for (text, short) in texts.iter().zip(&shown) {
                prop_assert!(width(short) <= room, "{short}");
                for (other, other_short) in texts.iter().zip(&shown) {
                    prop_assert_eq!(text == other, short == other_short, "{} {}", text, other);
                }
            }
        }
    }
}
