//! The log of specs that are still running: their current step, what they wait for, and their output so far.

use std::time::Duration;

use futures::future::join_all;
use multibeam_html::short_duration;
use multibeam_model::spec_id::{NameSource, SpecList};
use multibeam_model::status::{RunStatus, RunningSpec, SessionStatus};
use multibeam_proto::progress::progress_client::ProgressClient;
use multibeam_proto::progress::{AskRequest, Report};
use multibeam_rt::clock::wall_ns;
use multibeam_support::error::Error;
use tonic::Status;

use crate::grpc::served::RunClient;
use crate::log::{INDENT, SpecLogFilter};
use crate::status::fetch_current_status;

/// Specs beyond this number are listed without a progress report.
const MAX_PROGRESS_REQUESTS: usize = 16;

/// The running specs that a filter selects.
#[derive(Debug)]
pub struct RunningSpecs {
    status: RunStatus,
    specs: Vec<(SessionStatus, RunningSpec)>,
}

impl RunningSpecs {
    /// Asks the coordinator which specs run.
    ///
    /// # Errors
    /// When the coordinator does not answer.
    pub async fn find(client: &RunClient, filter: SpecLogFilter<'_>) -> Result<Self, Error> {
        let status = fetch_current_status(client).await?;
        let sessions = status.sessions.values().filter(|session| {
            filter.target.is_none_or(|name| status.target_name(session.target) == name)
        });
        let mut specs: Vec<_> = sessions
            .flat_map(|session| session.running.iter().map(|spec| (session.clone(), spec.clone())))
            .collect();
        if let Some(name) = filter.spec {
            let list: SpecList = specs.iter().map(|(_, running)| running.spec.as_str()).collect();
            let matching = list.resolve(name, NameSource::User);
            specs = matching.into_iter().map(|index| specs[index].clone()).collect();
        }
        Ok(Self { specs, status })
    }

    /// The number of selected running specs.
    pub fn count(&self) -> usize {
        self.specs.len()
    }

    /// Requests each spec's progress report, and formats the reports like the run's log.
    pub async fn fetch_log_lines(&self, client: &RunClient) -> Vec<String> {
        let blocks = self.specs.iter().enumerate().map(|(index, (session, spec))| async move {
            let run = client.run.clone();
            let process = spec.process.to_string();
            let request = AskRequest { run, target: session.target.0, process };
            let report = match index {
                ..MAX_PROGRESS_REQUESTS => {
                    ProgressClient::new(client.endpoints.clone()).ask(request).await
                }
                _ => Err(Status::aborted(format!(
                    "only {MAX_PROGRESS_REQUESTS} specs are asked at once"
                ))),
            };
            self.spec_lines(session, spec, report.map(tonic::Response::into_inner))
        });
        join_all(blocks).await.concat()
    }

    fn spec_lines(
        &self,
        session: &SessionStatus,
        spec: &RunningSpec,
        report: Result<Report, Status>,
    ) -> Vec<String> {
        let cluster = self.status.clusters.get(session.cluster.0 as usize);
        let mut body = Vec::new();
        if let Some(cluster) = cluster {
            body.push(format!("on cluster {}", cluster.name));
        }
        match report {
            Ok(report) => body.extend(progress_report_lines(&report)),
            Err(error) => body.push(format!("no step or output: {}", error.message())),
        }
        let wait_reason = Some(self.status.wait_reason(spec.process))
            .filter(|wait_reason| !wait_reason.is_empty());
        body.extend(wait_reason.map(|wait_reason| format!("waiting: {wait_reason}")));
        let age = Duration::from_nanos(u64::try_from(wall_ns() - spec.since.0).unwrap_or_default());
        let target = self.status.target_name(session.target);
        let header = format!("[{target}] running {} [{}]", spec.spec, short_duration(age));
        let body = body.iter().flat_map(|text| text.lines()).map(|line| format!("{INDENT}{line}"));
        std::iter::once(header).chain(body).collect()
    }
}

/// Formats a Ginkgo progress report. The current step is printed after the spec's output, so that long output does not
/// scroll it off the screen.
fn progress_report_lines(report: &Report) -> Vec<String> {
    let Report { node, step, step_millis, location, details, output, is_output_cut } = report;
    let mut lines = Vec::new();
    if *is_output_cut {
        lines.push("[earlier output is left out]".to_owned());
    }
    lines.push(output.clone());
    let time = short_duration(Duration::from_millis(*step_millis));
    if !step.is_empty() {
        lines.push(format!("current step, for {time}: {step}"));
    }
    let at = if location.is_empty() { String::new() } else { format!(" at {location}") };
    lines.push(format!("in [{node}]{at}"));
    lines.extend(details.iter().cloned());
    lines
}
