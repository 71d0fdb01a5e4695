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
mod occasion;

use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use multibeam_probe::{Mode, needs_network};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

pub(super) use self::job::{Job, finding_of, warn_of};
pub(super) use self::occasion::Begun;
use self::occasion::Occasion;

/// How many probes a worker makes for a target.
const MAX_PROBES: usize = 40;

/// How long a spec runs before it can begin a probe.
const LATE: Duration = Duration::from_secs(60);

/// From this many parallel groups on, a run is long enough to wait for the probe of a cluster that gets none of them.
const MANY_GROUPS: usize = 50;

/// The probes of one suite process.
#[derive(Debug, Default)]
pub(super) struct Probes {
    /// What to probe; `None` if the process makes no probes, or no more.
    job: Option<Arc<Job>>,
    /// What to probe after the serial specs, if one of them fails.
    pub(super) after_serial: Option<Arc<Job>>,
    has_serial_failure: bool,
    /// Whether the user requires the answer of the probe in progress. That holds only for the first one.
    is_required: bool,
    /// Whether the process was assigned a parallel group.
    pub(super) has_had_group: bool,
    tasks: JoinSet<()>,
    asked: watch::Sender<Asked>,
}

/// What is asked of a probe that is in progress.
#[derive(Clone, Copy, Debug, Default)]
struct Asked {
    /// Whether the suite process has built its specs. Until then it needs the processors.
    go: bool,
    /// Whether the probe should end its checks now.
    stop: bool,
    /// Whether the probe should end its trials of needs now, and only finish with the network.
    stop_trials: bool,
    /// Whether the probe should not wait until its namespace is gone.
    hurry: bool,
    /// Whether the specs of the process wait for the probe.
    is_alone: bool,
    /// Whether serial specs are about to begin.
    is_before_serial: bool,
}

impl Asked {
    fn holds_specs(&self) -> bool {
        self.is_alone || self.is_before_serial
    }
}

impl Probes {
    /// Starts nothing yet. There is no job without a cluster.
    pub(super) fn new(job: Option<Job>) -> Self {
        let is_wanted = |job: &Job| match job.mode() {
            Mode::Off => false,
            Mode::Warn => job.target.catalog.is_kubernetes(),
            // Another suite may list the image too. If it does not, the user is told.
            Mode::Require => true,
        };
        Self { job: job.filter(is_wanted).map(Arc::new), ..Self::default() }
    }

    /// The process has started. The first one of a session probes, unless this worker has done so for the target.
    pub(super) fn begin(&mut self) {
        let Some(job) = self.job.clone().filter(|job| job.process.number.is_first()) else {
            return;
        };
        self.asked.send_modify(|asked| asked.is_alone = job.mode() == Mode::Require);
        if !self.start(job, Occasion::AtStart) {
            self.asked.send_modify(|asked| asked.is_alone = false);
        }
    }

    /// Lets probes ask the suite for its images, now that the process has built its specs.
    pub(super) fn suite_has_begun(&self) {
        self.asked.send_modify(|asked| asked.go = true);
    }

    /// Records that a spec has failed. So a probe that is in progress is no longer stopped when the last parallel spec
    /// ends.
    pub(super) fn note_failure(&mut self) {
        self.has_serial_failure = self.after_serial.is_some();
        let Some(job) = self.job.clone() else { return };
        job.target.has_failures.store(true, Ordering::Relaxed);
        if job.defers_trials() {
            self.start(job, Occasion::DeferredTrials);
        }
    }

    /// Probes again, unless the last probe has only just begun, or serial specs have.
    pub(super) fn again(&mut self) {
        self.repeat(Occasion::ManyFailures);
    }

    /// Probes again if the spec with this name is late, and needs something that may be broken.
    pub(super) fn check_on(&mut self, spec: &str, running_for: Duration) {
        let (Some(job), Some(late_for)) = (&self.job, running_for.checked_sub(LATE)) else {
            return;
        };
        let Some(since) = Instant::now().checked_sub(late_for) else { return };
        if !begun_probes(job).is_idle_since(since) || job.target.proven_blocker_of(spec).is_some() {
            return;
        }
        let is_network = needs_network(spec);
        let needs_trials = job.target.has_unchecked_need(spec);
        let has_doubts =
            job.target.probed.borrow().last().is_none_or(|last| !last.doubts.is_empty());
        let is_open = needs_trials || is_network && has_doubts;
        if is_open || is_network {
            self.repeat(Occasion::LateSpec { since, is_open, needs_trials });
        }
    }

    fn repeat(&mut self, occasion: Occasion) {
        let Some(job) = self.job.clone() else { return };
        self.asked.send_modify(|asked| asked.is_alone = false);
        if job.target.probed.borrow().len() < MAX_PROBES {
            self.start(job, occasion);
        }
    }

    /// Starts a probe if it is due. Returns whether it was.
    fn start(&mut self, job: Arc<Job>, occasion: Occasion) -> bool {
        let mut begun = begun_probes(&job);
        let is_first = begun.is_empty();
        let Some(in_progress) = begun.add_if_due(occasion, Instant::now()) else { return false };
        self.is_required = occasion == Occasion::AtStart && job.mode() == Mode::Require;
        let (job, asked) = (Arc::clone(&job), self.asked.clone());
        // Only one probe at a time fits a small cluster.
        let earlier = (occasion == Occasion::AfterSpecs).then(|| std::mem::take(&mut self.tasks));
        self.tasks.spawn(async move {
            if let Some(mut earlier) = earlier {
                while earlier.join_next().await.is_some() {}
                asked.send_modify(|asked| asked.is_alone = true);
            }
            job.run(occasion, is_first, asked.clone()).await;
            if asked.borrow().stop {
                begun_probes(&job).note_stop();
            }
            drop(in_progress);
        });
        true
    }

    /// Whether the process may still probe beside its specs.
    pub(super) fn is_open(&self) -> bool {
        self.job.is_some()
    }

    /// The parallel specs are over, also those of the other processes. A probe goes on only if somebody needs its answer,
    /// and then makes up for what it has left to the specs.
    pub(super) fn close(&mut self, is_before_serial: bool) {
        self.asked.send_modify(|asked| asked.is_before_serial = is_before_serial);
        let Some(job) = self.stop_unless_needed() else { return };
        self.after_serial = is_before_serial.then(|| Arc::clone(&job));
        let target = &job.target;
        if target.has_failures.load(Ordering::Relaxed)
            && target.own_pods.were_too_many.swap(false, Ordering::Relaxed)
        {
            self.start(job, Occasion::AfterSpecs);
        }
    }

    /// Begins no further probe beside specs. Returns the job, unless that was done before.
    fn stop_unless_needed(&mut self) -> Option<Arc<Job>> {
        let job = self.job.take()?;
        let begins_with_serial = self.asked.borrow().is_before_serial
            && !self.has_had_group
            && job.target.catalog.selected_groups().count() >= MANY_GROUPS;
        let has_failures = job.target.has_failures.load(Ordering::Relaxed);
        if !self.is_required && !has_failures {
            self.asked.send_modify(|asked| {
                asked.stop_trials = true;
                asked.stop |= !begins_with_serial;
            });
        }
        Some(job)
    }

    /// Probes after the end of a process in which a serial spec has failed.
    pub(super) fn explain_serial_failures(&mut self) {
        if let Some(job) = self.after_serial.take().filter(|_| self.has_serial_failure) {
            self.asked.send_modify(|asked| (asked.stop, asked.stop_trials) = (false, false));
            self.start(job, Occasion::AfterSpecs);
        }
    }

    /// Ends the checks of a probe now.
    pub(super) fn stop(&self) {
        self.asked.send_modify(|asked| asked.stop = true);
    }

    /// Whether the next specs of the process have to wait, because something of a probe is in the cluster.
    pub(super) fn is_in_the_way(&mut self) -> bool {
        while self.tasks.try_join_next().is_some() {}
        self.asked.borrow().holds_specs() && !self.tasks.is_empty()
    }

    /// Waits until [`Self::is_in_the_way`] is false. This can be dropped and called again.
    pub(super) async fn out_of_the_way(&mut self) {
        let mut asked = self.asked.subscribe();
        tokio::select! {
            () = async { while self.tasks.join_next().await.is_some() {} } => {}
            () = async { drop(asked.wait_for(|asked| !asked.holds_specs()).await) } => {}
        }
    }

    /// Waits until the pods of all probes are deleted. This can be dropped and called again.
    pub(super) async fn end(&mut self) {
        self.stop_unless_needed();
        self.asked.send_modify(|asked| asked.hurry = true);
        // Not even a panic of a probe changes a result.
        while self.tasks.join_next().await.is_some() {}
    }
}

fn begun_probes(job: &Job) -> MutexGuard<'_, Begun> {
    job.target.begun_probes.lock().unwrap_or_else(PoisonError::into_inner)
}
