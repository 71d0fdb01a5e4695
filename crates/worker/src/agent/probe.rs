//! Schedules cluster probes alongside the specs of Kubernetes' suite. A probe starts a few pods to run network checks,
//! and requirement checks, which test the other cluster features that specs depend on.
//!
//! A probe belongs to the suite process that starts it. Its pods are deleted before that process's exit is reported,
//! and before the process runs serial (or disruptive) specs. Serial specs wait for all other processes to exit, so they
//! never overlap with a probe. If a serial spec fails, the cluster is probed after the last serial spec.
//!
//! If a cluster's first specs are serial, they wait for the network checks to finish, because a broken network would
//! otherwise go unnoticed. Such a cluster skips the requirement checks: they cost too much CPU time on a host that
//! other clusters keep busy.
//!
//! Only conformance specs need the requirement checks. If no conformance spec is selected, these checks are deferred
//! until the first failure.
//!
//! An inconclusive probe gets more time while specs are running, or if a spec has failed. An overdue spec that depends
//! on the result triggers another probe.
//!
//! A short local run [defers](deferred) its first probe.
//!
//! On small nodes, a probe skips the checks whose pods do not fit alongside the specs. If a spec then fails, a full
//! probe follows the parallel specs. If the user requires a probe, it runs before the specs instead.

mod deferred;
mod job;
mod trigger;

use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use multibeam_evidence::cause::ProbeScope;
use multibeam_model::run::ProbeMode;
use multibeam_probe::spec_needs_network;
use multibeam_rt::tasks::SpawnBoxed as _;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

pub use self::deferred::{DeferredProbe, EvidenceFile, PendingProbe};
pub(super) use self::job::{ProbeJob, health_finding, warn_of_unmet_requirement};
pub(super) use self::trigger::ProbeHistory;
use self::trigger::ProbeTrigger;

/// The maximum number of probes per worker and target.
const MAX_PROBES: usize = 40;

/// How long a spec must run before it can trigger a probe.
const LATE_SPEC_THRESHOLD: Duration = Duration::from_secs(60);

/// How long a spec must run before a deferred probe's image is looked up, which the check of admission in a slow
/// spec's namespace needs.
const IMAGE_LOOKUP_DELAY: Duration = Duration::from_secs(10);

/// A run with at least this many parallel spec groups counts as long. It is probed from the start, and a cluster that
/// gets only serial specs can afford to wait for that.
const LONG_RUN_MIN_GROUPS: usize = 50;

/// The probes of one suite process.
#[derive(Debug, Default)]
pub(super) struct ProbeScheduler {
    /// The probe to run alongside specs. `None` if probing is off, or once the parallel specs have finished.
    job: Option<Arc<ProbeJob>>,
    /// The probe to run after the serial specs, if one of them fails.
    pub(super) job_after_serial: Option<Arc<ProbeJob>>,
    /// Set in a short run whose owner starts probes after its end.
    deferred: Option<DeferredProbe>,
    has_serial_failure: bool,
    /// Whether the user requires the result of the probe in progress. Only the first probe can be required.
    is_required: bool,
    /// Whether the process was assigned a parallel group.
    pub(super) had_parallel_group: bool,
    tasks: JoinSet<()>,
    control: watch::Sender<ProbeControl>,
}

/// What a failure asks of the probe.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProbeNeed {
    /// The checks that could explain it.
    pub(super) scope: Option<ProbeScope>,
    /// Whether it is part of a burst of failures, or an earlier finding has to be confirmed.
    pub(super) is_repeat_due: bool,
}

/// Flags that control a probe in progress.
#[derive(Clone, Copy, Debug, Default)]
struct ProbeControl {
    /// Whether the suite process has built its spec tree. Until then, the probe leaves the host's CPUs to that process.
    suite_started: bool,
    /// Whether the probe should end its checks now.
    stop: bool,
    /// Whether the probe should stop its requirement checks now, and finish only the network checks.
    stop_requirement_checks: bool,
    /// Whether the probe should return without waiting for its namespace to be deleted.
    skip_deletion_wait: bool,
    /// Whether the specs of the process wait for the probe.
    is_exclusive: bool,
    /// Whether serial specs are about to start.
    is_before_serial: bool,
}

impl ProbeControl {
    fn blocks_specs(&self) -> bool {
        self.is_exclusive || self.is_before_serial
    }
}

impl ProbeScheduler {
    /// Starts nothing yet. `job` is `None` if there is no cluster.
    pub(super) fn new(job: Option<ProbeJob>, deferred: Option<DeferredProbe>) -> Self {
        let is_enabled = |job: &ProbeJob| match job.mode() {
            ProbeMode::Off => false,
            ProbeMode::Warn => job.target.catalog.is_kubernetes(),
            // Try with any suite. The probe's pods need the agnhost image, and the user is warned if the suite does not
            // list it.
            ProbeMode::Require => true,
        };
        let job = job.filter(is_enabled).map(Arc::new);
        let may_defer =
            job.as_ref().is_some_and(|job| job.mode() == ProbeMode::Warn && !is_long_run(job));
        Self { job, deferred: if may_defer { deferred } else { None }, ..Self::default() }
    }

    /// Set as long as no probe for `job` is in progress or has had a result.
    fn deferred(&self, job: &ProbeJob) -> Option<&DeferredProbe> {
        let is_unprobed = job.target.probe_results.borrow().is_empty()
            && probe_history(job).is_empty_or_stopped();
        if is_unprobed { self.deferred.as_ref() } else { None }
    }

    /// Starts the initial probe if this is Ginkgo's process 1, unless this worker has already probed for the target.
    pub(super) fn on_process_start(&mut self) {
        let Some(job) = self.job.clone().filter(|job| job.process.number.is_first()) else {
            return;
        };
        if let Some(deferred) = &self.deferred {
            if deferred.claim_inspection() {
                let control = self.control.clone();
                self.tasks.spawn_boxed(async move { job.inspect(control).await });
            }
            return;
        }
        self.control.send_modify(|control| control.is_exclusive = job.mode() == ProbeMode::Require);
        if !self.start(job, ProbeTrigger::AtStart) {
            self.control.send_modify(|control| control.is_exclusive = false);
        }
    }

    /// Lets probes ask the suite for its images, now that the process has built its specs.
    pub(super) fn on_suite_start(&self) {
        self.control.send_modify(|control| control.suite_started = true);
    }

    /// Records that a spec has failed. From now on, a probe in progress continues after the last parallel spec ends.
    pub(super) fn on_spec_failure(&mut self) {
        self.has_serial_failure = self.job_after_serial.is_some();
        let Some(job) = self.job.clone() else { return };
        job.target.has_failures.store(true, Ordering::Relaxed);
        if job.defers_requirement_checks() && self.deferred(&job).is_none() {
            self.start(job, ProbeTrigger::DeferredChecks);
        }
    }

    /// Handles the report of a failure. Probes again if that is due, unless the last probe started recently, or serial
    /// specs have started.
    pub(super) fn on_failure_report(&mut self, need: ProbeNeed) {
        let Some(job) = self.job.as_ref().or(self.job_after_serial.as_ref()) else { return };
        // Also beside a probe in progress, which may have been told to stop.
        if let (Some(deferred), Some(scope)) = (&self.deferred, need.scope) {
            deferred.add(job, scope);
        }
        if need.is_repeat_due && self.deferred(job).is_none() {
            self.repeat(ProbeTrigger::ManyFailures);
        }
    }

    /// Starts a deferred first probe, once the run is long enough for it. `spec_time` is that of the running spec.
    pub(super) fn start_if_run_became_long(&mut self, spec_time: Duration) {
        let Some(job) = self.job.clone() else { return };
        let Some(deferred) = self.deferred(&job) else { return };
        if deferred.has_run_become_long() {
            let has_failures = job.target.has_failures.load(Ordering::Relaxed);
            let trigger = if has_failures {
                ProbeTrigger::DeferredChecks
            } else {
                ProbeTrigger::RunBecameLong
            };
            self.start(job, trigger);
        } else if spec_time >= IMAGE_LOOKUP_DELAY && deferred.claim_image_lookup() {
            let control = self.control.clone();
            self.tasks.spawn_boxed(async move { job.look_up_image(control).await });
        }
    }

    /// Probes again if the named spec is overdue, and requires a cluster feature that may be broken.
    pub(super) fn repeat_if_spec_overdue(&mut self, spec: &str, running_for: Duration) {
        let (Some(job), Some(late_for)) = (&self.job, running_for.checked_sub(LATE_SPEC_THRESHOLD))
        else {
            return;
        };
        let Some(since) = Instant::now().checked_sub(late_for) else { return };
        if !probe_history(job).is_idle_since(since)
            || job.target.confirmed_fault_blocking(spec).is_some()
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

    /// Starts a probe if one is due. Returns whether a probe was started.
    fn start(&mut self, job: Arc<ProbeJob>, trigger: ProbeTrigger) -> bool {
        let mut history = probe_history(&job);
        let is_first = history.is_empty();
        let Some(in_progress) = history.record_start_if_due(trigger, Instant::now()) else {
            return false;
        };
        self.is_required = trigger == ProbeTrigger::AtStart && job.mode() == ProbeMode::Require;
        let job = Arc::clone(&job);
        let control = self.control.clone();
        // A small cluster has capacity for only one probe, so a probe after the specs first waits for the earlier
        // probes.
        let earlier =
            (trigger == ProbeTrigger::AfterSpecs).then(|| std::mem::take(&mut self.tasks));
        self.tasks.spawn_boxed(async move {
            if let Some(mut earlier) = earlier {
                while earlier.join_next().await.is_some() {}
                control.send_modify(|control| control.is_exclusive = true);
            }
            job.run(trigger, is_first, control.clone()).await;
            if control.borrow().stop {
                probe_history(&job).record_stop();
            }
            drop(in_progress);
        });
        true
    }

    pub(super) fn can_probe_alongside_specs(&self) -> bool {
        self.job.is_some()
    }

    /// Called when the parallel specs of all processes have finished. A probe continues only if its result is needed.
    /// After a failure, the checks that were skipped for lack of pod capacity run now.
    pub(super) fn on_parallel_specs_done(&mut self, is_before_serial: bool) {
        self.control.send_modify(|control| control.is_before_serial = is_before_serial);
        let Some(job) = self.stop_unless_needed() else { return };
        self.job_after_serial = is_before_serial.then(|| Arc::clone(&job));
        let target = &job.target;
        let lacked_capacity = target.has_failures.load(Ordering::Relaxed)
            && target.probe_pods.lacked_capacity.swap(false, Ordering::Relaxed);
        // After the serial specs, a probe would be too late to explain a failure of a parallel one.
        let cannot_wait =
            is_before_serial && self.deferred(&job).is_some_and(DeferredProbe::is_pending);
        if lacked_capacity || cannot_wait {
            self.start(job, ProbeTrigger::AfterSpecs);
        }
    }

    /// Prevents further probes alongside specs, and stops the current one unless its result is needed. Returns the job
    /// on the first call only.
    fn stop_unless_needed(&mut self) -> Option<Arc<ProbeJob>> {
        let job = self.job.take()?;
        let begins_with_serial =
            self.control.borrow().is_before_serial && !self.had_parallel_group && is_long_run(&job);
        let has_failures = job.target.has_failures.load(Ordering::Relaxed);
        if !self.is_required && !has_failures {
            self.control.send_modify(|control| {
                control.stop_requirement_checks = true;
                control.stop |= !begins_with_serial;
            });
        }
        Some(job)
    }

    /// Called after the process has ended. Starts a probe if one of the process's serial specs has failed.
    pub(super) fn probe_after_serial_failure(&mut self) {
        if let Some(job) = self.job_after_serial.take()
            && self.has_serial_failure
            && self.deferred(&job).is_none()
        {
            self.control.send_modify(|control| {
                control.stop = false;
                control.stop_requirement_checks = false;
            });
            self.start(job, ProbeTrigger::AfterSpecs);
        }
    }

    /// Ends the checks of a probe now.
    pub(super) fn stop(&self) {
        self.control.send_modify(|control| control.stop = true);
    }

    /// Whether the next specs of the process must wait, because a probe still has resources in the cluster.
    pub(super) fn is_blocking_specs(&mut self) -> bool {
        while self.tasks.try_join_next().is_some() {}
        self.control.borrow().blocks_specs() && !self.tasks.is_empty()
    }

    /// Waits until [`Self::is_blocking_specs`] is false. Cancel safe.
    pub(super) async fn wait_until_unblocked(&mut self) {
        let mut control = self.control.subscribe();
        tokio::select! {
            () = async { while self.tasks.join_next().await.is_some() {} } => {}
            () = async { drop(control.wait_for(|control| !control.blocks_specs()).await) } => {}
        }
    }

    /// Waits until the pods of all probes are deleted. Cancel safe.
    pub(super) async fn finish(&mut self) {
        self.stop_unless_needed();
        self.control.send_modify(|control| control.skip_deletion_wait = true);
        // Ignore panics: a probe must never change a result.
        while self.tasks.join_next().await.is_some() {}
    }
}

fn is_long_run(job: &ProbeJob) -> bool {
    job.target.catalog.selected_groups().count() >= LONG_RUN_MIN_GROUPS
}

fn probe_history(job: &ProbeJob) -> MutexGuard<'_, ProbeHistory> {
    job.target.probe_history.lock().unwrap_or_else(PoisonError::into_inner)
}
