//! Holds a suite process while a probe and its next specs must not be in the cluster together.

use multibeam_ginkgo::protocol::Request;

use super::ProcessSupervisor;
use crate::driver::{Driver, Input, Output, Ticket};

/// The ticket of the request with which a suite begins, if this is it.
pub(super) fn suite_start_ticket(input: &Input) -> Option<Ticket> {
    match input {
        Input::Request { ticket, request: Request::SuiteWillBegin(_) } => Some(*ticket),
        _ => None,
    }
}

impl ProcessSupervisor {
    /// Takes the answer out of `out` with which the process would begin a disruptive group, or would begin at all
    /// although a required probe may need the whole cluster. `suite_start` is the ticket of its first request.
    pub(super) fn hold_for_probe(
        &mut self,
        driver: &Driver,
        suite_start: Option<Ticket>,
        out: &mut Vec<Output>,
    ) {
        let probes = &mut self.context.probes;
        let is_disruptive = probes.can_start_more() && driver.runs_disruptive_group();
        if is_disruptive {
            probes.on_parallel_specs_done(true);
        }
        let is_held = |output: &Output| match output {
            Output::Answer(ticket, _) => is_disruptive || Some(*ticket) == suite_start,
            _ => false,
        };
        if (is_disruptive || suite_start.is_some())
            && self.held_answer.is_none()
            && probes.is_blocking_specs()
        {
            self.held_answer = out.iter().rposition(is_held).map(|index| out.remove(index));
        }
    }
}
