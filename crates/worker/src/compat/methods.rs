//! Keeps the released names of renamed methods working.

use std::io;
use std::time::Duration;

use multibeam_ginkgo::protocol::MessageError;
use multibeam_model::GroupId;
use tokio::sync::{mpsc, watch};

use crate::driver::SuiteMap;
use crate::guard::clock::BootMillis;
use crate::metrics::{CoordinatorConnection, WorkerMetrics};
use crate::spool::OutputLoss;
use crate::suite::process::{GuardProgram, SuiteProcessHandle};
use crate::suite::server::{Server, Urls};

impl SuiteMap {
    /// The index of a serial group in the serial list. Serial groups are numbered after the parallel ones.
    #[must_use]
    pub fn serial_place(&self, group: GroupId) -> Option<usize> {
        self.serial_index(group)
    }
}

impl BootMillis {
    /// The time from `now` until this moment; zero if it has passed.
    pub fn until(self, now: Self) -> Duration {
        self.saturating_duration_since(now)
    }
}

impl WorkerMetrics {
    /// Subscribes to the state of the coordinator connection.
    #[must_use]
    pub fn coordinator(&self) -> watch::Receiver<CoordinatorConnection> {
        self.watch_coordinator()
    }
}

impl GuardProgram {
    /// Uses the current binary. Its `main` must pass its arguments to [`crate::guard::main`] if the first one is
    /// `GUARD_COMMAND` or `EXEC_COMMAND`.
    pub fn this_program() -> io::Result<Self> {
        Self::current_exe()
    }
}

impl SuiteProcessHandle {
    /// Watches how much of the process's output has been dropped. The amount is final only once the process has exited.
    pub fn loss(&self) -> watch::Receiver<Option<OutputLoss>> {
        self.watch_output_loss()
    }
}

impl Server {
    /// Subscribes to errors about invalid messages. Such messages then get no answer, so that their process waits until
    /// it is killed. Without a subscriber they get an error status.
    pub fn refusals(&mut self) -> mpsc::Receiver<MessageError> {
        self.subscribe_message_errors()
    }
}

impl Urls {
    /// The URL of a process, without a slash at the end.
    pub fn of(&self, process: u32) -> String {
        self.for_process(process)
    }
}
