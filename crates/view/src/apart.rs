//! Shortening several texts so that they can still be told apart.

use std::collections::BTreeMap;

use multibeam_text::{fit, fit_middle, width};

/// How many characters before the first difference are shown.
const BEFORE: usize = 4;

/// Below this width, differences cannot be shown.
const MIN_WIDTH: usize = 16;

/// Cleaned texts in at most `room` columns each. Like [`fit_middle`], but different texts stay different: where
/// they would look the same, the part that differs is shown instead of the end.
pub fn fit_apart(texts: &[String], room: usize) -> Vec<String> {
    let mut out: Vec<String> = texts.iter().map(|text| fit_middle(text, room)).collect();
    if room < MIN_WIDTH {
        return out;
    }
    // Each round moves on to the next difference of those that still look the same.
    let mut from = vec![0; texts.len()];
    loop {
        let alike = alike(texts, &out);
        if alike.is_empty() {
            return out;
        }
        for group in alike {
            let first: Vec<&str> = group.iter().map(|index| texts[*index].as_str()).collect();
            let at = first_difference(&first);
            if group.iter().any(|index| from[*index] > at) {
                // The difference is not visible, for example because it is a mark without a width.
                number(&group, texts, room, &mut out);
                continue;
            }
            for index in group {
                from[index] = at + 1;
                out[index] = around(&texts[index], at, room);
            }
        }
    }
}

/// The indices of different texts that look the same, in groups.
fn alike(texts: &[String], shown: &[String]) -> Vec<Vec<usize>> {
    let mut groups: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (index, text) in shown.iter().enumerate() {
        groups.entry(text).or_default().push(index);
    }
    let differ = |group: &Vec<usize>| group.iter().any(|index| texts[*index] != texts[group[0]]);
    groups.into_values().filter(differ).collect()
}

/// How many characters all texts have in common at their beginning.
fn first_difference(texts: &[&str]) -> usize {
    let Some((first, others)) = texts.split_first() else { return 0 };
    let common =
        |other: &&str| first.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
    others.iter().filter(|other| *other != first).map(common).min().unwrap_or(0)
}

/// The beginning of a text, and what is around this character.
fn around(text: &str, at: usize, room: usize) -> String {
    let start: String = text.chars().take(at + 1).collect();
    if width(&start) < room {
        return fit(text, room);
    }
    let head = fit(text, room / 3);
    let rest: String = text.chars().skip(at.saturating_sub(BEFORE)).collect();
    format!("{head}{}", fit(&rest, room - width(&head)))
}

/// Puts a number behind each different text.
fn number(group: &[usize], texts: &[String], room: usize, out: &mut [String]) {
    let mut seen: Vec<&str> = Vec::new();
    for index in group {
        let text = texts[*index].as_str();
        let place = seen.iter().position(|known| *known == text).unwrap_or_else(|| {
            seen.push(text);
            seen.len() - 1
        });
        let mark = format!(" #{}", place + 1);
        out[*index] = fit(&format!("{} ", out[*index]), room - mark.len()) + &mark;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn apart(texts: &[&str], room: usize) -> Vec<String> {
        let texts: Vec<String> = texts.iter().map(|text| (*text).to_owned()).collect();
        fit_apart(&texts, room)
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
            apart(&[&one, &two, &other], 60),
            [
                "[sig-storage] In-tr…PV (ext4)] subPath should support an ex…",
                "[sig-storage] In-tr…PV (default fs)] subPath should support…",
                "[sig-apps] Job",
            ]
        );
        assert_eq!(apart(&[&one, &other], 60)[0], fit_middle(&one, 60), "nothing looks like it");
        assert_eq!(apart(&[&one, &one], 60)[0], fit_middle(&one, 60), "it is the same spec");
    }

    proptest! {
        #[test]
        fn different_texts_never_look_the_same(
            texts in proptest::collection::vec("[ab]{0,4}x{0,40}[ab]{0,3}y{0,40}[ab]{0,2}z{0,30}", 2..9),
            room in 16usize..60,
        ) {
            let shown = fit_apart(&texts, room);
            for (text, short) in texts.iter().zip(&shown) {
                prop_assert!(width(short) <= room, "{short}");
                for (other, other_short) in texts.iter().zip(&shown) {
                    prop_assert_eq!(text == other, short == other_short, "{} {}", text, other);
                }
            }
        }
    }
}
