//! Probes of the cluster beside the specs of Kubernetes' suite.
//!
//! A probe belongs to the suite process that starts it. It is removed before the end of that process is reported, and
//! before the serial specs of that process. Serial specs wait for the end of all other processes, so no probe is in
//! the cluster then. If one of them fails, the cluster is probed after the last one.

use std::io::Read as _;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use futures::future::join;
use multibeam_ginkgo::argv::given::value_of;
use multibeam_kubernetes::checkup::{read_needs, try_needs};
use multibeam_kubernetes::probe::{ProbeSettings, probe};
use multibeam_kubernetes::{Cluster, PullSecret};
use multibeam_model::link::{ProcessNews, WorkerMessage};
use multibeam_model::{ProcessId, RunId};
use multibeam_probe::needs::{Checkup, Unmet};
use multibeam_probe::{Mode, Observations, Probed, agnhost, diagnose, doubts, untried};
use multibeam_rt::clock::wall_ns;
use multibeam_text::count;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::host::is_kubernetes;
use super::lease;
use super::target::{REPO_LIST_VARIABLE, Target};
use super::tell::RemarkSender;
use crate::suite::process::{GuardProgram, Launch, spawn};

/// How long a check has to fail. A cluster is never as busy as at the beginning of a run.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);

/// When a probe ends in any case.
const DEADLINE: Duration = Duration::from_secs(90);

/// The least time between the beginnings of two probes of a target.
const SPACING: Duration = Duration::from_secs(120);

/// How many probes a worker makes for a target.
const MAX_PROBES: usize = 20;

/// How long serial specs wait for the empty namespace to go.
const REMOVAL: Duration = Duration::from_secs(20);

/// How long the suite may take to list its images.
const LISTING: Duration = Duration::from_secs(30);

/// How much is read of that list, and of the file with logins.
const READ: u64 = 4 << 20;

/// What a probe needs.
#[derive(Clone, Debug)]
pub(super) struct Job {
    pub(super) run: RunId,
    pub(super) process: ProcessId,
    pub(super) target: Arc<Target>,
    pub(super) cluster: Cluster,
    pub(super) guard: GuardProgram,
    /// The directory of the process.
    pub(super) directory: PathBuf,
    pub(super) remarks: RemarkSender,
    pub(super) news: mpsc::Sender<WorkerMessage>,
}

/// The probes of one suite process.
#[derive(Debug, Default)]
pub(super) struct Probes {
    /// What to probe; `None` if the process makes no probes, or no more.
    job: Option<Arc<Job>>,
    /// What to probe after the serial specs, if one of them fails.
    pub(super) after_serial: Option<Arc<Job>>,
    has_serial_failure: bool,
    tasks: JoinSet<()>,
    asked: watch::Sender<Asked>,
    /// Whether serial specs are about to begin.
    is_before_serial: bool,
}

/// What is asked of a probe that is under way.
#[derive(Clone, Copy, Debug, Default)]
struct Asked {
    /// Whether the suite process has built its specs. Until then it needs the processors.
    go: bool,
    /// Whether the probe should end its checks now.
    stop: bool,
    /// Whether the probe should not wait until its namespace is gone.
    hurry: bool,
}

impl Probes {
    /// Starts nothing yet. There is no job without a cluster.
    pub(super) fn new(job: Option<Job>) -> Self {
        let is_wanted = |job: &Job| match job.mode() {
            Mode::Off => false,
            Mode::Warn => is_kubernetes(&job.target.catalog),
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
        self.start(job, true, |last| last.is_none());
    }

    /// Lets probes ask the suite for its images, now that the process has built its specs.
    pub(super) fn suite_has_begun(&self) {
        self.asked.send_modify(|asked| asked.go = true);
    }

    /// Records that a spec has failed. So a probe that is under way is no longer stopped when the last parallel spec
    /// ends.
    pub(super) fn note_failure(&mut self) {
        self.has_serial_failure = self.after_serial.is_some();
        if let Some(job) = &self.job {
            job.target.has_failures.store(true, Ordering::Relaxed);
        }
    }

    /// Probes again, unless the last probe has only just begun, or serial specs have.
    pub(super) fn again(&mut self) {
        let Some(job) = self.job.clone() else { return };
        let is_left = job.target.probed.borrow().len() < MAX_PROBES;
        self.start(job, false, |last| is_left && last.is_none_or(|last| last.elapsed() >= SPACING));
    }

    /// `is_start` says that no spec of the session has run yet.
    fn start(
        &mut self,
        job: Arc<Job>,
        is_start: bool,
        is_due: impl FnOnce(Option<Instant>) -> bool,
    ) {
        let mut last = job.target.last_probe.lock().unwrap_or_else(PoisonError::into_inner);
        if is_due(*last) {
            let is_first = last.replace(Instant::now()).is_none();
            let (job, asked) = (Arc::clone(&job), self.asked.subscribe());
            self.tasks.spawn(async move { job.run(is_first, is_start, asked).await });
        }
    }

    /// The parallel specs are over. A probe goes on only if somebody needs its answer.
    pub(super) fn close(&mut self, is_before_serial: bool) {
        self.is_before_serial = is_before_serial;
        let Some(job) = self.job.take() else { return };
        self.after_serial = is_before_serial.then(|| Arc::clone(&job));
        if job.mode() != Mode::Require && !job.target.has_failures.load(Ordering::Relaxed) {
            self.stop();
        }
    }

    /// Probes after the end of a process in which a serial spec has failed.
    pub(super) fn explain_serial_failures(&mut self) {
        if let Some(job) = self.after_serial.take().filter(|_| self.has_serial_failure) {
            self.asked.send_modify(|asked| asked.stop = false);
            self.start(job, false, |_| true);
        }
    }

    /// Ends the checks of a probe now.
    pub(super) fn stop(&self) {
        self.asked.send_modify(|asked| asked.stop = true);
    }

    /// Whether serial specs have to wait, because something of a probe is in the cluster.
    pub(super) fn holds_serial_specs(&mut self) -> bool {
        while self.tasks.try_join_next().is_some() {}
        self.is_before_serial && !self.tasks.is_empty()
    }

    /// Waits until the pods of all probes are deleted. This can be dropped and called again.
    pub(super) async fn end(&mut self) {
        self.close(false);
        self.asked.send_modify(|asked| asked.hurry = true);
        // Not even a panic of a probe changes a result.
        while self.tasks.join_next().await.is_some() {}
    }
}

impl Job {
    fn mode(&self) -> Mode {
        Mode::of(&self.target.suite.env)
    }

    async fn run(&self, is_first: bool, is_start: bool, asked: watch::Receiver<Asked>) {
        let until =
            async |is_asked: fn(&Asked) -> bool| drop(asked.clone().wait_for(is_asked).await);
        // The cluster is read while the suite starts, before specs can change it.
        let read = read_needs(&self.cluster, self.target.catalog.suite_version.clone(), is_start);
        let settings = async {
            until(|asked| asked.go || asked.hurry).await;
            self.settings().await
        };
        let (settings, read) = tokio::select! {
            both = join(settings, read) => both,
            () = until(|asked| asked.stop) => return,
        };
        let Some(settings) = settings else {
            if is_first && self.mode() == Mode::Require {
                self.tell(&Observations::none("the suite lists no agnhost image".into()), true)
                    .await;
            }
            return;
        };
        let _ = self.target.agnhost.set(settings.image.clone());
        self.tell_needs(read, false).await;
        let network = async {
            let probed = probe(&self.cluster, &settings, until(|asked| asked.stop)).await;
            if !probed.is_stopped || !diagnose(&probed.seen).is_empty() {
                self.tell(&probed.seen, is_first).await;
            }
            probed
        };
        let needs = async {
            let tried = try_needs(&self.cluster, &settings, until(|asked| asked.stop)).await;
            self.tell_needs(tried.checkup.clone(), is_first && self.mode() == Mode::Require).await;
            tried
        };
        let (probed, tried) = join(network, needs).await;
        tokio::select! {
            biased;
            () = until(|asked| asked.hurry) => {}
            _ = join(probed.left_after(REMOVAL), tried.left_after(REMOVAL)) => {}
        }
    }

    /// Keeps a checkup, and warns of what the selected specs lack. If `is_required`, that ends the target.
    async fn tell_needs(&self, mut checkup: Checkup, mut is_required: bool) {
        for text in checkup
            .unmet
            .iter_mut()
            .map(|unmet| &mut unmet.proof)
            .chain(checkup.untried.values_mut())
        {
            *text = self.target.redactor.redact(text).into_owned();
        }
        tracing::info!(cluster = self.cluster.name(), untried = ?checkup.untried, "a checkup has ended");
        self.target.checkups.send_modify(|all| all.push(checkup.clone()));
        for unmet in &checkup.unmet {
            let Some(need) = unmet.need() else { continue };
            warn_of(unmet, &self.target, self.cluster.name(), &self.remarks).await;
            if is_required && need.fields.is_empty() && self.target.specs_with(need) > 0 {
                self.end_target(&need.fault, &unmet.proof).await;
                is_required = false;
            }
        }
    }

    async fn end_target(&self, fault: &str, proof: &str) {
        let message = format!("cluster {} is not ready: {fault} ({proof})", self.cluster.name());
        let (run, process, news) =
            (self.run.clone(), self.process, ProcessNews::Mismatch { message });
        let _ = self.news.send(WorkerMessage::Process { run, process, news }).await;
    }

    /// Keeps what a probe has found, shows it, and ends the target if it has to.
    async fn tell(&self, seen: &Observations, is_first: bool) {
        let is_required = is_first && self.mode() == Mode::Require;
        let at = u64::try_from(wall_ns() / 1_000_000).unwrap_or_default();
        let found = Probed { at, faults: diagnose(seen), doubts: doubts(seen) };
        self.target.probed.send_modify(|all| all.push(found.clone()));
        let cluster = self.cluster.name();
        tracing::info!(cluster, faults = found.faults.len(), doubts = ?found.doubts, "a probe has ended");
        let faults = Vec::from_iter(found.faults.iter().filter(|fault| !fault.is_minor));
        for fault in &faults {
            // Without the proof, which varies: the same warning is shown only once.
            let (what, specs, advice) = (fault.headline(), &fault.specs, &fault.advice);
            self.remarks
                .warn(format!("probe of {cluster}: {what}, so {specs} (hint: {advice})"))
                .await;
        }
        // A slow cluster is worth a warning only to those who rely on the probe.
        let doubts = if is_required { found.doubts.clone() } else { untried(seen) };
        if is_first && !doubts.is_empty() {
            self.remarks.warn(format!("probe of {cluster}: {}", doubts.join("; "))).await;
        }
        if let Some(fault) = faults.first().filter(|_| is_required) {
            self.end_target(&fault.what, &fault.proof).await;
        }
    }

    /// Asks the suite for its images, one in each line, with the mirror that its specs use.
    pub(super) async fn images(&self) -> Option<&str> {
        if let Some(images) = self.target.images.get() {
            return Some(images);
        }
        let Target { binary, directory, suite, .. } = &*self.target;
        let lease = lease::deadline(lease::now(), LISTING);
        let output = self.directory.join("images.log");
        // Ginkgo refuses this number before any node runs, in case a suite does not know the flag but runs.
        let mut launch = Launch::new(binary, directory, &output, lease)
            .args(["--ginkgo.parallel.total=0", "--list-images"]);
        if let Some(list) = &suite.images.repo_list {
            let path = std::path::absolute(self.directory.join("probe-repo-list.yaml")).ok()?;
            std::fs::write(&path, list).ok()?;
            launch = launch.env(REPO_LIST_VARIABLE, path);
        }
        let launch = suite.env.iter().fold(launch, |launch, (name, value)| launch.env(name, value));
        let mut listing = spawn(&self.guard, launch).await.ok()?;
        let images = listing.wait().await.is_success().then(|| listing.output_tail(READ));
        // The suite may print its secrets whenever it starts.
        let _ = std::fs::remove_file(output);
        images.map(|images| self.target.images.get_or_init(|| images).as_str())
    }

    /// The settings of a probe. `None` if the suite names no agnhost image.
    async fn settings(&self) -> Option<ProbeSettings> {
        let (suite, images) = (&self.target.suite, self.images().await?);
        let image = agnhost(images.lines().filter(|line| !line.contains(' ')))?.to_owned();
        let secret = suite.images.docker_config.as_ref().and_then(|path| {
            PullSecret::parse(
                &std::io::read_to_string(std::fs::File::open(path).ok()?.take(READ)).ok()?,
            )
        });
        let usual =
            ProbeSettings::new(image, secret, value_of(&suite.args, "dns-domain").as_deref());
        Some(ProbeSettings { patience: CHECK_TIMEOUT, deadline: DEADLINE, ..usual })
    }
}

/// Warns once of an unmet need, unless it does not matter to the selected specs.
pub(super) async fn warn_of(unmet: &Unmet, target: &Target, cluster: &str, remarks: &RemarkSender) {
    let Some(need) = unmet.need() else { return };
    let specs = target.specs_with(need);
    // Many clusters change pods in ways that no spec notices. Other needs that name no specs concern them all.
    let matters = specs > 0 || need.always_warns || need.specs.is_empty() && need.fields.is_empty();
    if !matters || !target.warned.lock().unwrap_or_else(PoisonError::into_inner).insert(&need.id) {
        return;
    }
    let so = match specs {
        0 => String::new(),
        _ => format!(", so {} may fail", count(specs, "selected spec")),
    };
    let (fault, proof, advice) = (&need.fault, &unmet.proof, &need.advice);
    remarks.warn(format!("probe of {cluster}: {fault} ({proof}){so} (hint: {advice})")).await;
}
