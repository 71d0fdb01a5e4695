//! Identifies a shard: one of N parts of a run, such as `2/4`.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use multibeam_run_format::context::SHARD_LABEL;
use multibeam_text::Hinted;
use serde::{Deserialize, Serialize};

/// The maximum number of shards, which equals the job limit of a GitHub Actions matrix.
pub const MAX_SHARDS: u32 = 256;

/// A part of a run, written `2/4`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Shard {
    count: u32,
    number: u32,
}

/// The error for a text that is not a valid shard.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Hinted)]
#[message("expected a shard such as 2/4, got {_0:?}")]
#[hint("shards are counted from 1, and there are at most {MAX_SHARDS}")]
pub struct ShardError(String);

impl Shard {
    /// All shards of a run with `count` shards.
    pub fn all(count: u32) -> impl Iterator<Item = Self> {
        (1..=count).map(move |number| Self { count, number })
    }

    /// Reads the shard from a target's labels; `None` if the target is not sharded.
    pub fn from_labels(labels: &BTreeMap<String, String>) -> Option<Self> {
        labels.get(SHARD_LABEL)?.parse().ok()
    }

    /// The shard's number, from 1.
    pub fn number(self) -> u32 {
        self.number
    }

    /// How many shards the run has.
    pub fn count(self) -> u32 {
        self.count
    }
}

impl FromStr for Shard {
    type Err = ShardError;

    fn from_str(text: &str) -> Result<Self, ShardError> {
        let numbers = text.trim().split_once('/');
        match numbers.map(|(number, count)| (number.parse(), count.parse())) {
            Some((Ok(number @ 1..), Ok(count @ ..=MAX_SHARDS))) if number <= count => {
                Ok(Self { count, number })
            }
            _ => Err(ShardError(text.to_owned())),
        }
    }
}

impl TryFrom<String> for Shard {
    type Error = ShardError;

    fn try_from(text: String) -> Result<Self, ShardError> {
        text.parse()
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> Self {
        shard.to_string()
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_number_must_be_between_one_and_the_count() {
        for good in ["1/1", "4/4", "256/256"] {
            assert_eq!(good.parse::<Shard>().unwrap().to_string(), good);
        }
        for bad in ["", "1", "0/4", "5/4", "1/0", "1/257", "-1/4", "/4", "1/", "1/2/3", "a/b"] {
            assert!(bad.parse::<Shard>().is_err(), "{bad}");
        }
    }
}
