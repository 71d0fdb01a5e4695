//! Tracks a recall: the coordinator's order that Ginkgo's process 1 give up its remaining serial specs. The process
//! stops between two groups (single specs or `Ordered` containers), so that no spec is interrupted.
//!
//! Every half second, Ginkgo polls whether it should abort. The worker withholds its answer to a group's last report,
//! which pauses the process between two groups. It then answers the next poll with "abort", which cannot hit a running
//! spec. A moment later it answers the report too: the process skips its remaining specs, runs `AfterSuite`, and exits.

use super::Ticket;

/// The state of a recall.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum SerialRecall {
    #[default]
    NotOrdered,
    /// The recall was ordered, and a group may still run.
    Ordered,
    /// The process is paused between two groups. The ticket identifies its unanswered request.
    Held(Ticket),
    /// The process was told to abort, and will be released in a moment.
    AbortSent(Ticket),
    /// The process has been released, and skips its remaining specs.
    Released,
}

impl SerialRecall {
    pub(super) fn mark_ordered(&mut self) {
        if *self == Self::NotOrdered {
            *self = Self::Ordered;
        }
    }

    /// Whether a recall was ordered and the process is still running a group.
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

    /// Handles an abort poll. If the process is held, it must now be told to abort, and the held request is returned.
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

    /// Whether the suite may report that it was aborted because of the recall.
    pub(super) fn may_have_aborted(self) -> bool {
        matches!(self, Self::AbortSent(_) | Self::Released)
    }

    /// Releases the process. Returns the held request.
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
