//! Parses command lines as Go's pflag does: flags may appear anywhere, `--flag=false` is allowed, and the last value
//! wins.
//!
//! A translator consumes the flags that it understands. Any flag that remains is rejected.

use multibeam_support::error::Error;
use multibeam_text::join_with_and;

/// The flag syntax of a tool.
pub(super) struct Syntax {
    /// Flags that need no value, each with its implied value. All other flags need one.
    pub(super) switches: &'static [(&'static str, &'static str)],
    /// Maps a short flag to its long name, given the positional arguments before it.
    pub(super) expand_short_flag: fn(&[String], char) -> Option<&'static str>,
}

/// A parsed command line, from which a translator takes flags one by one.
#[derive(Debug, Default)]
pub(super) struct Flags {
    pub(super) positional: Vec<String>,
    /// The flags that have not been consumed, in order. The last one may lack its value.
    remaining: Vec<(String, Option<String>)>,
    /// The accepted settings that have no effect in Multibeam. [`Self::finish`] lists them in a note.
    without_effect: Vec<String>,
    pub(super) notes: Vec<String>,
}

impl Flags {
    pub(super) fn parse(args: &[String], syntax: &Syntax) -> Result<Self, Error> {
        let mut flags = Self::default();
        let mut args = args.iter();
        let implied_value = |name: &str| {
            syntax.switches.iter().find(|(switch, _)| *switch == name).map(|(_, value)| *value)
        };
        while let Some(arg) = args.next() {
            let mut add = |flags: &mut Self, name: &str, value: Option<&str>| {
                let value =
                    value.or(implied_value(name)).or_else(|| args.next().map(String::as_str));
                flags.remaining.push((name.to_owned(), value.map(str::to_owned)));
            };
            if arg == "--" {
                flags.positional.extend(args.by_ref().cloned());
            } else if let Some(long) = arg.strip_prefix("--") {
                let (name, value) =
                    long.split_once('=').map_or((long, None), |(a, b)| (a, Some(b)));
                add(&mut flags, name, value);
            } else if let Some(letters) = arg.strip_prefix('-').filter(|rest| !rest.is_empty()) {
                for (index, letter) in letters.char_indices() {
                    let name = (syntax.expand_short_flag)(&flags.positional, letter)
                        .ok_or_else(|| Error::input(format!("unknown flag -{letter}")))?;
                    let rest = &letters[index + letter.len_utf8()..];
                    let is_value = !rest.is_empty() && implied_value(name).is_none();
                    let value = rest.strip_prefix('=').or(is_value.then_some(rest));
                    add(&mut flags, name, value);
                    if value.is_some() {
                        break;
                    }
                }
            } else {
                flags.positional.push(arg.clone());
            }
        }
        Ok(flags)
    }

    /// Sets a flag's values, unless the command line has that flag.
    pub(super) fn default_to(&mut self, name: &str, values: Vec<String>) {
        if !self.has(name) {
            self.remaining
                .splice(..0, values.into_iter().map(|value| (name.to_owned(), Some(value))));
        }
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.remaining.iter().any(|(given, _)| given == name)
    }

    /// The last value of a flag, without taking it.
    pub(super) fn peek(&self, name: &str) -> Option<&str> {
        self.remaining.iter().rfind(|(given, _)| given == name)?.1.as_deref()
    }

    /// Takes these flags with their values, in their order.
    pub(super) fn take_all(&mut self, names: &[&str]) -> Vec<(String, String)> {
        let taken = self
            .remaining
            .extract_if(.., |(name, value)| names.contains(&&**name) && value.is_some());
        taken.filter_map(|(name, value)| Some((name, value?))).collect()
    }

    /// Takes all values of a flag.
    pub(super) fn take_values(&mut self, name: &str) -> Vec<String> {
        self.take_all(&[name]).into_iter().map(|(_, value)| value).collect()
    }

    /// Takes the last value of a flag. An empty value counts as absent.
    pub(super) fn take_value(&mut self, name: &str) -> Option<String> {
        self.take_values(name).pop().filter(|value| !value.is_empty())
    }

    /// Consumes a boolean flag. An absent flag is false.
    pub(super) fn take_bool(&mut self, name: &str) -> Result<bool, Error> {
        match self.take_value(name).as_deref() {
            None | Some("0" | "f" | "F" | "false" | "False" | "FALSE") => Ok(false),
            Some("1" | "t" | "T" | "true" | "True" | "TRUE") => Ok(true),
            Some(other) => Err(invalid_value("true or false", name, other)),
        }
    }

    pub(super) fn take_number(&mut self, name: &str) -> Result<Option<u32>, Error> {
        let read =
            |value: String| value.parse().map_err(|_| invalid_value("a number", name, &value));
        self.take_value(name).map(read).transpose()
    }

    /// Takes flags that have no effect in Multibeam, and records them for a note.
    pub(super) fn take_without_effect(&mut self, names: &[&str]) {
        for (name, _) in self.take_all(names) {
            self.note_no_effect(format!("--{name}"));
        }
    }

    pub(super) fn note_no_effect(&mut self, setting: String) {
        if !self.without_effect.contains(&setting) {
            self.without_effect.push(setting);
        }
    }

    /// Fails if this unsupported flag is present.
    pub(super) fn reject_if_present(&self, name: &str, hint: &str) -> Result<(), Error> {
        if self.has(name) { Err(unsupported(&format!("--{name}"), hint)) } else { Ok(()) }
    }

    /// Finishes a translation, and returns the notes for the user. An unconsumed flag is an error.
    pub(super) fn finish(mut self) -> Result<Vec<String>, Error> {
        match self.remaining.first() {
            Some((name, Some(_))) => return Err(Error::input(format!("unknown flag --{name}"))),
            Some((name, None)) => {
                return Err(Error::input(format!("--{name} is unknown, or needs a value")));
            }
            None => {}
        }
        if !self.without_effect.is_empty() {
            let verb = if self.without_effect.len() == 1 { "has" } else { "have" };
            self.notes.push(format!(
                "{} {verb} no effect in Multibeam",
                join_with_and(&self.without_effect)
            ));
        }
        Ok(self.notes)
    }
}

pub(super) fn invalid_value(expectation: &str, flag: &str, value: &str) -> Error {
    Error::input(format!("expected {expectation} for --{flag}, got {value:?}"))
}

pub(super) fn unsupported(feature: &str, hint: &str) -> Error {
    Error::input(format!("Multibeam does not support {feature}")).hint(hint)
}
