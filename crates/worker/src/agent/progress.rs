//! Serves Ginkgo progress reports to users who ask what a running spec is doing.
//!
//! Ginkgo also attaches every progress report to the spec's final report. So the worker requests one only when a user
//! has asked.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use multibeam_ginkgo::report::{GoTime, ProgressReport};
use multibeam_model::{ProcessId, RunId, TargetId};
use multibeam_proto::progress::progress_client::ProgressClient;
use multibeam_proto::progress::{AnswerRequest, ListenRequest, Report};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::tasks::SpawnBoxed as _;
use multibeam_text::truncate_to_bytes;
use tokio::sync::broadcast;
use tokio::task::JoinSet;
use tonic::{Code, Status};

use super::worker_state::WorkerState;

/// How many bytes of a spec's output are sent, from its end.
const MAX_OUTPUT_BYTES: usize = 64 << 10;

/// The size limit of each text field other than the output.
const MAX_TEXT_BYTES: usize = 16 << 10;

/// How many descriptions of what the spec waits for are sent.
const MAX_DETAILS: usize = 8;

/// How many requests may wait for a process.
const MAX_QUEUED_REQUESTS: usize = 64;

/// How long to wait after the stream of requests has ended.
const RECONNECT_DELAY: Duration = Duration::from_secs(2);

/// The stream of progress requests. All processes of a target share it, because a connection limits its number of
/// concurrent streams.
#[derive(Debug, Default)]
pub(super) struct SharedProgressRequests(Mutex<Weak<RequestStream>>);

#[derive(Debug)]
struct RequestStream {
    /// The ids of the processes whose progress is requested.
    processes: broadcast::Sender<String>,
    _task: JoinSet<()>,
}

/// Connects one suite process with the users who ask for its progress.
#[derive(Debug)]
pub(super) struct ProgressResponder {
    client: ProgressClient<Endpoints>,
    /// An answer without its report.
    answer_template: AnswerRequest,
    requests: broadcast::Receiver<String>,
    is_requested: bool,
    _stream: Arc<RequestStream>,
}

impl ProgressResponder {
    pub(super) fn new(
        shared: &WorkerState,
        run: &RunId,
        process: ProcessId,
        (target, requests): (TargetId, &SharedProgressRequests),
    ) -> Self {
        let client = shared.progress_client.clone();
        let run = run.0.clone();
        let target = target.0;
        let mut slot = requests.0.lock().unwrap_or_else(PoisonError::into_inner);
        let stream = slot.upgrade().unwrap_or_else(|| {
            let processes = broadcast::Sender::new(MAX_QUEUED_REQUESTS);
            let mut task = JoinSet::new();
            let request = ListenRequest { run: run.clone(), target };
            task.spawn_boxed(listen(client.clone(), request, processes.clone()));
            Arc::new(RequestStream { processes, _task: task })
        });
        *slot = Arc::downgrade(&stream);
        let answer_template =
            AnswerRequest { run, target, process: process.to_string(), report: None };
        let requests = stream.processes.subscribe();
        Self { client, answer_template, requests, is_requested: false, _stream: stream }
    }

    /// Waits until a user requests this process's progress. Cancel safe.
    pub(super) async fn wait_for_request(&mut self) {
        // `self` keeps the sender alive, so the only possible error is lag.
        while self.requests.recv().await.ok().as_ref() != Some(&self.answer_template.process) {}
        self.is_requested = true;
    }

    /// If a user is waiting for this process's progress, returns a future that sends the report in `json`.
    pub(super) fn send_if_requested(
        &mut self,
        json: &[u8],
    ) -> Option<impl Future<Output = ()> + use<>> {
        std::mem::take(&mut self.is_requested).then_some(())?;
        let report = summarize(&serde_json::from_slice(json).ok()?);
        let request = AnswerRequest { report: Some(report), ..self.answer_template.clone() };
        let mut client = self.client.clone();
        // Ignore errors: the user gets a message if no answer arrives.
        Some(async move { drop(client.answer(request).await) })
    }
}

/// Forwards the progress requests of the active coordinator. Returns if the coordinator refuses to send them.
async fn listen(
    mut client: ProgressClient<Endpoints>,
    request: ListenRequest,
    processes: broadcast::Sender<String>,
) {
    loop {
        let forward = async {
            let mut stream = client.listen(request.clone()).await?.into_inner();
            while let Some(message) = stream.message().await? {
                let _ = processes.send(message.process);
            }
            Ok::<_, Status>(())
        };
        let is_refusal =
            |status: Status| matches!(status.code(), Code::Unimplemented | Code::PermissionDenied);
        if forward.await.is_err_and(is_refusal) {
            return;
        }
        tokio::time::sleep(RECONNECT_DELAY).await;
    }
}

fn summarize(report: &ProgressReport) -> Report {
    let text = |text: &str| truncate_to_bytes(text, MAX_TEXT_BYTES).to_owned();
    let millis_since = |start: &GoTime| {
        u64::try_from(report.timeline_location.time.since(start) / 1_000_000).unwrap_or_default()
    };
    let spec_goroutines = report.goroutines.iter().filter(|goroutine| goroutine.is_spec_goroutine);
    let call = spec_goroutines.flat_map(|goroutine| &goroutine.stack).find(|call| call.highlight);
    let output = &report.captured_ginkgo_writer_output;
    let tail_start = output.ceil_char_boundary(output.len().saturating_sub(MAX_OUTPUT_BYTES));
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
        output: output[tail_start..].to_owned(),
        is_output_cut: tail_start > 0,
    }
}
