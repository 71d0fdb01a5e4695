//! How process 1 is ended between two of its serial groups, without interrupting one.
//!
//! Every half second Ginkgo asks whether another process wants to abort the run. The answer to the last report of a
//! group is held back, so that the process waits between two groups. There no running spec can notice when that
//! question is answered with 410. After a moment the report is answered, too: the process skips the rest of its list,
//! runs its after-suite, and ends.

use super::Ticket;

/// The state of a recall.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Recall {
    /// None was ordered.
    #[default]
    NotOrdered,
    /// The recall was ordered, and a group may still run.
    Ordered,
    /// The process is held between two groups.
    Held(Ticket),
    /// The process was told to abort, and is let go in a moment.
    AbortSent(Ticket),
    /// The process skips the rest of its list.
    Released,
}

// === impl Recall ===

impl Recall {
    pub(super) fn order(&mut self) {
        if *self == Self::NotOrdered {
            *self = Self::Ordered;
        }
    }

    /// Whether one was ordered and the process still runs a group.
    pub(super) fn is_ordered(self) -> bool {
        self == Self::Ordered
    }

    /// Records that the process has come to the end of a group. Returns whether it is held there.
    pub(super) fn hold_if_ordered(&mut self, ticket: Ticket) -> bool {
        let holds = *self == Self::Ordered;
        if holds {
            *self = Self::Held(ticket);
        }
        holds
    }

    /// The process asks whether to abort. Returns the request that it is held by, if it is told so now.
    pub(super) fn on_abort_poll(&mut self) -> Option<Ticket> {
        let Self::Held(ticket) = *self else {
            return None;
        };
        *self = Self::AbortSent(ticket);
        Some(ticket)
    }

    /// Whether the process was told to abort. It may ask again if it did not get the answer.
    pub(super) fn is_abort_sent(self) -> bool {
        matches!(self, Self::AbortSent(_))
    }

    /// Whether the suite may report that it was aborted because of this.
    pub(super) fn may_have_aborted(self) -> bool {
        matches!(self, Self::AbortSent(_) | Self::Released)
    }

    /// Lets the process go. Returns the request that it was held by.
    pub(super) fn release(&mut self) -> Option<Ticket> {
        match *self {
            Self::Held(ticket) | Self::AbortSent(ticket) => {
                *self = Self::Released;
                Some(ticket)
            }
            Self::NotOrdered | Self::Ordered | Self::Released => None,
        }
    }
}
