//! Runs one probe: a set of test pods that check a cluster. A probe consists of network checks and of requirement
//! checks (the checkup), which test the other cluster features that specs depend on. This module gets the agnhost image
//! from the suite, runs the checks, and reports the findings.

use std::io::Read as _;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use futures::future::{OptionFuture, join, join3};
use multibeam_ginkgo::argv::given::last_flag_value;
use multibeam_kubernetes::checkup::{run_active_checks, run_read_only_checks};
use multibeam_kubernetes::doctor::capacity::{ClusterActivity, PodAllowance, ProbeCapacity};
use multibeam_kubernetes::probe::deadline::DeadlineExtension;
use multibeam_kubernetes::probe::{ProbeSettings, probe_with_limits};
use multibeam_kubernetes::{Cluster, PullSecret};
use multibeam_model::link::{ProcessEvent, WorkerMessage};
use multibeam_model::remark::ClusterFinding;
use multibeam_model::run::ProbeMode;
use multibeam_model::{ProcessId, RunId};
use multibeam_probe::needs::{Checkup, UnmetNeed};
use multibeam_probe::{
    Observations, ProbeDiagnosis, describe_inconclusive, describe_skipped, diagnose,
    newest_agnhost_image,
};
use multibeam_rt::clock::wall_ns;
use multibeam_text::{count, with_hint};
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use super::{ProbeControl, ProbeTrigger};
use crate::agent::lease;
use crate::agent::notify::NoticeSender;
use crate::agent::target::{PreparedTarget, REPO_LIST_VARIABLE};
use crate::blocking::with_blocking_io;
use crate::suite::process::{GuardProgram, Launch, spawn};

/// How long a check must keep failing to count as a fault. It is generous, because the first probe runs at the start of
/// a run, when the cluster is busiest.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);

/// The time limit of a probe. It is extended if the result is still inconclusive.
const PROBE_TIMEOUT: Duration = Duration::from_secs(90);

/// How long serial specs wait for the probe's empty namespace to be deleted.
const DELETION_TIMEOUT: Duration = Duration::from_secs(20);

/// How long the suite may take to list its images. That needs seconds of CPU time, and takes much longer on a busy
/// host.
const LIST_IMAGES_TIMEOUT: Duration = Duration::from_secs(120);

/// The size limit for the image list and for the Docker config file.
const MAX_READ_BYTES: u64 = 4 << 20;

/// The inputs of a probe.
#[derive(Clone, Debug)]
pub(in crate::agent) struct ProbeJob {
    pub(in crate::agent) run: RunId,
    pub(in crate::agent) process: ProcessId,
    pub(in crate::agent) target: Arc<PreparedTarget>,
    pub(in crate::agent) cluster: Cluster,
    pub(in crate::agent) guard: GuardProgram,
    /// The directory of the process.
    pub(in crate::agent) directory: PathBuf,
    pub(in crate::agent) notices: NoticeSender,
    pub(in crate::agent) events: mpsc::Sender<WorkerMessage>,
}

impl ProbeJob {
    pub(super) fn mode(&self) -> ProbeMode {
        self.target.suite.worker.probe
    }

    /// Whether the requirement checks, which start more than a dozen pods, are deferred until a spec fails.
    pub(super) fn defers_requirement_checks(&self) -> bool {
        self.mode() == ProbeMode::Warn && !self.target.has_conformance_specs()
    }

    /// Runs only the read-only checks, some of which mean something only before the first spec.
    pub(super) async fn inspect(&self, control: watch::Sender<ProbeControl>) {
        let inspect = async {
            let release = self.target.catalog.suite_version.clone();
            let inspection = Box::pin(run_read_only_checks(&self.cluster, release, true)).await;
            // The requirements are those of a suite that has the probe's image. Asking for that starts the suite.
            if inspection.unmet.is_empty() || self.settings().await.is_some() {
                self.report_requirements(inspection, false).await;
            }
        };
        let mut requests = control.subscribe();
        tokio::select! {
            () = inspect => {}
            _ = requests.wait_for(|control| control.stop) => {}
        }
    }

    /// Asks the suite for the image that the checks use.
    pub(super) async fn look_up_image(&self, control: watch::Sender<ProbeControl>) {
        let mut requests = control.subscribe();
        let settings = tokio::select! {
            settings = self.settings() => settings,
            _ = requests.wait_for(|control| control.stop) => None,
        };
        if let Some(settings) = settings {
            let _ = self.target.agnhost_image.set(settings.image);
        }
    }

    /// Probes the cluster: runs the read-only checks, then the network and requirement checks, reports their results,
    /// and waits for the probe's namespaces to be deleted. `is_first` says that this is the worker's first probe for
    /// the target.
    pub(super) async fn run(
        &self,
        trigger: ProbeTrigger,
        is_first: bool,
        control: watch::Sender<ProbeControl>,
    ) {
        let is_start = trigger == ProbeTrigger::AtStart;
        let wait_until = async |condition: fn(&ProbeControl) -> bool| {
            drop(control.subscribe().wait_for(condition).await)
        };
        // The cluster is read while the suite starts, before specs can change it.
        let inspection = Box::pin(run_read_only_checks(
            &self.cluster,
            self.target.catalog.suite_version.clone(),
            is_start,
        ));
        let settings = async {
            wait_until(|control| control.suite_started || control.skip_deletion_wait).await;
            self.settings().await
        };
        let (settings, inspection, mut capacity) = tokio::select! {
            results = join3(settings, inspection, self.available_capacity(trigger, &control)) => results,
            () = wait_until(|control| control.stop) => return,
        };
        let Some(settings) = settings else {
            if is_first && self.mode() == ProbeMode::Require {
                self.report_network(
                    &Observations::not_started("the suite lists no agnhost image".into()),
                    true,
                )
                .await;
            }
            return;
        };
        let _ = self.target.agnhost_image.set(settings.image.clone());
        self.report_requirements(inspection, false).await;
        let skips_requirement_checks = trigger.is_routine() && self.defers_requirement_checks()
            || !trigger.includes_requirement_checks();
        if skips_requirement_checks {
            // Reserve no pods for the skipped checks.
            capacity.checkup = PodAllowance::default();
        }
        if capacity.is_scarce && !control.borrow().is_exclusive {
            self.target.probe_pods.lacked_capacity.store(true, Ordering::Relaxed);
            tracing::info!(
                "the specs need all pod capacity, so some checks wait until a spec has failed"
            );
        }
        let reservation = self.target.probe_pods.reserve(capacity.peak_pod_count());
        let deadline_extension = DeadlineExtension::new(self.target.suspected_faults.clone());
        // These futures are too large for the stack of a development build.
        let network = Box::pin(async {
            if capacity.network.is_zero() && !control.borrow().is_exclusive {
                return None;
            }
            // Unless a spec has failed, serial specs wait no longer than `PROBE_TIMEOUT`.
            let serial_wait_expired = async {
                sleep(PROBE_TIMEOUT).await;
                wait_until(|control| control.stop_requirement_checks).await;
            };
            let stop = async {
                tokio::select! { () = wait_until(|control| control.stop) => {} () = serial_wait_expired => {} }
            };
            let network_result = probe_with_limits(
                &self.cluster,
                &settings,
                &capacity.network,
                &deadline_extension,
                stop,
            )
            .await;
            if !network_result.is_stopped || !diagnose(&network_result.seen).is_empty() {
                self.report_network(&network_result.seen, is_first).await;
            }
            Some(network_result)
        });
        let requirements = Box::pin(async {
            let is_stopped =
                |control: &ProbeControl| control.stop || control.stop_requirement_checks;
            if skips_requirement_checks || is_stopped(&control.borrow()) {
                return None;
            }
            let requirements_result = run_active_checks(
                &self.cluster,
                &settings,
                &capacity.checkup,
                &deadline_extension,
                wait_until(is_stopped),
            )
            .await;
            self.report_requirements(
                requirements_result.checkup.clone(),
                is_first && self.mode() == ProbeMode::Require,
            )
            .await;
            Some(requirements_result)
        });
        let (network_result, requirements_result) =
            capacity.run_network_and_checkup(network, requirements).await;
        drop(reservation);
        let network_result = OptionFuture::from(
            network_result
                .as_ref()
                .map(|network_result| network_result.namespace_remaining_after(DELETION_TIMEOUT)),
        );
        let requirements_result =
            OptionFuture::from(requirements_result.as_ref().map(|requirements_result| {
                requirements_result.namespace_remaining_after(DELETION_TIMEOUT)
            }));
        tokio::select! {
            biased;
            () = wait_until(|control| control.skip_deletion_wait) => {}
            _ = join(network_result, requirements_result) => {}
        }
    }

    /// The pod capacity available to a probe. A required probe that does not fit alongside the specs runs before them.
    async fn available_capacity(
        &self,
        trigger: ProbeTrigger,
        control: &watch::Sender<ProbeControl>,
    ) -> ProbeCapacity {
        if trigger.is_beside_specs() {
            let alongside_specs =
                ProbeCapacity::read(&self.cluster, ClusterActivity::SpecsRunning).await;
            if !alongside_specs.is_scarce || !control.borrow().is_exclusive {
                control.send_modify(|control| control.is_exclusive = false);
                return alongside_specs;
            }
        }
        ProbeCapacity::read(&self.cluster, ClusterActivity::Idle).await
    }

    /// Stores `checkup`, the result of the requirement checks, and warns of unmet requirements of the selected specs.
    /// If `is_required`, an unmet requirement aborts the target.
    async fn report_requirements(&self, mut checkup: Checkup, mut is_required: bool) {
        for text in checkup
            .unmet
            .iter_mut()
            .map(|unmet| &mut unmet.proof)
            .chain(checkup.unchecked.values_mut())
        {
            *text = self.target.redactor.redact(text).into_owned();
        }
        tracing::info!(cluster = self.cluster.name(), untried = ?checkup.unchecked, "requirement checks finished");
        self.target.requirement_results.send_modify(|checkups| checkups.push(checkup.clone()));
        for unmet in &checkup.unmet {
            let Some(requirement) = unmet.need() else { continue };
            warn_of_unmet_requirement(unmet, &self.target, self.cluster.name(), &self.notices)
                .await;
            if is_required
                && requirement.protected_fields.is_empty()
                && self.target.count_specs_requiring(requirement) > 0
            {
                self.abort_target(&requirement.fault_description, &unmet.proof).await;
                is_required = false;
            }
        }
    }

    /// Tells the coordinator that the cluster is not ready, with a `Mismatch` event, which aborts the target.
    async fn abort_target(&self, fault: &str, proof: &str) {
        let message = format!("cluster {} is not ready: {fault} ({proof})", self.cluster.name());
        let run = self.run.clone();
        let process = self.process;
        let event = ProcessEvent::Mismatch { message };
        let _ = self.events.send(WorkerMessage::Process { run, process, news: event }).await;
    }

    /// Stores and reports the result of the network checks. A fault in a required probe aborts the target.
    async fn report_network(&self, observations: &Observations, is_first: bool) {
        let is_required = is_first && self.mode() == ProbeMode::Require;
        let at = u64::try_from(wall_ns() / 1_000_000).unwrap_or_default();
        let mut result = ProbeDiagnosis {
            at,
            faults: diagnose(observations),
            doubts: describe_inconclusive(observations),
        };
        for text in result.faults.iter_mut().map(|fault| &mut fault.proof).chain(&mut result.doubts)
        {
            *text = self.target.redactor.redact(text).into_owned();
        }
        self.target.probe_results.send_modify(|results| results.push(result.clone()));
        let cluster = self.cluster.name();
        tracing::info!(cluster, faults = result.faults.len(), doubts = ?result.doubts, "probe finished");
        let faults: Vec<_> = result.faults.iter().filter(|fault| !fault.is_minor).collect();
        for fault in &faults {
            // Omit the fault's evidence, which varies between probes, so that the coordinator can deduplicate the
            // warning.
            let headline = fault.headline();
            let specs = &fault.specs;
            let advice = &fault.advice;
            self.notices
                .warn(with_hint(format!("probe of {cluster}: {headline}, so {specs}"), advice))
                .await;
        }
        if let Some(finding) = health_finding(&result) {
            self.notices.send_finding(cluster, finding).await;
        }
        // Checks that were inconclusive, as on a slow cluster, get a warning only if the user requires the probe.
        // Otherwise warn only of skipped checks.
        let doubts =
            if is_required { result.doubts.clone() } else { describe_skipped(observations) };
        if is_first && !doubts.is_empty() {
            self.notices.warn(format!("probe of {cluster}: {}", doubts.join("; "))).await;
        }
        if is_required && let Some(fault) = faults.first() {
            self.abort_target(&fault.what, &fault.proof).await;
        }
    }

    /// Asks the suite for its images, one per line, with the registry mirror that its specs use.
    pub(in crate::agent) async fn list_suite_images(&self) -> Option<&str> {
        if let Some(images) = self.target.images.get() {
            return Some(images);
        }
        let PreparedTarget { binary, directory, suite, .. } = &*self.target;
        let lease = lease::deadline(lease::now(), LIST_IMAGES_TIMEOUT);
        let output = self.directory.join("images.log");
        // If the suite ignores `--list-images`, the invalid `parallel.total=0` makes Ginkgo exit before it runs any
        // spec.
        let mut launch = Launch::new(binary, directory, &output, lease)
            .args(["--ginkgo.parallel.total=0", "--list-images"]);
        if let Some(list) = &suite.images.repo_list {
            let path = std::path::absolute(self.directory.join("probe-repo-list.yaml")).ok()?;
            std::fs::write(&path, list).ok()?;
            launch = launch.env(REPO_LIST_VARIABLE, path);
        }
        let launch = suite.env.iter().fold(launch, |launch, (name, value)| launch.env(name, value));
        let mut listing = spawn(&self.guard, launch).await.ok()?;
        let images = listing.wait().await.is_success().then(|| listing.output_tail(MAX_READ_BYTES));
        // Delete the output, because the suite may print secrets at start-up.
        let _ = std::fs::remove_file(output);
        images.map(|images| self.target.images.get_or_init(|| images).as_str())
    }

    /// The settings of a probe. `None` if the suite names no agnhost image.
    async fn settings(&self) -> Option<ProbeSettings> {
        let suite = &self.target.suite;
        let images = with_blocking_io(self.list_suite_images()).await?;
        let image =
            newest_agnhost_image(images.lines().filter(|line| !line.contains(' ')))?.to_owned();
        let secret = suite.images.docker_config.as_ref().and_then(|path| {
            PullSecret::parse(
                &std::io::read_to_string(std::fs::File::open(path).ok()?.take(MAX_READ_BYTES))
                    .ok()?,
            )
        });
        let defaults = ProbeSettings::new(
            image,
            secret,
            last_flag_value(&suite.args, "dns-domain").as_deref(),
        );
        Some(ProbeSettings { patience: CHECK_TIMEOUT, deadline: PROBE_TIMEOUT, ..defaults })
    }
}

/// The cluster's health according to a probe. `None` if the probe was inconclusive.
pub(in crate::agent) fn health_finding(result: &ProbeDiagnosis) -> Option<ClusterFinding> {
    let fault = result.faults.iter().find(|fault| !fault.is_minor);
    let broken = fault.map(|fault| ClusterFinding::Broken(fault.headline()));
    broken.or_else(|| result.doubts.is_empty().then_some(ClusterFinding::Healthy))
}

/// Warns once of an unmet requirement, unless it does not affect the selected specs.
pub(in crate::agent) async fn warn_of_unmet_requirement(
    unmet: &UnmetNeed,
    target: &PreparedTarget,
    cluster: &str,
    notices: &NoticeSender,
) {
    let Some(requirement) = unmet.need() else { return };
    let affected_specs = target.count_specs_requiring(requirement);
    // A requirement that lists neither specs nor protected pod fields applies to all specs. A requirement that only
    // protects pod fields gets no warning: many clusters mutate pods in ways that no spec notices.
    let should_warn = affected_specs > 0
        || requirement.always_warns
        || requirement.specs.is_empty() && requirement.protected_fields.is_empty();
    if !should_warn
        || !target
            .warned_requirements
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(&requirement.id)
    {
        return;
    }
    let consequence = match affected_specs {
        0 => String::new(),
        _ => format!(", so {} may fail", count(affected_specs, "selected spec")),
    };
    let fault = &requirement.fault_description;
    let proof = &unmet.proof;
    let advice = &requirement.advice;
    let finding =
        if proof.starts_with(fault) { proof.clone() } else { format!("{fault} ({proof})") };
    notices.warn(with_hint(format!("probe of {cluster}: {finding}{consequence}"), advice)).await;
}
