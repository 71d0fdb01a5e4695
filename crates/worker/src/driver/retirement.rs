//! Retires a suite process: lets it finish its current spec group and exit. This is needed when the coordinator orders
//! a hung spec stopped, but the spec turns out not to hang.
//!
//! The order may arrive after the spec has ended, for example if the worker was paused. An interrupt would then hit
//! another spec. But the coordinator expects the process to exit, so it gets no further group. Process 1 would continue
//! with its serial specs, so it is told to abort between two groups: Ginkgo polls for that before each spec.

use multibeam_model::link::ProcessEvent;

use super::{Driver, ExpectedSpec, Output};

/// The progress of a process's retirement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Retirement {
    #[default]
    NotRetiring,
    /// The process finishes the group that it runs.
    Finishing,
    /// The process starts no further group.
    Done,
}

impl Retirement {
    pub(super) fn on_report(&mut self, ends_group: bool) {
        if *self == Self::Finishing && ends_group {
            *self = Self::Done;
        }
    }
}

impl Driver {
    /// Lets the process finish its current group, and start no other.
    pub(crate) fn exit_after_current_group(&mut self, out: &mut Vec<Output>) {
        let is_running = self.parallel.is_running() || self.serial.is_running();
        self.retirement = if is_running { Retirement::Finishing } else { Retirement::Done };
        for attempt in self.parallel.drain_queue() {
            self.output_queue.emit(ProcessEvent::NotRun { attempt }, out);
        }
        out.extend(self.parallel.close_queue());
    }

    /// The spec that the process runs, or is about to.
    pub(crate) fn running_spec(&self) -> Option<&ExpectedSpec> {
        self.running_group()?.spec()
    }

    /// The serial spec that the process runs, or is about to.
    pub(crate) fn running_serial_spec(&self) -> Option<&ExpectedSpec> {
        self.serial.running_group()?.spec()
    }

    /// Whether the process must be told to abort. An interrupted process must not, or it would skip its clean-up.
    pub(super) fn must_abort_between_groups(&self) -> bool {
        self.retirement == Retirement::Done
            && self.process.number.is_first()
            && self.stop_mode.is_none()
    }

    pub(super) fn is_between_groups(&self) -> bool {
        !self.parallel.is_running() && self.serial.is_between_groups()
    }
}
