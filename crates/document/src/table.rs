//! Describes a YAML format as a table of keys. Both validation and the JSON schema use this table, so that they cannot
//! disagree.

use crate::human::{ByteSize, HumanDuration};

/// A mapping with known keys.
#[derive(Debug)]
pub struct Object {
    /// The name in messages, with an article: `a cluster`.
    pub name: &'static str,
    /// The description in the JSON schema.
    pub doc: &'static str,
    /// Its keys, in the order in which messages list them.
    pub fields: &'static [Field],
    /// The rules for other keys, if other keys are allowed.
    pub extra: Option<&'static UserDefinedKeys>,
}

/// One key of an [`Object`].
#[derive(Debug)]
pub struct Field {
    /// The key.
    pub key: &'static str,
    /// The type of its value.
    pub ty: Ty,
    /// Whether it is required.
    pub required: bool,
    /// The description in the JSON schema. Its first sentence is also the hint when a required key is missing.
    pub doc: &'static str,
    /// The default value, with which the description ends.
    pub default: Option<fn() -> String>,
}

impl Field {
    /// The same key, with a default value in its description.
    #[must_use]
    pub const fn with_default(self, default: fn() -> String) -> Self {
        Self { default: Some(default), ..self }
    }

    /// The whole description.
    pub fn description(&self) -> String {
        match self.default {
            Some(default) => format!("{} Default {}.", self.doc, default()),
            None => self.doc.to_owned(),
        }
    }
}

/// Keys that users choose themselves.
#[derive(Debug)]
pub struct UserDefinedKeys {
    /// The rule for the keys.
    pub keys: KeyRule,
    /// The type of their values.
    pub value: Ty,
}

/// The allowed syntax of a user-defined key.
#[derive(Debug)]
pub struct KeyRule {
    /// The name of such a key in messages: `a label`.
    pub what: &'static str,
    /// The rule as a regular expression, for the schema.
    pub pattern: &'static str,
    /// The rule in words, for the hint.
    pub rule: &'static str,
    /// The rule as code, for the check.
    pub allows: fn(&str) -> bool,
}

/// A constraint on a string value.
#[derive(Debug)]
pub struct Rule {
    /// The name of a valid value in messages, with an article: `an e-mail address`.
    pub what: &'static str,
    /// The hint for an invalid value.
    pub hint: &'static str,
    /// The check.
    pub allows: fn(&str) -> bool,
}

/// The type of a value.
#[derive(Debug)]
pub enum Ty {
    /// Exactly this text, as in `apiVersion` and `kind`.
    Const(&'static str),
    /// A string.
    Text,
    /// A string that follows a rule.
    Ruled(&'static Rule),
    /// A string, number, or boolean. Its text is used as written, so `1.30` stays `1.30`.
    Scalar,
    /// `true` or `false`.
    Bool,
    /// A whole number within bounds (inclusive).
    Int {
        /// The minimum.
        min: i64,
        /// The maximum.
        max: i64,
    },
    /// A duration within bounds (inclusive).
    Duration {
        /// The minimum.
        min: HumanDuration,
        /// The maximum.
        max: HumanDuration,
    },
    /// A duration within bounds (inclusive), or `off`.
    DurationOrOff {
        /// The minimum.
        min: HumanDuration,
        /// The maximum.
        max: HumanDuration,
    },
    /// A size within bounds (inclusive).
    Size {
        /// The minimum.
        min: ByteSize,
        /// The maximum.
        max: ByteSize,
    },
    /// One of a few words.
    Choice(&'static [&'static str]),
    /// A list.
    List {
        /// The type of its items.
        item: &'static Ty,
        /// The minimum number of items.
        min: usize,
    },
    /// A mapping.
    Object(&'static Object),
    /// A whole number within bounds (inclusive), or `auto`.
    IntOrAuto {
        /// The minimum.
        min: i64,
        /// The maximum.
        max: i64,
    },
}

/// The word for "as many as fit" in place of a number.
pub const AUTO: &str = "auto";

/// The word for "no limit" in place of a duration.
pub const OFF: &str = "off";

/// A key that is required.
pub const fn required(key: &'static str, ty: Ty, doc: &'static str) -> Field {
    Field { key, ty, required: true, doc, default: None }
}

/// A key that can be left out.
pub const fn optional(key: &'static str, ty: Ty, doc: &'static str) -> Field {
    Field { key, ty, required: false, doc, default: None }
}
