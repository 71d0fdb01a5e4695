//! The compatibility surface: everything in the last release that users' scripts may rely on, one item per line in
//! `tests/compatibility/surface`. Tests check that no item disappears or changes its meaning. Additions are always
//! allowed, and are recorded at the next release.

mod json;
mod metrics;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

/// How current values may differ from the recorded ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// They must be equal.
    Same,
    /// Programs pass these values, so all recorded ones must still be accepted.
    Accepts,
    /// Programs receive these values, so there must be no new ones.
    Returns,
    /// These are requirements for programs. They may disappear, but there must be no new ones.
    Requires,
}

const RULES: [(Rule, &str); 4] = [
    (Rule::Same, " = "),
    (Rule::Accepts, " <- "),
    (Rule::Returns, " -> "),
    (Rule::Requires, " ! "),
];

/// Things that programs rely on, by name, with their values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Surface(BTreeMap<String, Fact>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Fact {
    rule: Rule,
    values: BTreeSet<String>,
}

impl Surface {
    /// Adds something that must not change.
    pub fn fixed(&mut self, name: impl Into<String>, value: impl Into<String>) {
        self.add(name.into(), Rule::Same, [value.into()]);
    }

    /// Adds an input of Multibeam. It may accept further values later.
    pub fn accepts<V: Into<String>>(
        &mut self,
        name: impl Into<String>,
        values: impl IntoIterator<Item = V>,
    ) {
        self.add(name.into(), Rule::Accepts, values.into_iter().map(Into::into));
    }

    /// Adds an output of Multibeam. It must never have a value that older readers do not expect.
    pub fn returns<V: Into<String>>(
        &mut self,
        name: impl Into<String>,
        values: impl IntoIterator<Item = V>,
    ) {
        self.add(name.into(), Rule::Returns, values.into_iter().map(Into::into));
    }

    /// Adds the requirements of something that was added before. Only new things may have new requirements.
    pub fn requires<V: Into<String>>(
        &mut self,
        item: &str,
        kind: &str,
        values: impl IntoIterator<Item = V>,
    ) {
        self.add(format!("{item}: {kind}"), Rule::Requires, values.into_iter().map(Into::into));
    }

    fn add(&mut self, name: String, rule: Rule, values: impl IntoIterator<Item = String>) {
        let mut values = values.into_iter().peekable();
        if values.peek().is_none() {
            return;
        }
        let fact = self.0.entry(name).or_insert_with(|| Fact { rule, values: BTreeSet::new() });
        assert_eq!(fact.rule, rule, "the same name is used for two things");
        // A recorded line cannot tell an empty value from none.
        fact.values.extend(values.filter(|value| !value.is_empty()));
    }

    /// All names that are recorded in a file.
    pub fn recorded(file: &str) -> Vec<String> {
        Self::released(file).0.into_keys().collect()
    }

    /// What is recorded in a file.
    pub fn released(file: &str) -> Self {
        Self(fs::read_to_string(path(file)).unwrap_or_default().lines().map(parse_fact).collect())
    }

    /// The names of all items.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Whether it has something of this name.
    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Compares this with a recorded file. With `UPDATE=1`, additions are written to the file.
    ///
    /// # Panics
    /// If something that is recorded is missing or has changed.
    pub fn assert_compatible(&self, file: &str) {
        let recorded = Self::released(file);
        let broken = recorded.broken_by(self);
        assert!(
            broken.is_empty(),
            "this was in the last release, and is missing or has changed:\n  {}\n(hint: programs of users \
             rely on it; docs/internals/releasing.md, \"What users rely on\", says what to do)",
            broken.join("\n  ")
        );
        if std::env::var_os("UPDATE").is_some() {
            fs::write(path(file), recorded.with(self).text()).unwrap();
        }
    }

    /// The changes that would break a program that relies on this.
    pub fn broken_by(&self, current: &Self) -> Vec<String> {
        let kept = self.0.iter().filter(|(_, old_fact)| old_fact.rule != Rule::Requires);
        let broken = kept.filter_map(|(name, old_fact)| match current.0.get(name) {
            None => Some(format!("{} is missing", line(name, old_fact))),
            Some(new_fact) => {
                let holds = match old_fact.rule {
                    Rule::Accepts => new_fact.values.is_superset(&old_fact.values),
                    Rule::Returns => new_fact.values.is_subset(&old_fact.values),
                    _ => new_fact.values == old_fact.values,
                };
                (!holds || new_fact.rule != old_fact.rule)
                    .then(|| describe_change(name, old_fact, new_fact))
            }
        });
        let new = |name: &String| current.0.contains_key(name) && !self.0.contains_key(name);
        let requirements = current.0.iter().filter(|(_, new_fact)| new_fact.rule == Rule::Requires);
        let requirements = requirements.filter_map(|(name, new_fact)| {
            let was_released =
                name.rsplit_once(": ").is_some_and(|(item, _)| self.0.contains_key(item));
            let before = self.0.get(name).map(|old_fact| &old_fact.values);
            let more = new_fact
                .values
                .iter()
                .filter(|value| before.is_none_or(|before| !before.contains(*value)));
            let more = was_released && more.clone().any(|value| !new(value));
            more.then(|| format!("{} has new requirements", line(name, new_fact)))
        });
        broken.chain(requirements).collect()
    }

    fn with(mut self, new: &Self) -> Self {
        for (name, fact) in &new.0 {
            self.add(name.clone(), fact.rule, fact.values.iter().cloned());
        }
        self
    }

    fn text(&self) -> String {
        self.0.iter().fold(String::new(), |mut text, (name, fact)| {
            writeln!(text, "{}", line(name, fact)).unwrap();
            text
        })
    }
}

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../compatibility/surface")
        .join(file)
        .with_extension("txt")
}

fn line(name: &str, fact: &Fact) -> String {
    let (_, sign) = RULES.iter().find(|(rule, _)| *rule == fact.rule).unwrap();
    let values: Vec<&str> = fact.values.iter().map(String::as_str).collect();
    format!("{name}{sign}{}", values.join(" | ")).trim_end().to_owned()
}

/// Says what has changed. A line can have many values, so those that have stayed are left out.
fn describe_change(name: &str, old: &Fact, new: &Fact) -> String {
    let only = |these: &Fact, others: &Fact| {
        let values = these.values.difference(&others.values).map(|value| format!("`{value}`"));
        values.collect::<Vec<_>>().join(", ")
    };
    match (only(old, new).as_str(), only(new, old).as_str()) {
        ("", "") => format!("{} is now {}", line(name, old), line(name, new)),
        (lost, "") => format!("{name} has lost {lost}"),
        ("", got) => format!("{name} has got {got}"),
        (lost, got) => format!("{name} has lost {lost}, and has got {got}"),
    }
}

fn parse_fact(line: &str) -> (String, Fact) {
    let padded = format!("{line} ");
    let matching = RULES.iter().filter_map(|(rule, sign)| Some((padded.find(sign)?, *rule, sign)));
    let (at, rule, sign) = matching.min_by_key(|(at, ..)| *at).unwrap_or_else(|| panic!("{line}"));
    let values = padded[at + sign.len()..].trim_end();
    let values = values.split(" | ").filter(|value| !value.is_empty()).map(str::to_owned).collect();
    (line[..at].to_owned(), Fact { rule, values })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn surface(text: &str) -> Surface {
        Surface(text.lines().map(parse_fact).collect())
    }

    const RELEASED: &str = "a = 1\na: needs ! x\nb <- x | y\nc -> x | y";

    #[test]
    fn recorded_lines_can_be_read() {
        assert_eq!(surface(RELEASED).text().trim_end(), RELEASED);
    }

    #[test]
    fn only_additions_are_allowed() {
        for compatible in [
            RELEASED,
            "a = 1\nb <- x | y | z\nc -> x\nd = 5\nd: needs ! x",
            "a = 1\na: needs ! d | x\na: not with ! d\nb <- x | y\nc -> x | y\nd = 5",
        ] {
            assert_eq!(surface(RELEASED).broken_by(&surface(compatible)), [""; 0], "{compatible}");
            let recorded = surface(RELEASED).with(&surface(compatible));
            assert_eq!(recorded.broken_by(&surface(compatible)), [""; 0], "{compatible}");
        }
        for broken in [
            "b <- x | y\nc -> x | y",
            "a = 2\nb <- x | y\nc -> x | y",
            "a = 1\nb <- x\nc -> x | y",
            "a = 1\nb <- x | y\nc -> x | y | z",
            "a <- 1\nb <- x | y\nc -> x | y",
            "a = 1\na: needs ! x | y\nb <- x | y\nc -> x | y",
            "a = 1\na: not with ! b\nb <- x | y\nc -> x | y",
        ] {
            assert_eq!(surface(RELEASED).broken_by(&surface(broken)).len(), 1, "{broken}");
        }
    }
}
