//! Checks that each documented limit equals the constant named in the comment beside it. With `UPDATE=1`, the test
//! writes the constants' values into the documentation.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

const PAGES: [&str; 2] = ["docs/limits.md", "docs/internals/limits.md"];

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The constants of a file: name, type, and expression. Those of tests are left out.
pub(crate) fn constants(text: &str) -> impl Iterator<Item = (&str, &str, &str)> {
    let shipped = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
    shipped.lines().filter_map(|line| {
        let (visibility, rest) = line.trim_start().split_once("const ")?;
        let is_declaration = visibility.is_empty() || visibility.starts_with("pub");
        let (name, rest) = rest.split_once(": ").filter(|_| is_declaration)?;
        let (type_name, expression) = rest.split_once(" = ")?;
        Some((name, type_name, expression.split(';').next()?))
    })
}

/// The source of each file, by path.
struct Sources(BTreeMap<PathBuf, String>);

impl Sources {
    /// Reads everything below some directories.
    fn read<'a>(directories: impl IntoIterator<Item = &'a str>) -> Self {
        let mut files = BTreeMap::new();
        let mut pending: Vec<PathBuf> = directories.into_iter().map(PathBuf::from).collect();
        while let Some(directory) = pending.pop() {
            for entry in fs::read_dir(root().join(&directory)).unwrap().flatten() {
                let path = directory.join(entry.file_name());
                if entry.path().is_dir() {
                    pending.extend((!path.ends_with("tests")).then_some(path));
                } else if path.extension().is_some_and(|extension| extension == "rs")
                    && !path.ends_with("tests.rs")
                {
                    files.insert(path, fs::read_to_string(entry.path()).unwrap());
                }
            }
        }
        Self(files)
    }

    /// The value of a constant in a file: a number, or a time in nanoseconds.
    fn value(&self, file: &Path, name: &str) -> Option<u128> {
        let (_, _, expression) =
            constants(self.0.get(file)?).find(|constant| constant.0 == name)?;
        Some(self.evaluate(file, expression))
    }

    /// Evaluates an expression with the operators that limits use, the one with the lowest precedence first.
    fn evaluate(&self, file: &Path, expression: &str) -> u128 {
        let sides = |operator| {
            let (left, right) = split(expression, operator)?;
            Some((self.evaluate(file, left), self.evaluate(file, right)))
        };
        if let Some((left, right)) = sides(" << ") {
            return left << right;
        } else if let Some((left, right)) = sides(" + ") {
            return left + right;
        } else if let Some((left, right)) = sides(" * ") {
            return left * right;
        } else if let Some((left, right)) = sides(" / ") {
            return left / right;
        }
        let expression = expression.split(" as ").next().unwrap();
        for (call, unit) in [
            ("Duration::from_secs(", 1_000_000_000),
            ("HumanDuration::from_secs(", 1_000_000_000),
            ("Duration::from_millis(", 1_000_000),
            ("(", 1),
        ] {
            if let Some(inner) = expression.strip_prefix(call) {
                return unit * self.evaluate(file, inner.strip_suffix(')').unwrap());
            }
        }
        if let Ok(number) = expression.replace('_', "").parse() {
            return number;
        }
        let name = expression.rsplit("::").next().unwrap();
        let in_this_file = (name == expression).then(|| self.value(file, name)).flatten();
        let anywhere = || {
            let mut candidates = self.0.keys().filter_map(|other| self.value(other, name));
            let value = candidates.next();
            assert_eq!(candidates.next(), None, "{name} in {} is not the only one", file.display());
            value
        };
        in_this_file.or_else(anywhere).unwrap_or_else(|| panic!("{}: {expression}", file.display()))
    }
}

/// Splits an expression at an operator outside of parentheses.
fn split<'a>(expression: &'a str, operator: &str) -> Option<(&'a str, &'a str)> {
    let depth = |text: &str| text.matches('(').count() - text.matches(')').count();
    let mut offsets = expression.match_indices(operator).map(|(offset, _)| offset);
    let offset = offsets.find(|offset| depth(&expression[..*offset]) == 0)?;
    Some((&expression[..offset], &expression[offset + operator.len()..]))
}

/// The units of counts and sizes, from the smallest to the largest.
const SIZES: [(&str, u128); 4] = [("", 1), ("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)];
/// The units of times in nanoseconds, from the smallest to the largest.
const TIMES: [(&str, u128); 4] =
    [("ms", 1_000_000), ("s", 1_000_000_000), ("min", 60_000_000_000), ("h", 3_600_000_000_000)];

/// Formats a value in the unit of its `old` text, or in a smaller unit if it is not a whole multiple.
fn format_value(value: u128, old: &str) -> String {
    let old_unit = old.split_once(' ').map_or("", |(_, unit)| unit);
    let (unit, factor) = [SIZES, TIMES]
        .into_iter()
        .flat_map(|units| units.into_iter().rev().skip_while(|(unit, _)| *unit != old_unit))
        .find(|(_, factor)| value.is_multiple_of(*factor))
        .unwrap_or_else(|| panic!("{old}: no unit for {value}"));
    let mut number = (value / factor).to_string();
    for offset in (1..number.len()).rev().skip(2).step_by(3) {
        number.insert(offset, ',');
    }
    format!("{number} {unit}").trim_end().to_owned()
}

/// The rows of the page that name a constant: file, constant, value.
fn rows(page: &str) -> impl Iterator<Item = (&str, &str, &str)> {
    page.lines().filter_map(|line| {
        let cell = line.strip_suffix(" --> |")?.rsplit_once("| ").unwrap().1;
        let (value, location) = cell.split_once(" <!-- ").unwrap();
        location.split_once(' ').map(|(file, name)| (file, name, value))
    })
}

#[test]
fn the_pages_have_the_values_of_the_code() {
    let sources = Sources::read(["crates", "proto/src"]);
    for page in PAGES {
        check(&root().join(page), &sources);
    }
}

fn check(path: &Path, sources: &Sources) {
    let page = fs::read_to_string(path).unwrap();
    assert_eq!(rows(&page).count(), page.matches("<!--").count());
    assert!(rows(&page).count() > 10, "{} has lost its rows", path.display());
    let may_update = std::env::var_os("UPDATE").is_some();
    let mut updated = page.clone();
    for (file, name, old) in rows(&page) {
        let value = sources.value(Path::new(file), name);
        let new = format_value(value.unwrap_or_else(|| panic!("{file} has no {name}")), old);
        assert!(
            may_update || new == old,
            "{name} of {file} is {new}, not {old} (hint: run `make reference`)"
        );
        let cell = |value: &str| format!("| {value} <!-- {file} {name} -->");
        updated = updated.replace(&cell(old), &cell(&new));
    }
    if updated != page {
        fs::write(path, updated).unwrap();
    }
}

#[test]
fn a_value_keeps_its_unit_if_it_can() {
    assert_eq!(format_value(120_000_000_000, "60 s"), "120 s");
    assert_eq!(format_value(90_000_000_000, "5 min"), "90 s");
    assert_eq!(format_value(3 << 19, "1 MiB"), "1,536 KiB");
    assert_eq!(format_value(1_000_000, "500"), "1,000,000");
}
