//! The inputs and outputs of the driver, the state machine that answers a suite process's Ginkgo protocol requests. The
//! ledger is the run's durable record.

use bytes::Bytes;
use multibeam_ginkgo::protocol::{Answer, Request};
use multibeam_model::Timestamp;
use multibeam_model::command::{Reply, Report, SuiteNode};
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact};
use multibeam_model::outcome::ProcessEnd;

/// Identifies a request that waits for its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(pub u64);

/// An event for a driver to handle.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "they are moved once, and few exist at a time")]
pub enum Input {
    /// A request of the process.
    Request {
        /// Identifies the request for the answer.
        ticket: Ticket,
        /// The request.
        request: Request,
    },
    /// An order of the coordinator.
    Order(ProcessOrder),
    /// A before-suite result from Ginkgo's process 1 is in the ledger.
    Fact(SessionFact),
    /// The worker shuts down and interrupts the process. Specs that end because of that have no result.
    Leave,
    /// An upload is durable, or was permanently refused.
    Shipped {
        /// The ticket from [`Output::Ship`].
        ticket: Ticket,
        /// The ledger's reply.
        reply: Reply,
    },
    /// The answer to [`Output::CheckCluster`].
    ClusterChecked {
        /// The ticket from [`Output::CheckCluster`].
        ticket: Ticket,
        /// Whether the API server could not be reached several times in a row.
        unreachable: bool,
    },
    /// The answer to [`Output::AwaitCluster`]: the API server answers again.
    ClusterBack {
        /// The ticket from [`Output::AwaitCluster`].
        ticket: Ticket,
    },
    /// The answer to [`Output::AwaitAbort`].
    AbortSeen {
        /// The ticket from [`Output::AwaitAbort`].
        ticket: Ticket,
    },
    /// The process and all its descendants have exited, and its reports were uploaded.
    Ended(ProcessExitEvent),
    /// The uploads caused by the exit are durable, or never will be. This is the last input.
    Closed,
}

/// How a process has ended.
#[derive(Debug)]
pub struct ProcessExitEvent {
    /// The ticket for the uploads that the exit causes.
    pub ticket: Ticket,
    /// How the process ended.
    pub end: ProcessEnd,
    /// Whether the process's worker killed it.
    pub killed: bool,
    /// The wall-clock time of the exit.
    pub at: Timestamp,
    /// The end of the process's output.
    pub output: String,
}

/// An action that a driver requests.
#[derive(Debug, PartialEq)]
pub enum Output {
    /// Answer a request.
    Answer(Ticket, Answer),
    /// Upload a record to the ledger, then answer with [`Input::Shipped`]. Payloads are not compressed yet.
    Ship(Ticket, LedgerUpload),
    /// A spec failed: find out whether the cluster answers, then answer with [`Input::ClusterChecked`].
    CheckCluster(Ticket),
    /// A group of specs was lost because the cluster is unreachable: wait until it is reachable again, then answer with
    /// [`Input::ClusterBack`].
    AwaitCluster(Ticket),
    /// The process was told to abort: answer with [`Input::AbortSeen`] when it has had enough time to notice.
    AwaitAbort(Ticket),
    /// A process other than the first has finished its suite: keep its report for process 1.
    KeepReport(Bytes),
    /// Answer process 1 with the merged reports of the other processes.
    GatherReports(Ticket),
    /// Send an event to the coordinator.
    News(ProcessEvent),
}

/// A record to write to the ledger.
#[derive(Debug, PartialEq, Eq)]
pub enum LedgerUpload {
    /// A spec's report.
    Report(Report),
    /// A suite node's report.
    SuiteNode(SuiteNode),
    /// A before-suite result that the suite's other processes need.
    Fact(SessionFact),
}
