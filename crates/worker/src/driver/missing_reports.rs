//! Handles specs that ran, but whose reports never arrived. Ginkgo silently drops a report that it cannot encode. Such
//! a spec counts as failed, and is not run again, because that could hide its failure.

use multibeam_ginkgo::protocol::{Request, SpecReport};
use multibeam_ginkgo::report::{GoTime, SyntheticOutcome};
use multibeam_ginkgo::spec::{SpecKey, SpecState};
use multibeam_text::with_hint;

use super::{Driver, ExpectedSpec, Output, SuiteMap, Ticket};

fn missing_report_message() -> String {
    with_hint(
        "the suite process ran this spec but sent no report of it, so its result is unknown",
        "Ginkgo cannot send a report entry whose value has no JSON, such as NaN, a channel, or a function",
    )
}

impl Driver {
    /// Handles a request. If it reveals a missing report, it is postponed until a substitute report is durable.
    pub(super) fn handle_or_postpone_request(
        &mut self,
        ticket: Ticket,
        request: Request,
        out: &mut Vec<Output>,
    ) {
        if self.has_mismatch || self.is_shutting_down || self.postponed_request.is_some() {
            return self.handle_request(ticket, request, out);
        }
        let missing = match &request {
            Request::Counter => self.parallel.unreported_specs().first(),
            Request::DidRun(report) if report.header.is_spec() => {
                let key = report.header.key();
                if self.serial.has_started() {
                    first_unreported(&self.suite_map, self.serial.unreported_specs(), &key)
                } else {
                    first_unreported(&self.suite_map, self.parallel.unreported_specs().iter(), &key)
                }
            }
            _ => None,
        };
        match missing.and_then(|expected| self.substitute(expected)) {
            Some(report) => {
                self.postponed_request = Some((ticket, request));
                self.on_did_run(ticket, report, out);
            }
            None => self.handle_request(ticket, request, out),
        }
    }

    fn substitute(&self, expected: &ExpectedSpec) -> Option<SpecReport> {
        let substitute = SyntheticOutcome {
            state: if expected.selected { SpecState::Failed } else { SpecState::Skipped },
            message: if expected.selected { missing_report_message() } else { String::new() },
            start_time: GoTime::default(),
            end_time: GoTime::default(),
            parallel_process: self.process.number.0.into(),
            output: String::new(),
        };
        self.descriptions.substitute_report(expected, &substitute)
    }

    /// Resumes the postponed request once `out` contains the driver's answer to the substitute report. That answer is
    /// removed from `out`, because the process never sent this report.
    pub(super) fn resume_postponed(&mut self, out: &mut Vec<Output>) {
        while let Some((ticket, _)) = self.postponed_request
            && let Some(index) = out.iter().position(
                |output| matches!(output, Output::Answer(answered, _) if *answered == ticket),
            )
            && let Some((ticket, request)) = self.postponed_request.take()
        {
            out.remove(index);
            self.handle_or_postpone_request(ticket, request, out);
        }
    }
}

/// The first of `specs`, if its report is missing. That is the case if the process has just reported a later one of
/// `specs`.
fn first_unreported<'a>(
    map: &SuiteMap,
    mut specs: impl Iterator<Item = &'a ExpectedSpec>,
    reported: &SpecKey,
) -> Option<&'a ExpectedSpec> {
    let first = specs.next().filter(|first| !map.is_report_of(first, reported))?;
    specs.any(|later| map.is_report_of(later, reported)).then_some(first)
}
