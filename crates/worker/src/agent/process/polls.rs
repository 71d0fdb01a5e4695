//! Stops the polling of idle suite processes.
//!
//! Each Ginkgo process asks twice a second whether it should abort. With `processes: auto`, more than half of them may be
//! waiting for a group. Such a process has nothing to abort, so its question stays open until it goes on.

use multibeam_ginkgo::protocol::{Answer, Request};
use tokio::sync::oneshot;

use crate::driver::Ticket;
use crate::suite::server::Incoming;

/// The open questions of a process that waits for a group.
#[derive(Debug, Default)]
pub(super) struct IdlePolls {
    /// The request for a group, until it is answered.
    counter: Option<Ticket>,
    held: Vec<oneshot::Sender<Answer>>,
}

impl IdlePolls {
    /// Keeps the poll of an idle process, and returns any other request.
    pub(super) fn filter(&mut self, incoming: Incoming) -> Option<Incoming> {
        match incoming.request {
            Request::ShouldAbort if self.counter.is_some() => {
                self.held.push(incoming.reply);
                return None;
            }
            Request::ProgressReport(_) | Request::EmitOutput(_) => {}
            // The process no longer waits, even if its request for a group has only broken off.
            _ => self.release(),
        }
        Some(incoming)
    }

    /// Notes a request that the driver gets.
    pub(super) fn asked(&mut self, ticket: Ticket, request: &Request) {
        if matches!(request, Request::Counter) {
            self.counter = Some(ticket);
        }
    }

    /// Notes an answer of the driver.
    pub(super) fn answered(&mut self, ticket: Ticket) {
        if self.counter == Some(ticket) {
            self.release();
        }
    }

    fn release(&mut self) {
        self.counter = None;
        for reply in self.held.drain(..) {
            // The process may be gone.
            let _ = reply.send(Answer::Ok);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Polls, and returns where the answer arrives if the poll is held.
    fn poll(polls: &mut IdlePolls) -> Option<oneshot::Receiver<Answer>> {
        let (reply, answer) = oneshot::channel();
        let incoming = Incoming { process: 1, request: Request::ShouldAbort, reply };
        polls.filter(incoming).is_none().then_some(answer)
    }

    #[test]
    fn a_poll_is_held_only_while_the_process_waits_for_a_group() {
        let mut polls = IdlePolls::default();
        polls.asked(Ticket(1), &Request::HaveNonprimaryProcsFinished);
        assert!(poll(&mut polls).is_none());

        polls.asked(Ticket(2), &Request::Counter);
        let mut answer = poll(&mut polls).unwrap();
        polls.answered(Ticket(1));
        assert!(answer.try_recv().is_err());

        polls.answered(Ticket(2));
        assert_eq!(answer.try_recv(), Ok(Answer::Ok));
        assert!(poll(&mut polls).is_none());
    }
}
