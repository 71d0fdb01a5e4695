//! Builds the aggregated report that Ginkgo's process 1 passes to its `ReportAfterSuite` nodes.
//!
//! The worker keeps the final reports of its own processes, which also say why a suite has failed. The specs of other
//! workers and other sessions (Ginkgo runs) of the same target come from the ledger, the run's durable record.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use bytes::Bytes;
use multibeam_ginkgo::protocol::Answer;
use multibeam_ginkgo::report::cut::ReportTruncator;
use multibeam_ginkgo::report::{Report, SpecSummary};
use multibeam_model::{ProcessId, RunId, SessionId};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::reports::reports_client::ReportsClient;
use multibeam_proto::reports::{ReadRequest, ReadResponse};
use multibeam_rt::backoff::{Backoff, retry};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::replicas::Replicas;
use tonic::Status;

use super::process::extra_groups::is_invariant_marker;
use crate::blocking;

/// How many bytes of reports are kept untruncated per session: enough for thousands of specs with their output. Further
/// reports are truncated. Once the total reaches twice this limit, further reports are dropped.
const MAX_UNTRUNCATED_BYTES: usize = 64 << 20;

/// The reports of each run's current session. A side session has only a process 1, and needs none.
#[derive(Debug, Default)]
pub(super) struct EndReports {
    aggregators: Option<Replicas>,
    runs: Mutex<BTreeMap<RunId, SessionReports>>,
}

/// A request from process 1 for the reports of the other processes.
#[derive(Debug)]
pub(super) struct EndReportRequest {
    pub(super) run: RunId,
    pub(super) process: ProcessId,
    /// Whether to wait for the specs that still run on other clusters.
    pub(super) waits_for_other_clusters: bool,
    /// Whether process 1 has itself run the empty marker specs that enable Kubernetes' invariant checks. If so, the
    /// other processes' reports of these specs are left out of the merged report.
    pub(super) ran_invariant_markers: bool,
}

#[derive(Debug)]
struct SessionReports {
    session: SessionId,
    /// The reports, in the order in which the processes ended.
    reports: Vec<(ProcessId, Bytes)>,
    bytes: usize,
}

impl EndReports {
    pub(super) fn new(aggregators: Replicas) -> Self {
        Self { aggregators: Some(aggregators), ..Self::default() }
    }

    /// Keeps the report of a process that has ended its suite.
    pub(super) fn store_report(&self, run: &RunId, process: ProcessId, mut report: Bytes) {
        let mut runs = self.runs();
        let empty = || SessionReports { session: process.session, reports: Vec::new(), bytes: 0 };
        let session_reports = runs.entry(run.clone()).or_insert_with(empty);
        if session_reports.session != process.session {
            *session_reports = empty();
        }
        let mut truncator = ReportTruncator::of_suite(MAX_UNTRUNCATED_BYTES);
        if session_reports.bytes + report.len() > MAX_UNTRUNCATED_BYTES
            && blocking::compute(report.len(), || truncator.push(&report)).is_ok()
        {
            report = truncator.finish().into();
        }
        if session_reports.bytes + report.len() > 2 * MAX_UNTRUNCATED_BYTES {
            tracing::warn!(%run, %process, "process 1 will not see the report of this process: the reports are too large together");
            return;
        }
        session_reports.bytes += report.len();
        session_reports.reports.push((process, report));
    }

    /// Merges all reports that the requesting process lacks. If the reports are unavailable, returns `Answer::Gone`,
    /// which makes the process's `ReportAfterSuite` node fail.
    pub(super) async fn merged_report_for(&self, report_request: EndReportRequest) -> Answer {
        let EndReportRequest { run, process, waits_for_other_clusters, ran_invariant_markers } =
            report_request;
        let (local_processes, local_reports): (Vec<_>, Vec<_>) =
            self.local_reports(&run, process.session).into_iter().unzip();
        let local_processes =
            local_processes.iter().chain([&process]).map(ToString::to_string).collect();
        let request = ReadRequest {
            run: run.0,
            session: process.session.0,
            known: local_processes,
            waits: waits_for_other_clusters,
        };
        let ledger_reports = match retry(Backoff::SERVICE, || {
            self.read_from_ledger(request.clone())
        })
        .await
        {
            Ok(ledger_reports) => ledger_reports,
            Err(status) => {
                tracing::error!(%process, %status, "cannot read the reports for ReportAfterSuite");
                return Answer::Gone;
            }
        };
        // Merge on a blocking thread, because the reports may be large.
        let merged = tokio::task::spawn_blocking(move || {
            merge_reports(&local_reports, &ledger_reports, ran_invariant_markers)
        })
        .await;
        merged.ok().flatten().map_or(Answer::Gone, |merged| Answer::Json(merged.into()))
    }

    fn local_reports(&self, run: &RunId, session: SessionId) -> Vec<(ProcessId, Bytes)> {
        let runs = self.runs();
        runs.get(run)
            .filter(|kept| kept.session == session)
            .map(|kept| kept.reports.clone())
            .unwrap_or_default()
    }

    async fn read_from_ledger(&self, request: ReadRequest) -> Result<Vec<Bytes>, Status> {
        let Some(aggregators) = &self.aggregators else { return Ok(Vec::new()) };
        let request = &request;
        let read = |server: Endpoints| async move {
            let client = ReportsClient::new(server.clone());
            let mut client = client.max_decoding_message_size(MAX_MESSAGE_BYTES);
            Ok((client.read(request.clone()).await?.into_inner(), server))
        };
        let (mut stream, server) = aggregators.call(read).await?;
        let mut reports = Vec::new();
        let mut bytes = 0;
        while let Some(ReadResponse { mut report }) =
            stream.message().await.inspect_err(|_| server.avoid_current())?
        {
            let mut truncator = ReportTruncator::of_spec(MAX_UNTRUNCATED_BYTES / 64);
            if bytes + report.len() > MAX_UNTRUNCATED_BYTES
                && blocking::compute(report.len(), || truncator.push(&report)).is_ok()
            {
                report = truncator.finish().into();
            }
            bytes += report.len();
            if bytes > 2 * MAX_UNTRUNCATED_BYTES {
                tracing::warn!(
                    "ReportAfterSuite will not see all specs: their reports are too large"
                );
                break;
            }
            reports.push(report);
        }
        Ok(reports)
    }

    /// Forgets the reports of a run that is over.
    pub(super) fn forget_run(&self, run: &RunId) {
        self.runs().remove(run);
    }

    fn runs(&self) -> MutexGuard<'_, BTreeMap<RunId, SessionReports>> {
        blocking::lock(&self.runs)
    }
}

/// Merges the reports of whole processes with those of single specs and suite nodes.
fn merge_reports(
    process_reports: &[Bytes],
    spec_reports: &[Bytes],
    ran_invariant_markers: bool,
) -> Option<Vec<u8>> {
    let Answer::Json(empty) = Answer::no_report() else { return None };
    let mut merged = Report::parse(process_reports.first().unwrap_or(&empty)).ok()?;
    for report in process_reports.iter().skip(1) {
        merged.add(Report::parse(report).ok()?);
    }
    for spec in spec_reports {
        merged.suite.suite_succeeded &= !SpecSummary::parse(spec).ok()?.state.is_failure();
        merged.specs.push(serde_json::from_slice(spec).ok()?);
    }
    if ran_invariant_markers {
        merged.specs.retain(|spec| {
            !SpecSummary::parse(spec.get().as_bytes())
                .is_ok_and(|spec| is_invariant_marker(&spec.leaf_text, &spec.file))
        });
    }
    merged.to_json().ok()
}

#[cfg(test)]
mod tests {
    use multibeam_model::ProcessNumber;

    use super::*;

    fn process(session: u32, number: u32) -> ProcessId {
        let number = ProcessNumber(number);
        ProcessId { session: SessionId(session), number, incarnation: 1 }
    }

    /// The specs that process 1 sees, and whether the other processes have succeeded.
    fn visible_to_process_1(reports: &EndReports, session: u32) -> (Vec<String>, bool) {
        let kept = reports.local_reports(&"r".into(), SessionId(session));
        let local_reports: Vec<Bytes> = kept.into_iter().map(|(_, report)| report).collect();
        let body = merge_reports(&local_reports, &[], false).unwrap();
        let report = Report::parse(&body).unwrap();
        (
            report.specs.iter().map(|spec| spec.get().to_owned()).collect(),
            report.suite.suite_succeeded,
        )
    }

    #[test]
    fn process_1_sees_the_reports_of_its_own_session() {
        let (reports, run) = (EndReports::default(), RunId::from("r"));
        assert_eq!(visible_to_process_1(&reports, 1), (vec![], true));
        let body = |spec: u32| format!(r#"{{"SuiteSucceeded":true,"SpecReports":[{spec}]}}"#);
        reports.store_report(&run, process(1, 3), body(3).into());
        reports.store_report(&run, process(1, 2), body(2).into());
        assert_eq!(visible_to_process_1(&reports, 1), (vec!["3".to_owned(), "2".to_owned()], true));
        assert_eq!(visible_to_process_1(&reports, 2).0, [""; 0], "another session");
        reports.store_report(&run, process(2, 2), r#"{"SpecReports":[7]}"#.into());
        assert_eq!(visible_to_process_1(&reports, 2), (vec!["7".to_owned()], false));
        reports.forget_run(&run);
        assert_eq!(visible_to_process_1(&reports, 2).0, [""; 0]);
    }

    #[test]
    fn oversized_reports_are_truncated() {
        let (reports, run) = (EndReports::default(), RunId::from("r"));
        let large = format!(
            r#"{{"SpecReports":[{{"CapturedStdOutErr":"{}"}}]}}"#,
            "x".repeat(MAX_UNTRUNCATED_BYTES / 2)
        );
        for number in 2..5 {
            reports.store_report(&run, process(1, number), large.clone().into());
        }
        let is_cut = |spec: &String| spec.contains("bytes are cut here");
        assert_eq!(
            visible_to_process_1(&reports, 1).0.iter().map(is_cut).collect::<Vec<_>>(),
            [false, true, true]
        );
    }
}
