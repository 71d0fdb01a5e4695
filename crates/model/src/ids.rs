//! Identifiers of runs, targets, processes, and attempts. Numbers are unique within one run unless stated otherwise.

use std::fmt;

use serde::{Deserialize, Serialize};

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(
            Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
        )]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

macro_rules! name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name(pub String);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl From<&str> for $name {
            fn from(value: &str) -> Self {
                Self(value.to_owned())
            }
        }
    };
}

name! {
    /// One run, unique in a ledger: `YYYYMMDD-HHMMSS-xxxx`, so that names sort by start.
    RunId
}
name! {
    /// One worker process, unique among all workers of a ledger. A worker gets a new id at every start.
    WorkerId
}
number! {
    /// A target, as its index in the run's list of targets.
    TargetId(u32)
}
number! {
    /// A cluster, as its index in the run's list of clusters. One cluster may serve several targets.
    ClusterId(u32)
}
number! {
    /// One complete Ginkgo run on one cluster for one target.
    SessionId(u32)
}
number! {
    /// Ginkgo's number of a parallel process within its session, from 1.
    ProcessNumber(u32)
}
number! {
    /// A target's unit of scheduling: a single spec or an Ordered container. Parallel groups have the lowest ids, which
    /// match the indices that Ginkgo's `/counter` endpoint hands out. Serial groups follow in suite order.
    GroupId(u32)
}
number! {
    /// A spec, as its index in the target's catalog, which is in dry-run order.
    SpecIndex(u32)
}
number! {
    /// A counter that increases whenever a coordinator becomes the active one. The ledger refuses decisions from older
    /// epochs.
    Epoch(u64)
}

impl ProcessNumber {
    /// The process that runs the suite's one-time hooks and the session's serial specs.
    pub const FIRST: Self = Self(1);

    /// Whether this is process 1.
    pub fn is_first(self) -> bool {
        self == Self::FIRST
    }
}

/// One process of one session. A process that dies and is replaced keeps its number; the
/// incarnation tells the copies apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProcessId {
    /// The session the process belongs to.
    pub session: SessionId,
    /// The process's number in that session.
    pub number: ProcessNumber,
    /// 1 for the first copy started under this number.
    pub incarnation: u32,
}

impl fmt::Display for ProcessId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}p{}", self.session, self.number)?;
        if self.incarnation > 1 {
            write!(f, ".{}", self.incarnation)?;
        }
        Ok(())
    }
}

/// One execution of one group. Attempt numbers start at 1 and are never reused, even if the attempt never started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AttemptId {
    /// The target whose group it is.
    pub target: TargetId,
    /// The group.
    pub group: GroupId,
    /// 1 for the first assignment of the group.
    pub number: u32,
}

impl fmt::Display for AttemptId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "t{}g{}#{}", self.target, self.group, self.number)
    }
}
