//! `multibeam doctor`: checks whether clusters are ready for a suite, through their API servers and optionally with
//! test pods. The pods pull the suite's images, or run the *probe*, which tests networking, DNS, admission, and
//! controllers.

use std::collections::BTreeMap;
use std::future::pending;
use std::time::{Duration, Instant};

use futures::future::{join, join_all};
use multibeam_ginkgo::argv::given::last_flag_value;
use multibeam_kubernetes::checkup::run_active_checks;
use multibeam_kubernetes::doctor::capacity::{ClusterActivity, ProbeCapacity};
use multibeam_kubernetes::doctor::{cluster_domain, diagnose_after_wait, wait_for_cluster_startup};
use multibeam_kubernetes::host::check_host_for_official_suite;
use multibeam_kubernetes::probe::deadline::{self, DeadlineExtension};
use multibeam_kubernetes::probe::{ProbeSettings, probe_with_limits};
use multibeam_kubernetes::pull::{PullFailure, PullSettings, check_image_pulls};
use multibeam_kubernetes::{
    Cluster, ClusterAccess, ClusterError, Diagnosis, Finding, RunRequirements, Severity, Timeouts,
    diagnose,
};
use multibeam_probe::{Observations, dns_domain, newest_agnhost_image};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;
use multibeam_text::{count, with_hint};
use multibeam_worker::agent::{host, user_node_flags};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::setup::run_file::clusters::strip_cluster_prefix;
use crate::setup::run_file::load::LoadedRunFile;
use crate::setup::suites::pulls;
use crate::setup::suites::releases::{suite_release_for_cluster, target_releases};
use crate::setup::suites::required::release_too_old_finding;

/// The intended total duration of a probe. The checks themselves may exceed it. Only the final wait for the probe's
/// namespaces to be deleted is shortened to fit.
const TOTAL_PROBE_TIME: Duration = Duration::from_secs(53);

/// The longest wait for a probe's namespace to be deleted. Kubernetes starts deleting it after 5 s.
const NAMESPACE_DELETION_TIMEOUT: Duration = Duration::from_secs(12);

/// The state of `multibeam doctor`: clusters that were diagnosed, and can next be tested with pods.
#[derive(Debug)]
pub struct ClusterDiagnoses {
    run_file: Option<LoadedRunFile>,
    release: Option<String>,
    /// Each cluster's connection, if it is reachable, and its findings.
    diagnosed: Vec<(Option<Cluster>, ClusterCheckReport)>,
    /// The requirements that each cluster is checked against.
    requirements: Vec<RunRequirements>,
}

/// The findings about one cluster.
#[derive(Debug)]
pub struct ClusterCheckReport {
    /// The name of the cluster.
    pub name: String,
    /// The URL of the cluster's API server.
    pub server: Option<String>,
    /// The diagnosis, or why the cluster could not be checked.
    pub outcome: Result<Diagnosis, Error>,
    /// Images that nodes failed to pull.
    pub unpulled: Vec<PullFailure>,
    /// The probe's observations, if it ran.
    pub probed: Option<Observations>,
}

/// Options for the checks that start pods.
#[derive(Clone, Debug)]
pub struct PodCheckOptions {
    /// Whether every node pulls the images.
    pub pull: bool,
    /// Whether each cluster is probed.
    pub probe: bool,
    /// The images to use. If empty, the suites' images are used.
    pub images: Vec<String>,
    /// A mirror, archive, or directory with the suites.
    pub registry: Option<String>,
}

/// The planned pod checks, from [`ClusterDiagnoses::plan_pod_checks`].
#[derive(Debug)]
pub struct PodCheckPlan {
    clusters: Vec<ClusterPodChecks>,
    settings: PullSettings,
}

#[derive(Debug)]
struct ClusterPodChecks {
    /// The images to pull on every node.
    images: Vec<String>,
    probe: Option<ProbeSettings>,
}

impl ClusterDiagnoses {
    /// Diagnoses clusters without changing them. With a run file, `clusters` must be its clusters, in order. `release`
    /// overrides the suite release in the run file.
    pub async fn diagnose(
        clusters: Vec<ClusterAccess>,
        run_file: Option<LoadedRunFile>,
        release: Option<String>,
    ) -> Self {
        let requirements =
            cluster_requirements(release.clone(), run_file.as_ref(), clusters.len()).await;
        let checks = clusters
            .into_iter()
            .zip(&requirements)
            .map(|(access, requirements)| check_cluster(access, requirements));
        let mut diagnosed = join_all(checks).await;
        for ((index, (_, report)), requirements) in (0..).zip(&mut diagnosed).zip(&requirements) {
            if let Ok(diagnosis) = &mut report.outcome {
                diagnosis.add_findings(host_findings(run_file.as_ref(), index, requirements));
            }
        }
        Self { run_file, release, diagnosed, requirements }
    }

    /// Waits for the clusters that may still be starting, as a run would, and diagnoses them again.
    async fn await_starting_clusters(&mut self, notices: &Notices) {
        let run_file = self.run_file.as_ref();
        let clusters = (0..).zip(&mut self.diagnosed).zip(&self.requirements);
        let waits = clusters.map(|((index, (cluster, report)), requirements)| async move {
            if !report.outcome.as_ref().is_ok_and(Diagnosis::is_starting) {
                return;
            }
            let Some(cluster) = cluster.as_ref() else { return };
            let mut targets = run_file.iter().flat_map(|file| &file.run.targets);
            let target = targets.find(|target| target.clusters.contains(&index));
            let suite_flags =
                target.map(|target| user_node_flags(&target.suite)).unwrap_or_default();
            wait_for_cluster_startup(cluster, &suite_flags, |line| async { notices.info(line) })
                .await;
            if let Ok(mut diagnosis) = diagnose_after_wait(cluster, requirements).await {
                diagnosis.add_findings(release_too_old_finding(
                    &diagnosis.facts.git_version,
                    requirements.certified,
                ));
                diagnosis.add_findings(host_findings(run_file, index, requirements));
                report.outcome = Ok(diagnosis);
            }
        });
        join_all(waits).await;
    }

    /// Waits for clusters that may still be starting, and determines which images to pull and probe with on each
    /// cluster. Listing the images may require downloading suites.
    ///
    /// # Errors
    /// When a suite or its registry credentials are unavailable, or there is no image for the probe.
    pub async fn plan_pod_checks(
        &mut self,
        options: PodCheckOptions,
        notices: &Notices,
    ) -> Result<PodCheckPlan, Error> {
        self.await_starting_clusters(notices).await;
        let Self { run_file, release, diagnosed, .. } = self;
        let secret = pulls::pull_secret_of_run_file(run_file.as_ref())?;
        let settings = PullSettings { secret, ..PullSettings::default() };
        let images = if options.images.is_empty() {
            let versions = diagnosed.iter().map(|(cluster, report)| async {
                let git_version = &report.outcome.as_ref().ok()?.facts.git_version;
                // Ask the cluster again, because the diagnosis does not say which release its API server emulates.
                Some(
                    cluster
                        .as_ref()?
                        .version()
                        .await
                        .map_or_else(|_| git_version.clone(), |version| version.to_string()),
                )
            });
            let versions = join_all(versions).await;
            let versions: Vec<_> = versions.iter().map(Option::as_deref).collect();
            let release = release.as_deref();
            let registry = options.registry.as_deref();
            pulls::images_by_cluster(release, registry, run_file.as_mut(), &versions, notices)
                .await?
        } else {
            vec![options.images; diagnosed.len()]
        };
        let mut clusters = Vec::new();
        for ((index, images), (cluster, report)) in (0..).zip(images).zip(diagnosed) {
            let mut targets = run_file.iter().flat_map(|file| &file.run.targets);
            let target = targets.find(|target| target.clusters.contains(&index));
            let domain = match (target, cluster, &mut report.outcome) {
                (None, Some(cluster), Ok(diagnosis)) if options.probe => {
                    custom_dns_domain(cluster, diagnosis).await
                }
                (target, ..) => {
                    target.and_then(|target| last_flag_value(&target.suite.args, "dns-domain"))
                }
            };
            let image = if options.probe {
                newest_agnhost_image(images.iter().map(String::as_str))
            } else {
                None
            };
            if options.probe && image.is_none() && !images.is_empty() {
                return Err(Error::input("expected agnhost among the images, for the probe").hint(
                    "name it with --image, such as registry.k8s.io/e2e-test-images/agnhost:2.55",
                ));
            }
            let probe = image.map(|image| {
                ProbeSettings::new(image.into(), settings.secret.clone(), domain.as_deref())
            });
            clusters.push(ClusterPodChecks {
                images: if options.pull { images } else { Vec::new() },
                probe,
            });
        }
        Ok(PodCheckPlan { clusters, settings })
    }

    /// Runs the pod checks on all clusters concurrently. When `stopped` becomes true, deletes the pods and returns
    /// early. Returns whether all checks ran.
    ///
    /// # Errors
    /// When a cluster refuses the pods.
    pub async fn run_pod_checks(
        &mut self,
        PodCheckPlan { clusters, settings }: &PodCheckPlan,
        stopped: watch::Receiver<bool>,
        notices: &Notices,
    ) -> Result<bool, Error> {
        let planned = self.diagnosed.iter_mut().zip(clusters);
        let checks = planned.filter_map(|((cluster, report), checks)| {
            Some(run_cluster_pod_checks(
                cluster.as_ref()?,
                report,
                checks,
                settings,
                stopped.clone(),
                notices,
            ))
        });
        let activity =
            match clusters.iter().map(|cluster| cluster.images.len()).max().unwrap_or_default() {
                0 => "probing with pods".to_owned(),
                max_images => format!("trying {} on every node", count(max_images, "image")),
            };
        let results = notices.with_progress(&activity, join_all(checks)).await;
        let results = results.into_iter().collect::<Result<Vec<bool>, _>>();
        Ok(results.or_fail(ErrorKind::Environment)?.into_iter().all(|is_complete| is_complete))
    }

    /// The reachable clusters.
    pub fn reachable_clusters(&self) -> Vec<&Cluster> {
        self.diagnosed.iter().filter_map(|(cluster, _)| cluster.as_ref()).collect()
    }

    /// Returns the findings for each cluster.
    pub fn into_reports(self) -> Vec<ClusterCheckReport> {
        self.diagnosed.into_iter().map(|(_, report)| report).collect()
    }
}

/// The suite release of each cluster, and whether it must be certifiable.
async fn cluster_requirements(
    release_override: Option<String>,
    run_file: Option<&LoadedRunFile>,
    cluster_count: usize,
) -> Vec<RunRequirements> {
    let Some(LoadedRunFile { run, releases: unfetched, .. }) = run_file else {
        return vec![RunRequirements { release: release_override, certified: true }; cluster_count];
    };
    let mut releases = target_releases(run).await;
    for suite in unfetched {
        releases[suite.target].clone_from(&suite.release);
    }
    let requirements = (0..).take(cluster_count).map(|index| RunRequirements {
        release: release_override
            .clone()
            .or_else(|| suite_release_for_cluster(run, &releases, index)),
        certified: run.certified,
    });
    requirements.collect()
}

/// The cluster's DNS domain, if it is not the default. Also adds a warning that the suite needs `--dns-domain`.
async fn custom_dns_domain(cluster: &Cluster, diagnosis: &mut Diagnosis) -> Option<String> {
    let default_domain = dns_domain(None);
    let domain = cluster_domain(cluster, diagnosis.facts.usable_nodes.first()?).await;
    let domain = domain.filter(|domain| *domain != default_domain)?;
    diagnosis.add_findings([Finding {
        check: "dns",
        severity: Severity::Warning,
        what: format!("the cluster's DNS domain is {domain}"),
        why: format!("the suite expects {default_domain}, so its DNS specs will fail"),
        todo: format!("give the suite `--dns-domain={domain}`"),
    }]);
    Some(domain)
}

/// Findings about anything that the suite for `cluster` needs on this host, such as kubectl, but that is missing.
fn host_findings(
    run_file: Option<&LoadedRunFile>,
    cluster: u32,
    requirements: &RunRequirements,
) -> Vec<Finding> {
    let Some(LoadedRunFile { run, releases, .. }) = run_file else {
        return check_host_for_official_suite(&BTreeMap::new());
    };
    if run.pods.is_some() {
        return Vec::new();
    }
    let target = run.targets.iter().position(|target| target.clusters.contains(&cluster));
    let Some(target) = target else { return Vec::new() };
    let suite = &run.targets[target].suite;
    if releases.iter().any(|unfetched| unfetched.target == target) {
        check_host_for_official_suite(&suite.env)
    } else {
        host::diagnose(suite, requirements.release.is_some())
    }
}

/// Connects to a cluster, and finds what would keep a suite from passing there.
pub(crate) async fn open_and_diagnose(
    access: &ClusterAccess,
    requirements: &RunRequirements,
) -> Result<(Cluster, Diagnosis), ClusterError> {
    let cluster = Cluster::open(access, Timeouts::default()).await?;
    let mut diagnosis = diagnose(&cluster, requirements).await?;
    diagnosis.add_findings(release_too_old_finding(
        &diagnosis.facts.git_version,
        requirements.certified,
    ));
    Ok((cluster, diagnosis))
}

async fn check_cluster(
    access: ClusterAccess,
    requirements: &RunRequirements,
) -> (Option<Cluster>, ClusterCheckReport) {
    let name = access.cluster.clone();
    let (cluster, outcome) = match open_and_diagnose(&access, requirements).await {
        Ok((cluster, diagnosis)) => (Some(cluster), Ok(diagnosis)),
        Err(error) => (None, Err(Error::environment(strip_cluster_prefix(&error, &name)))),
    };
    let server = cluster.as_ref().map(|cluster| cluster.server().to_owned());
    (cluster, ClusterCheckReport { name, server, outcome, unpulled: Vec::new(), probed: None })
}

/// Pulls images in one cluster, and then runs the two halves of the probe: the network checks, and the feature checks
/// (the `checkup`). Inconclusive checks are repeated with an extended deadline. Warns about each namespace that is
/// `left` after cleanup. Returns whether all checks ran.
async fn run_cluster_pod_checks(
    cluster: &Cluster,
    report: &mut ClusterCheckReport,
    checks: &ClusterPodChecks,
    settings: &PullSettings,
    stopped: watch::Receiver<bool>,
    notices: &Notices,
) -> Result<bool, ClusterError> {
    let Ok(diagnosis) = &mut report.outcome else { return Ok(true) };
    let stop = || async { drop(stopped.clone().wait_for(|stop| *stop).await) };
    let warn_of_leftover = |remaining: Option<&str>| {
        let Some(namespace) = remaining else { return };
        notices.warn(with_hint(
            format!("the namespace {namespace} is still being deleted"),
            "`multibeam clean` removes what is left",
        ));
    };
    let nodes = &diagnosis.facts.usable_nodes;
    let pull_result = check_image_pulls(cluster, nodes, &checks.images, settings, stop()).await?;
    // Without nodes or images, nothing would be tried.
    diagnosis.has_gap |= nodes.is_empty() || checks.images.is_empty() && checks.probe.is_none();
    diagnosis.add_findings(pull_result.findings());
    warn_of_leftover(pull_result.left.as_deref());
    report.unpulled = pull_result.failed;
    if pull_result.untried != 0 {
        return Ok(false);
    }
    let Some(settings) = &checks.probe else { return Ok(true) };
    let started = Instant::now();
    let capacity = ProbeCapacity::read(cluster, ClusterActivity::Idle).await;
    if capacity.is_scarce {
        notices.info(format_args!(
            "{}: nodes have little pod capacity, so the checks run one after another",
            cluster.name()
        ));
    }
    let deadline_extension = DeadlineExtension::new(watch::Sender::default());
    let network =
        probe_with_limits(cluster, settings, &capacity.network, &deadline_extension, stop());
    let feature_checks =
        run_active_checks(cluster, settings, &capacity.checkup, &deadline_extension, stop());
    let announce_extension = async {
        let stages = if capacity.is_scarce { 2 } else { 1 };
        sleep(stages * settings.deadline + NAMESPACE_DELETION_TIMEOUT).await;
        let name = cluster.name();
        let minutes = (stages * deadline::EXTENDED_DEADLINE).as_secs() / 60;
        notices.info(format_args!(
            "{name}: some checks are inconclusive, so they are repeated for up to {minutes} minutes"
        ));
        pending().await
    };
    let (network_result, feature_result) = tokio::select! {
        both = capacity.run_network_and_checkup(network, feature_checks) => both,
        never = announce_extension => never,
    };
    let findings = network_result.findings();
    let feature_findings = feature_result.findings(!findings.is_empty());
    let mut findings = [findings, feature_findings].concat();
    if findings.iter().all(|finding| finding.severity != Severity::Error) {
        findings.splice(..0, deadline_extension.suspected_findings());
    }
    diagnosis.add_findings(findings);
    diagnosis.has_gap |= network_result.is_undecided() || feature_result.is_undecided;
    let remaining = if capacity.is_scarce {
        NAMESPACE_DELETION_TIMEOUT
    } else {
        TOTAL_PROBE_TIME.saturating_sub(started.elapsed())
    };
    let timeout = remaining.min(NAMESPACE_DELETION_TIMEOUT);
    let remaining = join(
        network_result.namespace_remaining_after(timeout),
        feature_result.namespace_remaining_after(timeout),
    )
    .await;
    warn_of_leftover(remaining.0.or(remaining.1));
    report.probed = Some(network_result.seen);
    Ok(!*stopped.borrow())
}
