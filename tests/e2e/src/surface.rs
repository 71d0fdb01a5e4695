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
    Takes,
    /// Programs receive these values, so there must be no new ones.
    Gives,
    /// These are requirements for programs. They may disappear, but there must be no new ones.
    Asks,
}

const RULES: [(Rule, &str); 4] =
    [(Rule::Same, " = "), (Rule::Takes, " <- "), (Rule::Gives, " -> "), (Rule::Asks, " ! ")];

/// Things that programs rely on, by name, with their values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Surface(BTreeMap<String, Fact>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Fact {
    rule: Rule,
    values: BTreeSet<String>,
}

// === impl Surface ===

impl Surface {
    /// Adds something that must not change.
    pub fn same(&mut self, name: impl Into<String>, value: impl Into<String>) {
        self.add(name.into(), Rule::Same, [value.into()]);
    }

    /// Adds something that is passed to the program. It may accept further values later.
    pub fn takes<V: Into<String>>(
        &mut self,
        name: impl Into<String>,
        values: impl IntoIterator<Item = V>,
    ) {
        self.add(name.into(), Rule::Takes, values.into_iter().map(Into::into));
    }

    /// Adds something that the program returns. It must never return a value that older readers do not
    /// expect.
    pub fn gives<V: Into<String>>(
        &mut self,
        name: impl Into<String>,
        values: impl IntoIterator<Item = V>,
    ) {
        self.add(name.into(), Rule::Gives, values.into_iter().map(Into::into));
    }

    /// Adds the requirements of something that was added before. Only new things may have new requirements.
    pub fn asks<V: Into<String>>(
        &mut self,
        of: &str,
        what: &str,
        values: impl IntoIterator<Item = V>,
    ) {
        self.add(format!("{of}: {what}"), Rule::Asks, values.into_iter().map(Into::into));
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
    #[must_use]
    pub fn recorded(file: &str) -> Vec<String> {
        Self::released(file).0.into_keys().collect()
    }

    /// What is recorded in a file.
    #[must_use]
    pub fn released(file: &str) -> Self {
        Self(fs::read_to_string(path(file)).unwrap_or_default().lines().map(fact).collect())
    }

    /// The names of all that it has.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Whether it has something of this name.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Compares this with a recorded file. With `UPDATE=1`, additions are written to the file.
    ///
    /// # Panics
    /// If something that is recorded is missing or has changed.
    pub fn hold(&self, file: &str) {
        let recorded = Self::released(file);
        let broken = recorded.broken_by(self);
        assert!(
            broken.is_empty(),
            "this was in the last release, and is missing or has changed:\n  {}\n(hint: programs of users \
             rely on it; docs/releasing.md, \"What users rely on\", says what to do)",
            broken.join("\n  ")
        );
        if std::env::var_os("UPDATE").is_some() {
            fs::write(path(file), recorded.with(self).text()).unwrap();
        }
    }

    /// The changes that would break a program that relies on this.
    #[must_use]
    pub fn broken_by(&self, today: &Self) -> Vec<String> {
        let kept = self.0.iter().filter(|(_, was)| was.rule != Rule::Asks);
        let broken = kept.filter_map(|(name, was)| match today.0.get(name) {
            None => Some(format!("{} is missing", line(name, was))),
            Some(is) => {
                let holds = match was.rule {
                    Rule::Takes => is.values.is_superset(&was.values),
                    Rule::Gives => is.values.is_subset(&was.values),
                    _ => is.values == was.values,
                };
                (!holds || is.rule != was.rule).then(|| change(name, was, is))
            }
        });
        let new = |name: &String| today.0.contains_key(name) && !self.0.contains_key(name);
        let asked = today.0.iter().filter(|(_, is)| is.rule == Rule::Asks);
        let asked = asked.filter_map(|(name, is)| {
            let known = name.rsplit_once(": ").is_some_and(|(of, _)| self.0.contains_key(of));
            let before = self.0.get(name).map(|was| &was.values);
            let more = is
                .values
                .iter()
                .filter(|value| before.is_none_or(|before| !before.contains(*value)));
            let more = known && more.clone().any(|value| !new(value));
            more.then(|| format!("{} has new requirements", line(name, is)))
        });
        broken.chain(asked).collect()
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
fn change(name: &str, was: &Fact, is: &Fact) -> String {
    let only = |these: &Fact, others: &Fact| {
        let values = these.values.difference(&others.values).map(|value| format!("`{value}`"));
        values.collect::<Vec<_>>().join(", ")
    };
    match (only(was, is).as_str(), only(is, was).as_str()) {
        ("", "") => format!("{} is now {}", line(name, was), line(name, is)),
        (lost, "") => format!("{name} has lost {lost}"),
        ("", got) => format!("{name} has got {got}"),
        (lost, got) => format!("{name} has lost {lost}, and has got {got}"),
    }
}

fn fact(line: &str) -> (String, Fact) {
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
        Surface(text.lines().map(fact).collect())
    }

    const WAS: &str = "a = 1\na: needs ! x\nb <- x | y\nc -> x | y";

    #[test]
    fn recorded_lines_can_be_read() {
        assert_eq!(surface(WAS).text().trim_end(), WAS);
    }

    #[test]
    fn only_additions_are_allowed() {
        for free in [
            WAS,
            "a = 1\nb <- x | y | z\nc -> x\nd = 5\nd: needs ! x",
            "a = 1\na: needs ! d | x\na: not with ! d\nb <- x | y\nc -> x | y\nd = 5",
        ] {
            assert_eq!(surface(WAS).broken_by(&surface(free)), [""; 0], "{free}");
            let recorded = surface(WAS).with(&surface(free));
            assert_eq!(recorded.broken_by(&surface(free)), [""; 0], "{free}");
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
            assert_eq!(surface(WAS).broken_by(&surface(broken)).len(), 1, "{broken}");
        }
    }
}
