//! A worker's state for one target: the suite, its list of specs, and the results of the probes that check the
//! cluster's health.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use bytes::Bytes;
use multibeam_evidence::record::Evidence;
use multibeam_ginkgo::argv::SuiteOptions;
use multibeam_ginkgo::argv::given::{REPORT_FLAGS, take_flag_values, take_switch};
use multibeam_ginkgo::catalog::{Catalog, SpecIndex};
use multibeam_model::GroupId;
use multibeam_model::run::{Limits, SuiteSpec};
use multibeam_probe::needs::{Checkup, NEEDS, Need, UnmetNeed};
use multibeam_probe::suspicion::{Suspicions, describe_spec_blocker};

use super::nodes::NodeFlagsCache;
use super::probe_pods::ProbePods;
use crate::driver::{ExpectedSpec, SuiteMap};
use crate::suite::secrets::SecretTracker;
use crate::suite::server::Protocol;

/// The environment variable for the path of the file that lists the image registries of Kubernetes' suite.
pub(super) const REPO_LIST_VARIABLE: &str = "KUBE_TEST_REPO_LIST";

/// What the worker needs to start processes for a target.
#[derive(Debug)]
pub(super) struct PreparedTarget {
    /// The target's name in the run file.
    pub(super) name: String,
    /// The suite binary on this host.
    pub(super) binary: PathBuf,
    /// How the target's processes talk to the worker.
    pub(super) protocol: Protocol,
    /// Whether the suite was built with Go's race detector.
    pub(super) detects_races: bool,
    /// The working directory of its processes.
    pub(super) directory: PathBuf,
    /// The suite as the run describes it.
    pub(super) suite: SuiteSpec,
    /// The suite's settings as options for Ginkgo.
    pub(super) options: SuiteOptions,
    /// Redacts the suite's secrets from its output.
    pub(super) redactor: SecretTracker,
    /// The specs and groups that discovery found.
    pub(super) catalog: Catalog,
    /// What each group is expected to report.
    pub(super) suite_map: Arc<SuiteMap>,
    /// Whether a process of this worker has called `AbortSuite`, or has failed with Ginkgo's own `--fail-fast`.
    pub(super) is_aborted: AtomicBool,
    /// The run's limits.
    pub(super) limits: Limits,
    /// The data for the ledger: the catalog and the reports of the dry run, compressed.
    pub(super) catalog_upload: Bytes,
    /// The report of the dry run, in the cache.
    pub(super) dry_run_report: PathBuf,
    /// The SHA-256 of the catalog without the parts that may differ between hosts, in hex.
    pub(super) catalog_digest: String,
    /// Whether one of the target's specs has failed on this worker.
    pub(super) has_failures: AtomicBool,
    /// The probes that this worker has started for the target.
    pub(super) probe_history: std::sync::Mutex<super::probe::ProbeHistory>,
    /// The pods that this worker's probes have in the cluster.
    pub(super) probe_pods: ProbePods,
    /// The suite flags about usable and unready nodes.
    pub(super) node_flags: NodeFlagsCache,
    /// The results of the probes' network checks, oldest first.
    pub(super) probe_results: tokio::sync::watch::Sender<Vec<multibeam_probe::ProbeDiagnosis>>,
    /// The results of the probes' requirement checks, oldest first. A requirement (`Need`) is a cluster feature that
    /// specs depend on.
    pub(super) requirement_results: tokio::sync::watch::Sender<Vec<Checkup>>,
    /// The unconfirmed problems from the latest probe.
    pub(super) suspected_faults: tokio::sync::watch::Sender<Suspicions>,
    /// Users' requests for spec progress, while a process of the target runs.
    pub(super) progress_requests: super::progress::SharedProgressRequests,
    /// Whether the placeholder pods for `--skip-idle-waits` could not be started. They are not tried again.
    pub(super) placeholders_failed: AtomicBool,
    /// The cached output of the suite's `--list-images`.
    pub(super) images: std::sync::OnceLock<String>,
    /// The suite's agnhost image, once a probe has asked for it.
    pub(super) agnhost_image: std::sync::OnceLock<String>,
    /// The ids of the unmet requirements that the user was warned of.
    pub(super) warned_requirements: std::sync::Mutex<BTreeSet<&'static str>>,
}

impl PreparedTarget {
    /// Whether specs with the tag `[Disruptive]` have the cluster to themselves.
    pub(super) fn isolates_disruptive(&self) -> bool {
        self.catalog.is_kubernetes() && !self.suite.worker.runs_as_ginkgo
    }

    /// How long a spec may take; `None` if it has no limit.
    pub(super) fn timeout_for(&self, spec: &ExpectedSpec) -> Option<Duration> {
        let index = SpecIndex(spec.spec.0);
        let text = self.catalog.full_text(index);
        let labels = &self.catalog.spec(index).labels;
        let mut timeouts = self.limits.spec_timeouts.iter();
        timeouts.find(|timeout| timeout.applies(&text, labels)).map(|timeout| timeout.limit)
    }

    /// Describes a fault or unmet requirement, proven by a probe, that keeps the named spec from passing.
    pub(super) fn confirmed_fault_blocking(&self, spec: &str) -> Option<String> {
        let mut unmet = Vec::new();
        for check_result in self.requirement_results.borrow().iter() {
            unmet.retain(|requirement: &&Need| !check_result.met.contains(&requirement.id));
            unmet.extend(check_result.unmet.iter().filter_map(UnmetNeed::need));
        }
        let probes = self.probe_results.borrow();
        let faults = probes.last().into_iter().flat_map(|probe| &probe.faults);
        describe_spec_blocker(spec, faults, unmet).map(str::to_owned)
    }

    /// What the probes of `cluster` have found so far.
    pub(super) fn probe_evidence(&self, cluster: &str) -> Evidence {
        let mut suspected_faults = self.suspected_faults.borrow().clone();
        for unmet in &mut suspected_faults.unmet {
            unmet.problem.proof = self.redact_cluster_text(&unmet.problem.proof);
        }
        Evidence {
            format: multibeam_evidence::record::FORMAT,
            cluster: cluster.to_owned(),
            probes: self.probe_results.borrow().clone(),
            requirement_checks: self.requirement_results.borrow().clone(),
            suspected_faults: suspected_faults.updated_at.is_some().then_some(suspected_faults),
            ..Evidence::default()
        }
    }

    /// A text from the cluster, without the suite's secrets, and without anything that looks like one.
    pub(super) fn redact_cluster_text(&self, text: &str) -> String {
        multibeam_model::secrets::mask_text(&self.redactor.redact(text))
    }

    /// Whether the failure of the spec with this name may be blamed on a finding of a probe.
    pub(super) fn may_blame_probe_finding(&self, spec: &str) -> bool {
        let has_fault =
            self.probe_results.borrow().last().is_some_and(|probe| !probe.faults.is_empty());
        has_fault
            || !self.suspected_faults.borrow().is_empty()
            || self.confirmed_fault_blocking(spec).is_some()
    }

    /// Whether the named spec has a requirement whose checks have all been inconclusive so far, and have not used up
    /// their tries.
    pub(super) fn has_unchecked_requirement(&self, spec: &str) -> bool {
        const MAX_TRIES: usize = 3;
        let check_results = self.requirement_results.borrow();
        let is_undecided = |Need { id, .. }: &Need| {
            let has_outcome = |check_result: &Checkup| {
                check_result.met.contains(id)
                    || check_result.unmet.iter().any(|problem| problem.need_id == *id)
            };
            let tries = check_results
                .iter()
                .filter(|check_result| check_result.unchecked.contains_key(id))
                .count();
            tries < MAX_TRIES && !check_results.iter().any(has_outcome)
        };
        NEEDS.iter().any(|requirement| {
            !requirement.check_steps.is_empty()
                && is_undecided(requirement)
                && requirement.is_needed_by(spec)
        })
    }

    /// How many selected specs depend on a requirement.
    pub(super) fn count_specs_requiring(&self, requirement: &Need) -> usize {
        self.selected_spec_names().filter(|name| requirement.is_needed_by(name)).count()
    }

    pub(super) fn has_conformance_specs(&self) -> bool {
        self.selected_spec_names().any(|name| name.contains("[Conformance]"))
    }

    /// The names of the selected specs.
    fn selected_spec_names(&self) -> impl Iterator<Item = &str> {
        let specs = self.suite_map.parallel.iter().chain(&self.suite_map.serial).flatten();
        specs.filter(|spec| spec.selected).map(|spec| spec.key.text.as_str())
    }

    /// The text of the first selected spec of a group. Serial groups are numbered after the parallel ones.
    pub(super) fn first_spec_name(&self, group: GroupId) -> &str {
        let specs =
            self.suite_map.parallel.iter().chain(&self.suite_map.serial).nth(group.0 as usize);
        specs.into_iter().flatten().find(|spec| spec.selected).map_or("", |spec| &spec.key.text)
    }
}

/// Builds the list of specs that each group is expected to report. A seed that the suite sets in its own code
/// (`own_seed`) overrides the run's seed.
pub(super) fn build_suite_map(catalog: &Catalog) -> SuiteMap {
    let groups = |groups: &[Vec<SpecIndex>]| {
        let expected = |index: &SpecIndex| {
            let spec = catalog.spec(*index);
            ExpectedSpec {
                spec: multibeam_model::SpecIndex(index.0),
                key: spec.key(),
                selected: spec.is_selected(),
            }
        };
        groups.iter().map(|group| group.iter().map(expected).collect()).collect()
    };
    SuiteMap {
        seed: catalog.own_seed.unwrap_or(catalog.seed),
        randomize_all: catalog.randomize_all,
        parallel: groups(&catalog.groups),
        serial: groups(&catalog.serial_groups),
    }
}

/// The suite's settings as options for Ginkgo.
pub(super) fn ginkgo_options(suite: &SuiteSpec) -> SuiteOptions {
    let mut args = suite.args.clone();
    if suite.flake_attempts > 1 {
        args.push(format!("--ginkgo.flake-attempts={}", suite.flake_attempts));
    }
    take_flag_values(&mut args, &REPORT_FLAGS);
    let shuffles = take_switch(&mut args, &["ginkgo.randomize-all", "ginkgo.randomizeAllSpecs"]);
    SuiteOptions {
        focus: suite.focus.clone(),
        skip: suite.skip.clone(),
        label_filter: suite.label_filter.clone(),
        timeout: suite.timeout,
        randomize_all: shuffles == Some(true),
        args,
    }
}
