//! The messages between the simulated services.

use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use multibeam_model::command::{Command, Reply};
use multibeam_model::inventory::ListedProcess;
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact};
use multibeam_model::record::RunRecord;
use multibeam_model::{Epoch, Moment, ProcessId, SessionId, TargetId, WorkerId};

/// A message in flight.
#[derive(Clone, Debug)]
pub(crate) enum Packet {
    /// From node to node.
    Raft(Bytes),
    /// A call to the ledger. The number of the attempt identifies late answers.
    Request { call: u64, attempt: u32, request: Rc<LedgerRequest> },
    /// The ledger's response to a call.
    Response { call: u64, attempt: u32, response: LedgerResponse },
    /// A worker opens a stream to a coordinator.
    Connect { stream: u64, hello: Hello },
    /// A message in a stream.
    Frame { stream: u64, frame: Frame },
    /// The other side has closed the stream. `refused` means that it will never accept another one.
    Close { stream: u64, refused: bool },
}

/// A call to the ledger.
#[derive(Clone, Debug)]
pub(crate) enum LedgerRequest {
    /// Apply these commands, in order.
    Propose(Vec<Command>),
    /// Read the run with everything that is committed.
    Read,
    /// Read the run as this node has it.
    ReadStale,
    /// Say that the coordinator of this epoch is alive.
    Attend(Epoch),
}

/// The answer of a node.
#[derive(Clone, Debug)]
pub(crate) enum LedgerResponse {
    Replies(Vec<Reply>),
    Record(Option<Arc<RunRecord>>),
    StillActive(Result<(), Epoch>),
    /// Ask another node.
    NotLeader(Option<usize>),
    /// Ask again later.
    Busy,
}

/// The first message of a worker.
#[derive(Clone, Debug)]
pub(crate) struct Hello {
    pub(crate) worker: WorkerId,
    pub(crate) cluster: u32,
    pub(crate) slots: u32,
}

/// A numbered message in a stream. Messages with number 0 are not repeated.
#[derive(Clone, Debug)]
pub(crate) struct Frame {
    pub(crate) number: u64,
    pub(crate) acknowledged: u64,
    pub(crate) body: Body,
}

/// The content of a message, for both directions.
#[derive(Clone, Debug)]
pub(crate) enum Body {
    Update(WorkerUpdate),
    Order(Order),
}

/// A message from a worker.
#[derive(Clone, Debug)]
pub(crate) enum WorkerUpdate {
    Heartbeat {
        sent_at: Moment,
        /// Whether the worker shuts down, and none of its processes is alive.
        leaves: bool,
    },
    Prepared {
        target: TargetId,
    },
    Process {
        process: ProcessId,
        event: ProcessEvent,
    },
    ClusterReady {
        ready: bool,
    },
    CleanedUp {
        process: ProcessId,
    },
    /// All processes that earlier coordinators had started are dead.
    Settled {
        epoch: Epoch,
    },
    /// The processes that a new coordinator adopts.
    Inventory {
        epoch: Epoch,
        processes: Vec<ListedProcess>,
    },
}

/// A message from a coordinator.
#[derive(Clone, Debug)]
pub(crate) enum Order {
    Welcome { epoch: Epoch },
    HeartbeatAck { sent_at: Moment },
    Prepare { target: TargetId },
    Process { process: ProcessId, order: ProcessOrder },
    Fact { session: SessionId, fact: SessionFact },
    CleanUp { process: ProcessId },
    Forget,
}
