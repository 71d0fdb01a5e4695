//! The inputs and outputs of a driver.

use bytes::Bytes;
use multibeam_ginkgo::protocol::{Answer, Request};
use multibeam_model::Timestamp;
use multibeam_model::command::{Reply, Report, SuiteNode};
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact};
use multibeam_model::outcome::ProcessEnd;

/// Identifies a request that waits for its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(pub u64);

/// Something that a driver has to know.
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
    /// A fact of the session is in the ledger.
    Fact(SessionFact),
    /// The worker shuts down and interrupts the process. Specs that end because of that have no result.
    Leave,
    /// A shipment is durable, or was permanently refused.
    Shipped {
        /// The ticket.
        ticket: Ticket,
        /// The ledger's reply.
        reply: Reply,
    },
    /// The answer to [`Output::CheckCluster`].
    ClusterChecked {
        /// The ticket.
        ticket: Ticket,
        /// Whether the API server could not be reached several times in a row.
        unreachable: bool,
    },
    /// The answer to [`Output::AwaitCluster`]: the API server answers again.
    ClusterBack {
        /// The ticket.
        ticket: Ticket,
    },
    /// The answer to [`Output::AwaitAbort`].
    AbortSeen {
        /// The ticket.
        ticket: Ticket,
    },
    /// The process and all its descendants are gone, and what it has reported was shipped.
    Ended(ProcessExitEvent),
    /// What was shipped because of that is durable, or never will be. This is the last input.
    Closed,
}

/// How a process has ended.
#[derive(Debug)]
pub struct ProcessExitEvent {
    /// Identifies what is shipped because of the process's end.
    pub ticket: Ticket,
    /// How the process ended.
    pub end: ProcessEnd,
    /// Whether the process's worker killed it.
    pub killed: bool,
    /// When, by the wall clock.
    pub at: Timestamp,
    /// The end of the process's output.
    pub output: String,
}

/// Something that a driver asks for.
#[derive(Debug, PartialEq)]
pub enum Output {
    /// Answer a request.
    Answer(Ticket, Answer),
    /// Make something durable, then answer with [`Input::Shipped`]. Payloads are not compressed yet.
    Ship(Ticket, Shipment),
    /// A spec failed: find out whether the cluster answers, then answer with [`Input::ClusterChecked`].
    CheckCluster(Ticket),
    /// A group was lost because the cluster does not answer: answer with [`Input::ClusterBack`] when it does
    /// again.
    AwaitCluster(Ticket),
    /// The process was told to abort: answer with [`Input::AbortSeen`] when it has had enough time to notice.
    AwaitAbort(Ticket),
    /// A process other than the first has finished its suite: keep its report for process 1.
    KeepReport(Bytes),
    /// Answer process 1 with the sum of the reports that were kept for its session.
    GatherReports(Ticket),
    /// Tell the coordinator.
    News(ProcessEvent),
}

/// What goes to the ledger.
#[derive(Debug, PartialEq, Eq)]
pub enum Shipment {
    /// A spec's report.
    Report(Report),
    /// A suite node's report.
    SuiteNode(SuiteNode),
    /// A fact of the session.
    Fact(SessionFact),
}
