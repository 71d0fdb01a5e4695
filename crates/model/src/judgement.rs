//! The rule of every command whose exit status is a judgement: 0 needs all expected evidence, read and good.

use serde::Serialize;

/// What became of one piece of evidence that a judgement expects. The worst sorts last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Evidence {
    /// It was read, and is good.
    #[serde(rename = "passed")]
    Good,
    /// It is missing, unread, or stale.
    #[serde(rename = "unknown")]
    Gap,
    /// It shows a failure.
    #[serde(rename = "failed")]
    Failure,
    /// The work that produces it did not finish, so even its failures are not the whole answer.
    #[serde(rename = "unfinished")]
    Unfinished,
    /// The input does not allow an answer.
    #[serde(rename = "invalid")]
    InvalidInput,
    /// A disk, a network, or a cluster has failed.
    #[serde(rename = "environment")]
    BrokenEnvironment,
}

/// The answer of a judge. It can only be collected from the expected evidence, and no evidence at all is a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Judgement(Evidence);

impl Judgement {
    /// The worst piece of evidence.
    pub fn worst(self) -> Evidence {
        self.0
    }

    /// The exit status of the command that judges.
    pub fn exit_status(self) -> u8 {
        match self.0 {
            Evidence::Good => 0,
            Evidence::Failure => 1,
            Evidence::Gap | Evidence::Unfinished => 2,
            Evidence::InvalidInput => 3,
            Evidence::BrokenEnvironment => 4,
        }
    }
}

impl Default for Judgement {
    fn default() -> Self {
        Self::from_iter([])
    }
}

impl FromIterator<Evidence> for Judgement {
    fn from_iter<T: IntoIterator<Item = Evidence>>(evidence: T) -> Self {
        Self(evidence.into_iter().max().unwrap_or(Evidence::Gap))
    }
}

#[cfg(test)]
mod tests {
    use super::Evidence::{BrokenEnvironment, Failure, Gap, Good, InvalidInput, Unfinished};
    use super::*;

    #[test]
    fn only_evidence_that_is_all_good_passes() {
        for (evidence, status) in [
            (&[][..], 2),
            (&[Good, Good], 0),
            (&[Good, Gap, Good], 2),
            (&[Gap, Failure, Good], 1),
            (&[Failure, Unfinished], 2),
            (&[Unfinished, InvalidInput], 3),
            (&[BrokenEnvironment, InvalidInput], 4),
        ] {
            assert_eq!(
                Judgement::from_iter(evidence.to_vec()).exit_status(),
                status,
                "{evidence:?}"
            );
        }
    }
}
