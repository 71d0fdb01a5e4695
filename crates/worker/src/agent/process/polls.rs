//! Stops the polling of idle suite processes.
//!
//! Each Ginkgo process asks twice a second whether it should abort. With `processes: auto`, more than half of the
//! processes may be waiting for their next group of specs. Such a process has nothing to abort, so its poll is left
//! unanswered until it continues.

use multibeam_ginkgo::protocol::{Answer, Request};
use tokio::sync::oneshot;

use crate::driver::Ticket;
use crate::suite::server::IncomingRequest;

/// The unanswered polls of a process that waits for a group.
#[derive(Debug, Default)]
pub(super) struct IdlePolls {
    /// The request for a group, until it is answered.
    group_request: Option<Ticket>,
    held: Vec<oneshot::Sender<Answer>>,
}

impl IdlePolls {
    /// Holds back the poll of an idle process, and returns any other request.
    pub(super) fn hold_if_idle_poll(
        &mut self,
        incoming: IncomingRequest,
    ) -> Option<IncomingRequest> {
        match incoming.request {
            Request::ShouldAbort if self.group_request.is_some() => {
                self.held.push(incoming.reply);
                return None;
            }
            Request::ProgressReport(_) | Request::EmitOutput(_) => {}
            // The process is no longer waiting, even if its request for a group was aborted instead of answered.
            _ => self.release(),
        }
        Some(incoming)
    }

    /// Records a request for the next group (`Counter`), which makes the process idle.
    pub(super) fn on_request(&mut self, ticket: Ticket, request: &Request) {
        if matches!(request, Request::Counter) {
            self.group_request = Some(ticket);
        }
    }

    /// Answers the held polls once the request for a group is answered.
    pub(super) fn on_answer(&mut self, ticket: Ticket) {
        if self.group_request == Some(ticket) {
            self.release();
        }
    }

    fn release(&mut self) {
        self.group_request = None;
        for reply in self.held.drain(..) {
            // The process may have exited.
            let _ = reply.send(Answer::Ok);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends an abort poll. If the poll is held, returns the receiver for its answer.
    fn poll(polls: &mut IdlePolls) -> Option<oneshot::Receiver<Answer>> {
        let (reply, answer) = oneshot::channel();
        let incoming = IncomingRequest { process: 1, request: Request::ShouldAbort, reply };
        polls.hold_if_idle_poll(incoming).is_none().then_some(answer)
    }

    #[test]
    fn a_poll_is_held_only_while_the_process_waits_for_a_group() {
        let mut polls = IdlePolls::default();
        polls.on_request(Ticket(1), &Request::HaveNonprimaryProcsFinished);
        assert!(poll(&mut polls).is_none());

        polls.on_request(Ticket(2), &Request::Counter);
        let mut answer = poll(&mut polls).unwrap();
        polls.on_answer(Ticket(1));
        assert!(answer.try_recv().is_err());

        polls.on_answer(Ticket(2));
        assert_eq!(answer.try_recv(), Ok(Answer::Ok));
        assert!(poll(&mut polls).is_none());
    }
}
