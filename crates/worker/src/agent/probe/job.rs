//! One probe of a cluster: asks the suite for its image, tries the cluster, and tells what it has found.

use std::io::Read as _;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use futures::future::{OptionFuture, join, join3};
use multibeam_ginkgo::argv::given::value_of;
use multibeam_kubernetes::checkup::{read_needs, try_needs};
use multibeam_kubernetes::doctor::room::{Company, Places, Room};
use multibeam_kubernetes::probe::overtime::Overtime;
use multibeam_kubernetes::probe::{ProbeSettings, probe_in};
use multibeam_kubernetes::{Cluster, PullSecret};
use multibeam_model::link::{ProcessNews, WorkerMessage};
use multibeam_model::remark::Finding;
use multibeam_model::{ProcessId, RunId};
use multibeam_probe::needs::{Checkup, Unmet};
use multibeam_probe::{Mode, Observations, Probed, agnhost, diagnose, doubts, untried};
use multibeam_rt::clock::wall_ns;
use multibeam_text::count;
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use super::{Asked, Occasion};
use crate::agent::blocking::using_disk;
use crate::agent::lease;
use crate::agent::target::{REPO_LIST_VARIABLE, Target};
use crate::agent::tell::RemarkSender;
use crate::suite::process::{GuardProgram, Launch, spawn};

/// How long a check has to fail. A cluster is never as busy as at the beginning of a run.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);

/// When a probe ends, unless it is inconclusive.
const DEADLINE: Duration = Duration::from_secs(90);

/// How long serial specs wait for the empty namespace to go.
const REMOVAL: Duration = Duration::from_secs(20);

/// How long the suite may take to list its images. It needs seconds of CPU time, which a busy host stretches.
const LISTING: Duration = Duration::from_secs(120);

/// How much is read of that list, and of the file with logins.
const READ: u64 = 4 << 20;

/// What a probe needs.
#[derive(Clone, Debug)]
pub(in crate::agent) struct Job {
    pub(in crate::agent) run: RunId,
    pub(in crate::agent) process: ProcessId,
    pub(in crate::agent) target: Arc<Target>,
    pub(in crate::agent) cluster: Cluster,
    pub(in crate::agent) guard: GuardProgram,
    /// The directory of the process.
    pub(in crate::agent) directory: PathBuf,
    pub(in crate::agent) remarks: RemarkSender,
    pub(in crate::agent) news: mpsc::Sender<WorkerMessage>,
}

impl Job {
    pub(super) fn mode(&self) -> Mode {
        Mode::of(&self.target.suite.env)
    }

    /// Whether the trials of needs wait for a failure. They start more than a dozen pods.
    pub(super) fn defers_trials(&self) -> bool {
        self.mode() == Mode::Warn && !self.target.has_conformance_specs()
    }

    /// Probes the cluster. `is_first` says that this worker has not done so for the target.
    pub(super) async fn run(
        &self,
        occasion: Occasion,
        is_first: bool,
        asked: watch::Sender<Asked>,
    ) {
        let is_start = occasion == Occasion::AtStart;
        let until =
            async |is_asked: fn(&Asked) -> bool| drop(asked.subscribe().wait_for(is_asked).await);
        // The cluster is read while the suite starts, before specs can change it.
        let read = read_needs(&self.cluster, self.target.catalog.suite_version.clone(), is_start);
        let settings = async {
            until(|asked| asked.go || asked.hurry).await;
            self.settings().await
        };
        let (settings, read, mut room) = tokio::select! {
            all = join3(settings, read, self.room(occasion, &asked)) => all,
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
        let skips_trials = is_start && self.defers_trials() || !occasion.has_trials();
        if skips_trials {
            // So their pods are not counted.
            room.trials = Places::default();
        }
        if room.is_short && !asked.borrow().is_alone {
            self.target.own_pods.were_too_many.store(true, Ordering::Relaxed);
            let cluster = self.cluster.name();
            self.remarks.warn(format!(
                "probe of {cluster}: the specs need all pod capacity, so some checks run after them, and only if a spec fails"
            )).await;
        }
        let taken = self.target.own_pods.take(room.pods());
        let overtime = Overtime::new(self.target.suspicions.clone());
        let network = async {
            if room.network.is_none() && !asked.borrow().is_alone {
                return None;
            }
            // Serial specs wait for the usual time only, unless a spec has failed.
            let holds_up_specs = async {
                sleep(DEADLINE).await;
                until(|asked| asked.stop_trials).await;
            };
            let stop = async {
                tokio::select! { () = until(|asked| asked.stop) => {} () = holds_up_specs => {} }
            };
            let probed = probe_in(&self.cluster, &settings, &room.network, &overtime, stop).await;
            if !probed.is_stopped || !diagnose(&probed.seen).is_empty() {
                self.tell(&probed.seen, is_first).await;
            }
            Some(probed)
        };
        let needs = async {
            let is_stopped = |asked: &Asked| asked.stop || asked.stop_trials;
            if skips_trials || is_stopped(&asked.borrow()) {
                return None;
            }
            let tried =
                try_needs(&self.cluster, &settings, &room.trials, &overtime, until(is_stopped))
                    .await;
            self.tell_needs(tried.checkup.clone(), is_first && self.mode() == Mode::Require).await;
            Some(tried)
        };
        let (probed, tried) = room.share(network, needs).await;
        drop(taken);
        let probed = OptionFuture::from(probed.as_ref().map(|probed| probed.left_after(REMOVAL)));
        let tried = OptionFuture::from(tried.as_ref().map(|tried| tried.left_after(REMOVAL)));
        tokio::select! {
            biased;
            () = until(|asked| asked.hurry) => {}
            _ = join(probed, tried) => {}
        }
    }

    /// The room for a probe. A required one that does not fit beside the specs goes before them.
    async fn room(&self, occasion: Occasion, asked: &watch::Sender<Asked>) -> Room {
        if occasion != Occasion::AfterSpecs {
            let beside = Room::read(&self.cluster, Company::Specs).await;
            if !beside.is_short || !asked.borrow().is_alone {
                asked.send_modify(|asked| asked.is_alone = false);
                return beside;
            }
        }
        Room::read(&self.cluster, Company::Nobody).await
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
        tracing::info!(cluster = self.cluster.name(), untried = ?checkup.untried, "requirement checks finished");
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
        tracing::info!(cluster, faults = found.faults.len(), doubts = ?found.doubts, "probe finished");
        let faults = Vec::from_iter(found.faults.iter().filter(|fault| !fault.is_minor));
        for fault in &faults {
            // Without the proof, which varies: the same warning is shown only once.
            let (what, specs, advice) = (fault.headline(), &fault.specs, &fault.advice);
            self.remarks
                .warn(format!("probe of {cluster}: {what}, so {specs} (hint: {advice})"))
                .await;
        }
        if let Some(finding) = finding_of(&found) {
            self.remarks.found(cluster, finding).await;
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
    pub(in crate::agent) async fn images(&self) -> Option<&str> {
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
        let (suite, images) = (&self.target.suite, using_disk(self.images()).await?);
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

/// What a probe says about the health of its cluster. `None` if it cannot tell.
pub(in crate::agent) fn finding_of(probed: &Probed) -> Option<Finding> {
    let fault = probed.faults.iter().find(|fault| !fault.is_minor);
    let broken = fault.map(|fault| Finding::Broken(fault.headline()));
    broken.or_else(|| probed.doubts.is_empty().then_some(Finding::Works))
}

/// Warns once of an unmet need, unless it does not matter to the selected specs.
pub(in crate::agent) async fn warn_of(
    unmet: &Unmet,
    target: &Target,
    cluster: &str,
    remarks: &RemarkSender,
) {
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
    let finding =
        if proof.starts_with(fault) { proof.clone() } else { format!("{fault} ({proof})") };
    remarks.warn(format!("probe of {cluster}: {finding}{so} (hint: {advice})")).await;
}
