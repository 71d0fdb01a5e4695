//! Probes of the cluster beside the specs of Kubernetes' suite.
//!
//! A probe belongs to the suite process that starts it. It is removed before the end of that process is reported, and
//! before the serial specs of that process. Serial specs wait for the end of all other processes, so no probe is in
//! the cluster then. If one of them fails, the cluster is probed after the last one. Disruptive specs count as serial.
//!
//! A cluster that begins with its serial specs finishes the probe of its network first, or nothing would show that it is
//! sick. The trials cost too much CPU time on a host that other clusters keep busy.
//!
//! The trials are about conformance specs. If none is selected, they wait for the first failure.
//!
//! A probe that is inconclusive gets more time, as long as specs run beside it or one has failed. A late spec that needs
//! an answer begins another.
//!
//! On small nodes, a probe leaves out what does not fit beside the specs. If a spec then fails, a whole probe follows
//! the parallel specs. A required probe goes before them instead.

mod job;
mod trigger;

use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use multibeam_probe::{Mode, spec_needs_network};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

pub(super) use self::job::{ProbeJob, health_finding, warn_of_unmet_requirement};
pub(super) use self::trigger::ProbeHistory;
use self::trigger::ProbeTrigger;

/// How many probes a worker makes for a target.
const MAX_PROBES: usize = 40;

/// How long a spec runs before it can begin a probe.
const LATE_SPEC_THRESHOLD: Duration = Duration::from_secs(60);

/// From this many parallel groups on, a run is long enough to wait for the probe of a cluster that gets none of them.
const LONG_RUN_MIN_GROUPS: usize = 50;

/// The probes of one suite process.
#[derive(Debug, Default)]
pub(super) struct ProbeScheduler {
    /// What to probe; `None` if the process makes no probes, or no more.
    job: Option<Arc<ProbeJob>>,
    /// What to probe after the serial specs, if one of them fails.
    pub(super) job_after_serial: Option<Arc<ProbeJob>>,
    has_serial_failure: bool,
    /// Whether the user requires the answer of the probe in progress. That holds only for the first one.
    is_required: bool,
    /// Whether the process was assigned a parallel group.
    pub(super) had_parallel_group: bool,
    tasks: JoinSet<()>,
    control: watch::Sender<ProbeControl>,
}

/// What is asked of a probe that is in progress.
#[derive(Clone, Copy, Debug, Default)]
struct ProbeControl {
    /// Whether the suite process has built its specs. Until then it needs the processors.
    suite_started: bool,
    /// Whether the probe should end its checks now.
    stop: bool,
    /// Whether the probe should end its trials of needs now, and only finish with the network.
    stop_requirement_checks: bool,
    /// Whether the probe should not wait until its namespace is gone.
    skip_deletion_wait: bool,
    /// Whether the specs of the process wait for the probe.
    is_exclusive: bool,
    /// Whether serial specs are about to begin.
    is_before_serial: bool,
}

impl ProbeControl {
    fn blocks_specs(&self) -> bool {
        self.is_exclusive || self.is_before_serial
    }
}

impl ProbeScheduler {
    /// Starts nothing yet. There is no job without a cluster.
    pub(super) fn new(job: Option<ProbeJob>) -> Self {
        let is_enabled = |job: &ProbeJob| match job.mode() {
            Mode::Off => false,
            Mode::Warn => job.target.catalog.is_kubernetes(),
            // Another suite may list the image too. If it does not, the user is told.
            Mode::Require => true,
        };
        Self { job: job.filter(is_enabled).map(Arc::new), ..Self::default() }
    }

    /// The process has started. The first one of a session probes, unless this worker has done so for the target.
    pub(super) fn on_process_start(&mut self) {
        let Some(job) = self.job.clone().filter(|job| job.process.number.is_first()) else {
            return;
        };
        self.control.send_modify(|control| control.is_exclusive = job.mode() == Mode::Require);
        if !self.start(job, ProbeTrigger::AtStart) {
            self.control.send_modify(|control| control.is_exclusive = false);
        }
    }

    /// Lets probes ask the suite for its images, now that the process has built its specs.
    pub(super) fn on_suite_start(&self) {
        self.control.send_modify(|control| control.suite_started = true);
    }

    /// Records that a spec has failed. So a probe that is in progress is no longer stopped when the last parallel spec
    /// ends.
    pub(super) fn note_failure(&mut self) {
        self.has_serial_failure = self.job_after_serial.is_some();
        let Some(job) = self.job.clone() else { return };
        job.target.has_failures.store(true, Ordering::Relaxed);
        if job.defers_requirement_checks() {
            self.start(job, ProbeTrigger::DeferredChecks);
        }
    }

    /// Probes again, unless the last probe has only just begun, or serial specs have.
    pub(super) fn repeat_after_failures(&mut self) {
        self.repeat(ProbeTrigger::ManyFailures);
    }

    /// Probes again if the spec with this name is late, and needs something that may be broken.
    pub(super) fn repeat_if_late(&mut self, spec: &str, running_for: Duration) {
        let (Some(job), Some(late_for)) = (&self.job, running_for.checked_sub(LATE_SPEC_THRESHOLD))
        else {
            return;
        };
        let Some(since) = Instant::now().checked_sub(late_for) else { return };
        if !probe_history(job).is_idle_since(since) || job.target.proven_blocker_of(spec).is_some()
        {
            return;
        }
        let uses_network = spec_needs_network(spec);
        let needs_requirement_checks = job.target.has_unchecked_requirement(spec);
        let was_inconclusive =
            job.target.probe_results.borrow().last().is_none_or(|last| !last.doubts.is_empty());
        let is_unresolved = needs_requirement_checks || uses_network && was_inconclusive;
        if is_unresolved || uses_network {
            self.repeat(ProbeTrigger::LateSpec { since, is_unresolved, needs_requirement_checks });
        }
    }

    fn repeat(&mut self, trigger: ProbeTrigger) {
        let Some(job) = self.job.clone() else { return };
        self.control.send_modify(|control| control.is_exclusive = false);
        if job.target.probe_results.borrow().len() < MAX_PROBES {
            self.start(job, trigger);
        }
    }

    /// Starts a probe if it is due. Returns whether it was.
    fn start(&mut self, job: Arc<ProbeJob>, trigger: ProbeTrigger) -> bool {
        let mut history = probe_history(&job);
        let is_first = history.is_empty();
        let Some(in_progress) = history.add_if_due(trigger, Instant::now()) else { return false };
        self.is_required = trigger == ProbeTrigger::AtStart && job.mode() == Mode::Require;
        let (job, control) = (Arc::clone(&job), self.control.clone());
        // Only one probe at a time fits a small cluster.
        let earlier =
            (trigger == ProbeTrigger::AfterSpecs).then(|| std::mem::take(&mut self.tasks));
        self.tasks.spawn(async move {
            if let Some(mut earlier) = earlier {
                while earlier.join_next().await.is_some() {}
                control.send_modify(|control| control.is_exclusive = true);
            }
            job.run(trigger, is_first, control.clone()).await;
            if control.borrow().stop {
                probe_history(&job).note_stop();
            }
            drop(in_progress);
        });
        true
    }

    /// Whether the process may still probe beside its specs.
    pub(super) fn can_start_more(&self) -> bool {
        self.job.is_some()
    }

    /// The parallel specs are over, also those of the other processes. A probe goes on only if somebody needs its answer,
    /// and then makes up for what it has left to the specs.
    pub(super) fn on_parallel_specs_done(&mut self, is_before_serial: bool) {
        self.control.send_modify(|control| control.is_before_serial = is_before_serial);
        let Some(job) = self.stop_unless_needed() else { return };
        self.job_after_serial = is_before_serial.then(|| Arc::clone(&job));
        let target = &job.target;
        if target.has_failures.load(Ordering::Relaxed)
            && target.probe_pods.lacked_capacity.swap(false, Ordering::Relaxed)
        {
            self.start(job, ProbeTrigger::AfterSpecs);
        }
    }

    /// Begins no further probe beside specs. Returns the job, unless that was done before.
    fn stop_unless_needed(&mut self) -> Option<Arc<ProbeJob>> {
        let job = self.job.take()?;
        let begins_with_serial = self.control.borrow().is_before_serial
            && !self.had_parallel_group
            && job.target.catalog.selected_groups().count() >= LONG_RUN_MIN_GROUPS;
        let has_failures = job.target.has_failures.load(Ordering::Relaxed);
        if !self.is_required && !has_failures {
            self.control.send_modify(|control| {
                control.stop_requirement_checks = true;
                control.stop |= !begins_with_serial;
            });
        }
        Some(job)
    }

    /// Probes after the end of a process in which a serial spec has failed.
    pub(super) fn probe_after_serial_failure(&mut self) {
        if let Some(job) = self.job_after_serial.take().filter(|_| self.has_serial_failure) {
            self.control.send_modify(|control| {
                (control.stop, control.stop_requirement_checks) = (false, false)
            });
            self.start(job, ProbeTrigger::AfterSpecs);
        }
    }

    /// Ends the checks of a probe now.
    pub(super) fn stop(&self) {
        self.control.send_modify(|control| control.stop = true);
    }

    /// Whether the next specs of the process have to wait, because something of a probe is in the cluster.
    pub(super) fn is_blocking_specs(&mut self) -> bool {
        while self.tasks.try_join_next().is_some() {}
        self.control.borrow().blocks_specs() && !self.tasks.is_empty()
    }

    /// Waits until [`Self::is_blocking_specs`] is false. This can be dropped and called again.
    pub(super) async fn wait_until_unblocked(&mut self) {
        let mut control = self.control.subscribe();
        tokio::select! {
            () = async { while self.tasks.join_next().await.is_some() {} } => {}
            () = async { drop(control.wait_for(|control| !control.blocks_specs()).await) } => {}
        }
    }

    /// Waits until the pods of all probes are deleted. This can be dropped and called again.
    pub(super) async fn finish(&mut self) {
        self.stop_unless_needed();
        self.control.send_modify(|control| control.skip_deletion_wait = true);
        // Not even a panic of a probe changes a result.
        while self.tasks.join_next().await.is_some() {}
    }
}

fn probe_history(job: &ProbeJob) -> MutexGuard<'_, ProbeHistory> {
    job.target.probe_history.lock().unwrap_or_else(PoisonError::into_inner)
}
