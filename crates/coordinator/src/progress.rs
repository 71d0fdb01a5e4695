//! Relays a user's request for a running spec's progress report to its worker, and relays the answer back.

use std::time::Duration;

use multibeam_model::{RunId, TargetId};
use multibeam_proto::progress::progress_server::{Progress, ProgressServer};
use multibeam_proto::progress::{AnswerRequest, AnswerResponse, AskRequest, ListenRequest, Report};
use multibeam_rt::access::Peer;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{broadcast, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use crate::service::CoordinatorService;

/// How long a question waits for its answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// How many questions or answers may be queued for a receiver. Beyond that, the oldest are dropped.
const MAX_QUEUED_MESSAGES: usize = 64;

/// The gRPC service for the progress of running specs.
#[derive(Clone, Debug)]
pub struct ProgressService {
    coordinator: CoordinatorService,
    questions: broadcast::Sender<AskRequest>,
    answers: broadcast::Sender<AnswerRequest>,
}

impl ProgressService {
    /// Creates the gRPC server for a coordinator.
    pub fn server(coordinator: CoordinatorService) -> ProgressServer<Self> {
        let questions = broadcast::Sender::new(MAX_QUEUED_MESSAGES);
        ProgressServer::new(Self {
            coordinator,
            questions,
            answers: broadcast::Sender::new(MAX_QUEUED_MESSAGES),
        })
    }

    async fn require_worker<T>(
        &self,
        request: &Request<T>,
        run: &str,
        target: u32,
    ) -> Result<(), Status> {
        let peer = request.extensions().get::<Peer>().cloned();
        self.coordinator
            .authorize_upload(peer, &RunId(run.to_owned()), TargetId(target), "progress")
            .await
    }
}

#[tonic::async_trait]
impl Progress for ProgressService {
    type ListenStream = ReceiverStream<Result<AskRequest, Status>>;

    /// Called by a user: broadcasts the question to the listening workers, and waits for the matching answer.
    async fn ask(&self, request: Request<AskRequest>) -> Result<Response<Report>, Status> {
        let _ = self.coordinator.hub.require_active()?;
        let question = request.into_inner();
        let mut answers = self.answers.subscribe();
        let _ = self.questions.send(question.clone());
        let answered = async {
            loop {
                // `self` holds the sender, so the only possible error is that the receiver lagged.
                if let Ok(AnswerRequest { run, target, process, report }) = answers.recv().await
                    && (AskRequest { run, target, process }) == question
                {
                    return Response::new(report.unwrap_or_default());
                }
            }
        };
        let drain = self.coordinator.hub.spawner.drain_signal();
        tokio::select! {
            report = answered => Ok(report),
            () = drain.requested() => Err(Status::aborted("the coordinator is shutting down")),
            () = tokio::time::sleep(ANSWER_TIMEOUT) => Err(Status::aborted(format!(
                "the suite has not answered within {} s",
                ANSWER_TIMEOUT.as_secs()
            ))),
        }
    }

    /// Called by a worker: streams users' questions about one target.
    async fn listen(
        &self,
        request: Request<ListenRequest>,
    ) -> Result<Response<Self::ListenStream>, Status> {
        let ListenRequest { run, target } = request.get_ref().clone();
        let mut questions = self.questions.subscribe();
        self.require_worker(&request, &run, target).await?;
        let hub = &self.coordinator.hub;
        let inbox = hub.require_active()?.inbox.clone();
        let (sender, stream) = mpsc::channel(MAX_QUEUED_MESSAGES);
        // Ends with the stream, or when this coordinator is no longer the active one.
        hub.spawner.spawn_until_drain("questions for a worker", async move {
            loop {
                let question = tokio::select! {
                    question = questions.recv() => question,
                    () = sender.closed() => return,
                    () = inbox.closed() => return,
                };
                match question {
                    Ok(question) if question.run == run && question.target == target => {
                        let _ = sender.try_send(Ok(question));
                    }
                    Ok(_) | Err(RecvError::Lagged(_)) => {}
                    Err(RecvError::Closed) => return,
                }
            }
        });
        Ok(Response::new(ReceiverStream::new(stream)))
    }

    /// Called by a worker: delivers a progress report to the users who are waiting for it.
    async fn answer(
        &self,
        request: Request<AnswerRequest>,
    ) -> Result<Response<AnswerResponse>, Status> {
        self.require_worker(&request, &request.get_ref().run, request.get_ref().target).await?;
        // The user may have disconnected.
        let _ = self.answers.send(request.into_inner());
        Ok(Response::new(AnswerResponse {}))
    }
}
