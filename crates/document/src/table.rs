//! The format as data: one table for both the type check and the JSON schema, so that the two
//! cannot contradict each other.

use crate::human::{ByteSize, HumanDuration};

/// A mapping with known keys.
#[derive(Debug)]
pub struct Object {
    /// What messages call it, with an article: `a cluster`.
    pub name: &'static str,
    /// What it is for.
    pub doc: &'static str,
    /// Its keys, in the order in which messages list them.
    pub fields: &'static [Field],
    /// The rules for other keys, if other keys are allowed.
    pub extra: Option<&'static Extra>,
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
    /// One or more sentences for the schema. If the key is missing, the first one is the hint.
    pub doc: &'static str,
}

/// Keys that users choose themselves.
#[derive(Debug)]
pub struct Extra {
    /// What the keys may look like.
    pub keys: KeyRule,
    /// The type of their values.
    pub value: Ty,
}

/// What a key that users choose may look like.
#[derive(Debug)]
pub struct KeyRule {
    /// What such a key is called: `a label`.
    pub what: &'static str,
    /// The rule as a regular expression, for the schema.
    pub pattern: &'static str,
    /// The rule in words, for the hint.
    pub rule: &'static str,
    /// The rule as code, for the check.
    pub allows: fn(&str) -> bool,
}

/// What a string may contain.
#[derive(Debug)]
pub struct Rule {
    /// What it is called, with an article: `an e-mail address`.
    pub what: &'static str,
    /// What to write instead, for the hint.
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
    /// A string, number, or boolean, used as the text that was written.
    Scalar,
    /// `true` or `false`.
    Bool,
    /// A whole number within bounds (inclusive).
    Int {
        /// The smallest.
        min: i64,
        /// The largest.
        max: i64,
    },
    /// A duration within bounds (inclusive).
    Duration {
        /// The smallest.
        min: HumanDuration,
        /// The largest.
        max: HumanDuration,
    },
    /// A duration within bounds (inclusive), or `off`.
    DurationOrOff {
        /// The smallest.
        min: HumanDuration,
        /// The largest.
        max: HumanDuration,
    },
    /// A size within bounds (inclusive).
    Size {
        /// The smallest.
        min: ByteSize,
        /// The largest.
        max: ByteSize,
    },
    /// One of a few words.
    Choice(&'static [&'static str]),
    /// A list.
    List {
        /// The type of its items.
        item: &'static Ty,
        /// The fewest items.
        min: usize,
    },
    /// A mapping.
    Object(&'static Object),
    /// A whole number within bounds (inclusive), or `auto`.
    IntOrAuto {
        /// The smallest.
        min: i64,
        /// The largest.
        max: i64,
    },
}

/// The word for "as many as fit" in place of a number.
pub const AUTO: &str = "auto";

/// The word for "no limit" in place of a duration.
pub const OFF: &str = "off";

/// A key that is required.
pub const fn required(key: &'static str, ty: Ty, doc: &'static str) -> Field {
    Field { key, ty, required: true, doc }
}

/// A key that can be left out.
pub const fn optional(key: &'static str, ty: Ty, doc: &'static str) -> Field {
    Field { key, ty, required: false, doc }
}
