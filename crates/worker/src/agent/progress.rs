//! Answers users who ask what a running spec does, with Ginkgo's progress report.
//!
//! Ginkgo adds each such report to the report of its spec, so none is requested unless a user has asked.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use multibeam_ginkgo::report::{GoTime, ProgressReport};
use multibeam_model::{ProcessId, RunId, TargetId};
use multibeam_proto::progress::progress_client::ProgressClient;
use multibeam_proto::progress::{AnswerRequest, ListenRequest, Report};
use multibeam_rt::endpoints::Endpoints;
use multibeam_text::cut;
use tokio::sync::broadcast;
use tokio::task::JoinSet;
use tonic::{Code, Status};

use super::shared::Shared;

/// How many bytes of a spec's output are sent, from its end.
const OUTPUT_BYTES: usize = 64 << 10;

/// How many bytes of each other text are sent.
const TEXT_BYTES: usize = 16 << 10;

/// How many descriptions of what the spec waits for are sent.
const MAX_DETAILS: usize = 8;

/// How many requests may wait for a process.
const MAX_WAITING: usize = 64;

/// How long to wait after the stream of requests has ended.
const RECONNECT_DELAY: Duration = Duration::from_secs(2);

/// The one stream of requests for all processes of a target. A connection has too few streams for one each.
#[derive(Debug, Default)]
pub(super) struct SharedRequests(Mutex<Weak<Requests>>);

#[derive(Debug)]
struct Requests {
    /// The processes that are asked for.
    processes: broadcast::Sender<String>,
    _task: JoinSet<()>,
}

/// Connects one suite process with the users who ask for its progress.
#[derive(Debug)]
pub(super) struct ProgressLink {
    client: ProgressClient<Endpoints>,
    /// An answer without its report.
    blank: AnswerRequest,
    requests: broadcast::Receiver<String>,
    is_awaited: bool,
    _stream: Arc<Requests>,
}

impl ProgressLink {
    pub(super) fn new(
        shared: &Shared,
        run: &RunId,
        process: ProcessId,
        (target, requests): (TargetId, &SharedRequests),
    ) -> Self {
        let client = shared.progress.clone();
        let (run, target) = (run.0.clone(), target.0);
        let mut known = requests.0.lock().unwrap_or_else(PoisonError::into_inner);
        let stream = known.upgrade().unwrap_or_else(|| {
            let (processes, mut task) = (broadcast::Sender::new(MAX_WAITING), JoinSet::new());
            let request = ListenRequest { run: run.clone(), target };
            task.spawn(listen(client.clone(), request, processes.clone()));
            Arc::new(Requests { processes, _task: task })
        });
        *known = Arc::downgrade(&stream);
        let blank = AnswerRequest { run, target, process: process.to_string(), report: None };
        let requests = stream.processes.subscribe();
        Self { client, blank, requests, is_awaited: false, _stream: stream }
    }

    /// Waits until a user asks for this process. This can be dropped and called again.
    pub(super) async fn requested(&mut self) {
        // The sender is here, so the only error is that requests were dropped.
        while self.requests.recv().await.ok().as_ref() != Some(&self.blank.process) {}
        self.is_awaited = true;
    }

    /// Sends a progress report of the process, if a user waits for one.
    pub(super) fn answer(&mut self, json: &[u8]) -> Option<impl Future<Output = ()> + use<>> {
        std::mem::take(&mut self.is_awaited).then_some(())?;
        let report = summary(&serde_json::from_slice(json).ok()?);
        let request = AnswerRequest { report: Some(report), ..self.blank.clone() };
        let mut client = self.client.clone();
        // The user is told if no answer arrives.
        Some(async move { drop(client.answer(request).await) })
    }
}

/// Passes on the requests of whichever coordinator is active, unless that is too old to have any.
async fn listen(
    mut client: ProgressClient<Endpoints>,
    request: ListenRequest,
    processes: broadcast::Sender<String>,
) {
    loop {
        let followed = async {
            let mut stream = client.listen(request.clone()).await?.into_inner();
            while let Some(asked) = stream.message().await? {
                let _ = processes.send(asked.process);
            }
            Ok::<_, Status>(())
        };
        let is_refusal =
            |status: Status| matches!(status.code(), Code::Unimplemented | Code::PermissionDenied);
        if followed.await.is_err_and(is_refusal) {
            return;
        }
        tokio::time::sleep(RECONNECT_DELAY).await;
    }
}

fn summary(report: &ProgressReport) -> Report {
    let text = |text: &str| cut(text, TEXT_BYTES).to_owned();
    let millis_since = |start: &GoTime| {
        u64::try_from(report.timeline_location.time.since(start) / 1_000_000).unwrap_or_default()
    };
    let own = report.goroutines.iter().filter(|goroutine| goroutine.is_spec_goroutine);
    let call = own.flat_map(|goroutine| &goroutine.stack).find(|call| call.highlight);
    let output = &report.captured_ginkgo_writer_output;
    let kept = output.ceil_char_boundary(output.len().saturating_sub(OUTPUT_BYTES));
    Report {
        node: report.current_node_type.to_string(),
        step: text(&report.current_step_text),
        step_millis: millis_since(&report.current_step_start_time),
        location: call
            .map(|call| text(&format!("{}:{}", call.filename, call.line)))
            .unwrap_or_default(),
        details: report
            .additional_reports
            .iter()
            .take(MAX_DETAILS)
            .map(|detail| text(detail))
            .collect(),
        output: output[kept..].to_owned(),
        is_output_cut: kept > 0,
    }
}
