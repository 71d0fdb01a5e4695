//! Which ledger a server has, and how far it has got, like the cluster id and the revision of etcd.
//!
//! Each answer of an aggregator carries its [`Position`]. Coordinators and workers send the newest one that they have
//! got with each request, and an aggregator whose log lacks that entry refuses the request. So nobody acts on a ledger
//! that has been replaced, or has gone back to an older copy.

mod tracker;

use std::fmt;

use http::{HeaderMap, HeaderValue};
use multibeam_text::with_hint;

pub use self::tracker::LedgerChange;
pub(crate) use self::tracker::Tracker;

/// The header with a [`Position`].
const POSITION_HEADER: &str = "multibeam-ledger";

/// The header of an answer that refuses a request for its position.
pub const MISMATCH_HEADER: &str = "multibeam-ledger-mismatch";

/// Tells a ledger from all others, also from the one whose backup it was restored from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerId(pub u64);

/// A committed entry of a ledger's log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// `None` until all members of the group are of release 0.9 or later, and for a moment after its founding.
    pub ledger: Option<LedgerId>,
    /// The entry's term. A log that has gone back gets other terms at the same indexes.
    pub term: u64,
    /// The entry's index.
    pub index: u64,
}

impl Position {
    /// The position before a ledger's first entry.
    pub fn start_of(ledger: Option<LedgerId>) -> Self {
        Self { ledger, ..Self::default() }
    }

    /// The position in a request or an answer. Earlier releases send none.
    pub fn read(headers: &HeaderMap) -> Option<Self> {
        let mut parts = headers.get(POSITION_HEADER)?.to_str().ok()?.split('/');
        let ledger = u64::from_str_radix(parts.next()?, 16).ok().map(LedgerId);
        Some(Self { ledger, term: parts.next()?.parse().ok()?, index: parts.next()?.parse().ok()? })
    }

    /// Adds the position to a request or an answer, unless that has one already.
    pub fn write(self, headers: &mut HeaderMap) {
        let ledger = self.ledger.map(|id| id.to_string()).unwrap_or_default();
        if let Ok(value) = HeaderValue::try_from(format!("{ledger}/{}/{}", self.term, self.index)) {
            headers.entry(POSITION_HEADER).or_insert(value);
        }
    }
}

impl fmt::Display for LedgerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "entry {} (term {})", self.index, self.term)?;
        self.ledger.iter().try_for_each(|ledger| write!(f, " of ledger {ledger}"))
    }
}

/// Names the ledger at each address, unless all have the same.
pub fn describe_different_ledgers(ledgers: &[(&str, LedgerId)]) -> Option<String> {
    ledgers.windows(2).any(|pair| pair[0].1 != pair[1].1).then(|| {
        let each: Vec<_> =
            ledgers.iter().map(|(url, id)| format!("{url} has ledger {id}")).collect();
        with_hint(
            format!("one list of addresses leads to different ledgers: {}", each.join(", ")),
            "list the servers of only one of them",
        )
    })
}
