//! Converts workers' messages to the coordinator between model and protobuf types.
//!
//! In the protobuf types, `news` is an event of a suite process, `Standing` is a worker's inventory (its list of
//! processes), and `leaves` means that the worker is shutting down.

use multibeam_model::cleanup::CleanupLines;
use multibeam_model::incident::OutputCut;
use multibeam_model::link::{
    ClusterIdentity, DiscoverySummary, Hello, PrepareError, ProcessEvent, SessionFact,
    WorkerMessage,
};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{AttemptId, Epoch, LossCause, Moment, RunId, SpecIndex, TargetId, WorkerId};

use super::{FieldPath, FromWire, WireError, list_from_wire, shared};
use crate::coordinator::v1 as wire;

impl From<WorkerMessage> for wire::WorkerMessage {
    fn from(message: WorkerMessage) -> Self {
        use wire::worker_message::Kind;
        let kind = match message {
            WorkerMessage::Hello(hello) => Kind::Hello(hello.into()),
            WorkerMessage::Heartbeat { sent_at, leaves: is_shutting_down } => {
                Kind::Heartbeat(wire::Heartbeat { sent_at_us: sent_at.0, leaves: is_shutting_down })
            }
            WorkerMessage::Prepared { run, target, result } => {
                Kind::Prepared(wire::PreparedTarget {
                    run: run.0,
                    target: target.0,
                    result: Some(match result {
                        Ok(prepared) => wire::prepared_target::Result::Ok(prepared.into()),
                        Err(error) => wire::prepared_target::Result::Error(error.into()),
                    }),
                })
            }
            WorkerMessage::Process { run, process, news: update } => {
                Kind::Process(wire::ProcessReport {
                    run: run.0,
                    process: Some(process.into()),
                    news: Some(update.into()),
                })
            }
            WorkerMessage::ClusterReady { ready, detail } => {
                Kind::ClusterReady(wire::ClusterReady { ready, detail })
            }
            WorkerMessage::CleanedUp { run, process, removed } => {
                Kind::CleanedUp(wire::CleanedUp {
                    run: run.0,
                    process: Some(process.into()),
                    removed: removed.lines,
                    not_removed: removed.not_removed,
                })
            }
            WorkerMessage::Inventory { epoch, processes } => Kind::Standing(wire::Standing {
                epoch: epoch.0,
                processes: processes.into_iter().map(Into::into).collect(),
            }),
        };
        // The sequence and acknowledgement numbers are set when the message is sent.
        Self { kind: Some(kind), ..Self::default() }
    }
}

impl TryFrom<wire::WorkerMessage> for WorkerMessage {
    type Error = WireError;

    fn try_from(wire: wire::WorkerMessage) -> Result<Self, WireError> {
        use wire::worker_message::Kind;
        let path = FieldPath::root("worker_message");
        Ok(match path.required(wire.kind)? {
            Kind::Hello(hello) => Self::Hello(Hello::from_wire(hello, path.field("hello"))?),
            Kind::Heartbeat(wire::Heartbeat { sent_at_us, leaves: is_shutting_down }) => {
                Self::Heartbeat { sent_at: Moment(sent_at_us), leaves: is_shutting_down }
            }
            Kind::Prepared(prepared) => {
                let path = path.field("prepared");
                Self::Prepared {
                    run: RunId(prepared.run),
                    target: TargetId(prepared.target),
                    result: match path.field("result").required(prepared.result)? {
                        wire::prepared_target::Result::Ok(ok) => Ok(ok.into()),
                        wire::prepared_target::Result::Error(error) => Err(error.into()),
                    },
                }
            }
            Kind::Process(report) => {
                let path = path.field("process");
                let update_path = path.field("news");
                Self::Process {
                    run: RunId(report.run),
                    process: shared::required_process_id(report.process, &path)?,
                    news: ProcessEvent::from_wire(update_path.required(report.news)?, update_path)?,
                }
            }
            Kind::ClusterReady(wire::ClusterReady { ready, detail }) => {
                Self::ClusterReady { ready, detail }
            }
            Kind::CleanedUp(cleaned) => Self::CleanedUp {
                run: RunId(cleaned.run),
                process: shared::required_process_id(cleaned.process, &path.field("cleaned_up"))?,
                removed: CleanupLines { lines: cleaned.removed, not_removed: cleaned.not_removed },
            },
            Kind::Standing(wire::Standing { epoch, processes }) => {
                let processes = list_from_wire(processes, &path.field("standing"), "processes")?;
                Self::Inventory { epoch: Epoch(epoch), processes }
            }
        })
    }
}

impl From<Hello> for wire::Hello {
    fn from(hello: Hello) -> Self {
        Self {
            worker: hello.worker.0,
            cluster: hello.cluster,
            slots: hello.slots,
            epoch: hello.epoch.0,
            host: hello.host,
            format: hello.format,
            processes: hello.processes.into_iter().map(Into::into).collect(),
        }
    }
}

impl FromWire<wire::Hello> for Hello {
    fn from_wire(wire: wire::Hello, path: FieldPath<'_>) -> Result<Self, WireError> {
        Ok(Self {
            worker: WorkerId(wire.worker),
            cluster: wire.cluster,
            slots: wire.slots,
            epoch: Epoch(wire.epoch),
            host: wire.host,
            format: wire.format,
            processes: list_from_wire(wire.processes, &path, "processes")?,
        })
    }
}

impl From<DiscoverySummary> for wire::Prepared {
    fn from(prepared: DiscoverySummary) -> Self {
        Self {
            suite_digest: prepared.suite_digest,
            catalog_digest: prepared.catalog_digest,
            cluster: prepared.cluster.map(|cluster| wire::ClusterIdentity {
                uid: cluster.uid,
                git_version: cluster.git_version,
            }),
        }
    }
}

impl From<wire::Prepared> for DiscoverySummary {
    fn from(wire: wire::Prepared) -> Self {
        Self {
            suite_digest: wire.suite_digest,
            catalog_digest: wire.catalog_digest,
            cluster: wire.cluster.map(|cluster| ClusterIdentity {
                uid: cluster.uid,
                git_version: cluster.git_version,
            }),
        }
    }
}

impl From<PrepareError> for wire::PrepareError {
    fn from(error: PrepareError) -> Self {
        Self { input: error.input, message: error.message }
    }
}

impl From<wire::PrepareError> for PrepareError {
    fn from(wire: wire::PrepareError) -> Self {
        Self { input: wire.input, message: wire.message }
    }
}

impl From<ProcessEvent> for wire::ProcessNews {
    /// An attempt is one execution of a group of specs. It is `Sealed` once the ledger has all its reports, and
    /// `GivenBack` if it was recalled before it started. A `Fact` is a result that other processes need, such as that
    /// of `BeforeSuite`.
    fn from(update: ProcessEvent) -> Self {
        use wire::process_news::Kind;
        let kind = match update {
            ProcessEvent::Up => Kind::Up(wire::Empty {}),
            ProcessEvent::Fact(fact) => Kind::Fact(fact.into()),
            ProcessEvent::WantsGroup => Kind::WantsGroup(wire::Empty {}),
            ProcessEvent::Started { attempt } => Kind::Started(attempt.into()),
            ProcessEvent::SpecDone { attempt, spec, state, run_time_us, message } => {
                Kind::SpecDone(wire::SpecDone {
                    attempt: Some(attempt.into()),
                    spec: spec.0,
                    state: wire::SpecState::from(state).into(),
                    run_time_us,
                    message,
                })
            }
            ProcessEvent::SuiteNodeDone { node, text, state, message } => {
                Kind::SuiteNodeDone(wire::SuiteNodeDone {
                    node,
                    text,
                    state: wire::SpecState::from(state).into(),
                    message,
                })
            }
            ProcessEvent::Sealed { attempt, failed } => {
                Kind::Sealed(wire::Sealed { attempt: Some(attempt.into()), failed })
            }
            ProcessEvent::Lost { attempt, cause } => {
                Kind::Lost(wire::Lost { attempt: Some(attempt.into()), cause: Some(cause.into()) })
            }
            ProcessEvent::NotRun { attempt } => Kind::NotRun(attempt.into()),
            ProcessEvent::GivenBack { attempt } => Kind::GivenBack(attempt.into()),
            ProcessEvent::Mismatch { message } => Kind::Mismatch(message),
            ProcessEvent::Aborted => Kind::Aborted(wire::Empty {}),
            ProcessEvent::OutputCut(OutputCut { bytes, error }) => {
                Kind::OutputCut(wire::OutputCut { bytes, error })
            }
            ProcessEvent::Ended { end, complete, last_output } => {
                Kind::Ended(wire::Ended { end: Some(end.into()), complete, last_output })
            }
        };
        Self { kind: Some(kind) }
    }
}

impl FromWire<wire::ProcessNews> for ProcessEvent {
    fn from_wire(wire: wire::ProcessNews, path: FieldPath<'_>) -> Result<Self, WireError> {
        use wire::process_news::Kind;
        Ok(match path.required(wire.kind)? {
            Kind::Up(wire::Empty {}) => Self::Up,
            Kind::Fact(fact) => Self::Fact(SessionFact::from_wire(fact, path.field("fact"))?),
            Kind::WantsGroup(wire::Empty {}) => Self::WantsGroup,
            Kind::Started(attempt) => {
                Self::Started { attempt: AttemptId::from_wire(attempt, path.field("started"))? }
            }
            Kind::SpecDone(done) => {
                let path = path.field("spec_done");
                Self::SpecDone {
                    attempt: shared::required_attempt_id(done.attempt, &path)?,
                    spec: SpecIndex(done.spec),
                    state: shared::required_spec_state(done.state, &path)?,
                    run_time_us: done.run_time_us,
                    message: done.message,
                }
            }
            Kind::SuiteNodeDone(done) => Self::SuiteNodeDone {
                node: done.node,
                text: done.text,
                state: shared::required_spec_state(done.state, &path.field("suite_node_done"))?,
                message: done.message,
            },
            Kind::Sealed(sealed) => Self::Sealed {
                attempt: shared::required_attempt_id(sealed.attempt, &path.field("sealed"))?,
                failed: sealed.failed,
            },
            Kind::Lost(lost) => {
                let path = path.field("lost");
                let cause_path = path.field("cause");
                Self::Lost {
                    attempt: shared::required_attempt_id(lost.attempt, &path)?,
                    cause: LossCause::from_wire(cause_path.required(lost.cause)?, cause_path)?,
                }
            }
            Kind::NotRun(attempt) => {
                Self::NotRun { attempt: AttemptId::from_wire(attempt, path.field("not_run"))? }
            }
            Kind::GivenBack(attempt) => Self::GivenBack {
                attempt: AttemptId::from_wire(attempt, path.field("given_back"))?,
            },
            Kind::Mismatch(message) => Self::Mismatch { message },
            Kind::Aborted(wire::Empty {}) => Self::Aborted,
            Kind::OutputCut(wire::OutputCut { bytes, error }) => {
                Self::OutputCut(OutputCut { bytes, error })
            }
            Kind::Ended(ended) => {
                let path = path.field("ended");
                let end_path = path.field("end");
                Self::Ended {
                    end: ProcessEnd::from_wire(end_path.required(ended.end)?, end_path)?,
                    complete: ended.complete,
                    last_output: ended.last_output,
                }
            }
        })
    }
}
