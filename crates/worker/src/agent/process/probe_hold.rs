//! Pauses a suite process, by withholding the answer to its request, while its next specs must not overlap with a probe
//! (test pods that check the cluster's health).

use multibeam_ginkgo::protocol::Request;

use super::ProcessSupervisor;
use crate::driver::{Driver, Input, Output, Ticket};

/// The ticket of `input`, if it is the `SuiteWillBegin` request.
pub(super) fn suite_start_ticket(input: &Input) -> Option<Ticket> {
    match input {
        Input::Request { ticket, request: Request::SuiteWillBegin(_) } => Some(*ticket),
        _ => None,
    }
}

impl ProcessSupervisor {
    /// Withholds the answer in `out` that would let the process start disruptive specs, or start its suite while a
    /// required probe may need the whole cluster. `suite_start` is the ticket of its `SuiteWillBegin` request.
    pub(super) fn hold_for_probe(
        &mut self,
        driver: &Driver,
        suite_start: Option<Ticket>,
        out: &mut Vec<Output>,
    ) {
        let probes = &mut self.context.probes;
        let is_disruptive = probes.can_probe_alongside_specs() && driver.runs_disruptive_group();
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
