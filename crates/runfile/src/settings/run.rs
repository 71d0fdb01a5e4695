//! The schema and the reader for the top-level keys of a run file, the YAML description of a test run.

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::human::HumanDuration;
use multibeam_document::render::quote;
use multibeam_document::table::{Object, Ty, optional, required};
use multibeam_document::yaml::{Node, Span, Spanned};
use serde::{Deserialize, Serialize};

use super::cluster::{
    DEFAULT_PROCESSES, DEFAULT_WORKERS, PROCESSES_TY, WORKERS_TY, read_processes,
};
use super::concurrency::{self, CONCURRENCY, Concurrency};
use super::coverage::{COVERAGE, Coverage};
use super::images::{self, IMAGES, Images};
use super::limits::{self, LIMITS, Limits};
use super::plugins::{self, PLUGIN_TY, PluginList, RawEnv};
use super::pods::{self, PODS, Pods};
use super::results::{self, RESULTS, Results};
use super::spec_timeout::{self, SPEC_TIMEOUT, SpecTimeouts};
use super::suite::{self, RawSuite, SUITE};
use super::target::{self, LABELS_TY, RawTarget, TARGET, Target};
use super::{read_template, read_template_map, read_u32};
use crate::bounds::{MAX_ISOLATED_RETRY_SPECS, MAX_TARGETS};
use crate::mode::Mode;
use crate::name::{RUN_OR_CLUSTER_NAME_RULE, is_run_or_cluster_name};
use crate::template::{MatrixRow, ReferenceScope, Template};

/// The version of the format that this build reads.
pub(crate) const API_VERSION: &str = "multibeam.dev/v1";

/// The `kind` of a run file.
pub(crate) const KIND: &str = "Run";

/// The name of a run whose file has none.
pub const DEFAULT_RUN_NAME: &str = "run";

/// How many failed specs `confirmFailures` retries.
pub const DEFAULT_MAX_RETRIED_SPECS: u32 = 10;

/// How long all retries of `confirmFailures` may take.
pub const DEFAULT_RETRY_TIME_LIMIT: HumanDuration = HumanDuration::from_secs(15 * 60);

/// The largest seed. Larger integers lose precision in JSON readers that use 64-bit floats.
pub(crate) const MAX_SEED: u64 = (1 << 53) - 1;

static TARGET_TY: Ty = Ty::Object(&TARGET);

static DEFAULTS: Object = Object {
    name: "defaults",
    doc: "Values for targets that do not set their own.",
    fields: &[
        optional(
            "processes",
            PROCESSES_TY,
            "Suite processes per worker, or auto for as many as the cluster and the host can handle.",
        ).with_default(|| DEFAULT_PROCESSES.to_string()),
        optional(
            "workers",
            WORKERS_TY,
            "Workers that this machine starts for each cluster.",
        ).with_default(|| DEFAULT_WORKERS.to_string()),
        optional("labels", LABELS_TY, "Labels for every target."),
    ],
    extra: None,
};

pub(crate) static RUN_SCHEMA: Object = Object {
    name: "a run file",
    doc: "A run of Multibeam: one Ginkgo suite, run on the clusters of one or more targets.",
    fields: &[
        required("apiVersion", Ty::Const(API_VERSION), "Version of the format."),
        required("kind", Ty::Const(KIND), "Kind of the document."),
        optional("name", Ty::Text, "Name of the run in lists and views.")
            .with_default(|| format!("{DEFAULT_RUN_NAME:?}")),
        optional(
            "certified",
            Ty::Bool,
            "Whether the run is for certification. Rejects skips, label filters that exclude specs, and \
             specs focused in code, and warns about flake attempts. Default false.",
        ),
        optional(
            "seed",
            Ty::Int { min: 0, max: MAX_SEED as i64 },
            "Ginkgo's random seed for all targets. Default: a random one, which is stored with the run.",
        ),
        optional(
            "failFast",
            Ty::Bool,
            "Whether a target stops at its first failed spec. Default false.",
        ),
        optional(
            "skipIdleWaits",
            Ty::Bool,
            "Whether to save the idle waits of some of Kubernetes' serial specs, with one overlap and placeholder \
             pods. Not allowed in a certified run. Default false.",
        ),
        optional(
            "probe",
            Ty::Choice(&["warn", "require", "off"]),
            "Action when the cluster probe fails, for Kubernetes' suite: warn, or require to stop the run \
             (--require-ready). off disables the probe (--no-probe). Default warn.",
        ),
        optional(
            "keepArguments",
            Ty::Bool,
            "Whether to run Kubernetes' suite as ginkgo would: no cluster checks, no wait for nodes, no \
             added node flags, and [Disruptive] specs run in parallel. Default false.",
        ),
        optional(
            "notes",
            Ty::Text,
            "A file of known failures, relative to the run file. If only these fail, the exit status is 0.",
        ),
        optional(
            "repeat",
            Ty::Int { min: 2, max: MAX_TARGETS as i64 },
            "Number of times to run all specs, to measure their failure rates. Default: once.",
        ),
        optional(
            "confirmFailures",
            Ty::Bool,
            "Whether to retry each failed spec three times in isolation after the run. Default false.",
        ),
        optional(
            "confirmSpecs",
            Ty::Int { min: 1, max: MAX_ISOLATED_RETRY_SPECS as i64 },
            "With confirmFailures: maximum number of specs to retry.",
        )
        .with_default(|| DEFAULT_MAX_RETRIED_SPECS.to_string()),
        optional(
            "confirmTimeout",
            Ty::Duration {
                min: HumanDuration::from_secs(0),
                max: HumanDuration::from_secs(30 * 86_400),
            },
            "With confirmFailures: time limit for all retries.",
        )
        .with_default(|| DEFAULT_RETRY_TIME_LIMIT.to_string()),
        optional(
            "shard",
            Ty::Text,
            "The shard to run, such as 2/4. Default: $MULTIBEAM_SHARD, or else all.",
        ),
        optional(
            "durations",
            Ty::Text,
            "A file of spec durations for balancing shards, relative to the run file. \
             Default: $MULTIBEAM_DURATIONS.",
        ),
        optional(
            "reportDir",
            Ty::Text,
            "An additional directory for junit_01.xml, and for the files that the suite writes to its own \
             --report-dir. Relative to the run file.",
        ),
        optional("reportPrefix", Ty::Text, "With reportDir: the PREFIX in junit_PREFIX01.xml."),
        optional(
            "snapshot",
            Ty::Bool,
            "Whether to save the objects, logs, and journals of each cluster at the end. Default false.",
        ),
        optional(
            "journalPod",
            Ty::Text,
            "With snapshot: the image for privileged pods that read node journals if the kubelet does not \
             expose them. An empty string means the suite's busybox. Default: no such pods.",
        ),
        optional("specTimeout", Ty::Object(&SPEC_TIMEOUT), "When a spec counts as hung."),
        optional("concurrency", Ty::Object(&CONCURRENCY), "Concurrency limits per cluster."),
        optional("limits", Ty::Object(&LIMITS), "Timeouts, retries, and output limits."),
        optional(
            "cleanup",
            Ty::Choice(&["auto", "off"]),
            "Whether to delete a killed spec's leftover resources before its group runs again on that \
             cluster. Default auto.",
        ),
        optional(
            "pods",
            Ty::Object(&PODS),
            "Runs the workers as pods of the clusters, instead of on this machine. `{}` uses all defaults.",
        ),
        optional("results", Ty::Object(&RESULTS), "Where reports are written."),
        optional(
            "coverage",
            Ty::Object(&COVERAGE),
            "Measures which operations of the Kubernetes API the specs use.",
        ),
        optional("images", Ty::Object(&IMAGES), "Registry settings for test images."),
        optional(
            "suite",
            Ty::Object(&SUITE),
            "The suite to run. A target can override it key by key.",
        ),
        optional(
            "plugins",
            Ty::List { item: &PLUGIN_TY, min: 0 },
            "Plugins in Sonobuoy's format. They run on each target after the suite, or alone if there is no suite.",
        ),
        optional(
            "defaults",
            Ty::Object(&DEFAULTS),
            "Values for targets that do not set their own.",
        ),
        required(
            "targets",
            Ty::List { item: &TARGET_TY, min: 1 },
            "The systems under test: one or more targets, each with its clusters.",
        ),
    ],
    extra: None,
};

/// Whether to delete a killed spec's leftover resources before the spec runs again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Cleanup {
    /// Delete the resources that the killed spec is known to have created.
    #[default]
    Auto,
    /// Delete nothing.
    Off,
}

/// A run, with defaults applied, matrices expanded, and references replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RunFile {
    /// The version of the file's format, so that readers of a stored run know it.
    pub api_version: String,
    /// Name of the run.
    pub name: String,
    /// Whether the results are meant for certification.
    pub certified: bool,
    /// The mode that selects the specs, if the caller gave one. It cannot be set in the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<Mode>,
    /// Ginkgo's random seed; `None` if one is to be chosen at random.
    pub seed: Option<u64>,
    /// Whether a target stops at its first failed spec.
    pub fail_fast: bool,
    /// When a spec counts as hung.
    pub spec_timeouts: SpecTimeouts,
    /// Concurrency limits per cluster.
    #[serde(default)]
    pub concurrency: Concurrency,
    /// Timeouts, retries, and output limits.
    pub limits: Limits,
    /// Whether to delete the leftover resources of killed specs.
    pub cleanup: Cleanup,
    /// Settings for running the workers as pods in the clusters under test; `None` if the workers run on hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<Pods>,
    /// Where reports are written.
    pub results: Results,
    /// Registry settings for test images.
    #[serde(default, skip_serializing_if = "Images::is_usual")]
    pub images: Images,
    /// Where the audit events of the clusters are; `None` if API coverage is not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coverage: Option<Coverage>,
    /// The targets, at least one, in the order of the file and of the matrix rows.
    pub targets: Vec<Target>,
}

/// A parsed run file whose targets still contain unexpanded `${...}` references.
#[derive(Debug)]
pub(crate) struct RawRun {
    /// Everything but the targets.
    pub(crate) run: RunFile,
    /// Where `certified` is written.
    pub(crate) certified_span: Option<Span>,
    /// Whether flags have changed the file.
    pub(crate) is_patched: bool,
    /// Where `results.dir` is written.
    pub(crate) results_dir_span: Option<Span>,
    /// Where `images.dockerConfig` is written.
    pub(crate) docker_config_span: Option<Span>,
    pub(crate) suite: RawSuite,
    pub(crate) plugins: PluginList,
    /// The environment variables of each plugin.
    pub(crate) plugin_env: Vec<RawEnv>,
    pub(crate) processes: Option<u32>,
    pub(crate) workers: Option<u32>,
    pub(crate) labels: Vec<(Spanned<String>, Template)>,
    pub(crate) targets: Vec<RawTarget>,
}

/// Reads the whole file.
pub(crate) fn read(node: &Node, mode: Option<Mode>, sink: &mut DiagnosticSink<'_>) -> RawRun {
    let boolean = |key| node.get(key).and_then(Node::boolean).unwrap_or(false);
    let certified = read_certified(node, mode, sink);
    let seed = node.get("seed").and_then(Node::integer).and_then(|n| u64::try_from(n).ok());
    let cleanup = match node.get("cleanup").and_then(Node::string) {
        Some("off") => Cleanup::Off,
        _ => Cleanup::Auto,
    };
    let (results, results_dir_span) = results::read(node, sink);
    let (images, docker_config_span) = images::read(node, sink);
    let run = RunFile {
        api_version: API_VERSION.to_owned(),
        name: read_run_name(node, sink),
        certified,
        mode,
        seed,
        fail_fast: boolean("failFast"),
        spec_timeouts: spec_timeout::read(node, certified, sink),
        concurrency: concurrency::read(node, sink),
        limits: limits::read(node, sink),
        cleanup,
        pods: pods::read(node, sink),
        results,
        images,
        coverage: None,
        targets: Vec::new(),
    };
    let suite = suite::read(node, sink);
    let (plugins, plugin_env) = plugins::read(node, mode.is_some(), sink);
    let mut raw = RawRun {
        run,
        certified_span: node.get("certified").map(|value| value.span),
        is_patched: false,
        results_dir_span,
        docker_config_span,
        suite,
        plugins,
        plugin_env,
        processes: None,
        workers: None,
        labels: Vec::new(),
        targets: Vec::new(),
    };
    // The flag is refused only when a run starts, so that `plan` can show what it would save.
    if certified
        && boolean("skipIdleWaits")
        && let Some(value) = node.get("skipIdleWaits")
        && value.span.is_in_file()
    {
        let message = "skipIdleWaits is not allowed in a certified run".to_owned();
        let hint = "remove it, or set certified: false".to_owned();
        sink.error(Code::NotCertifiable, value.span, message, Some(hint));
    }
    if let Some(defaults) = node.get("defaults") {
        raw.processes = read_processes(defaults);
        raw.workers = read_u32(defaults, "workers");
        raw.labels = read_template_map(defaults, "labels", sink);
    }
    let targets = node.get("targets").map(Node::items).unwrap_or_default();
    raw.targets = targets.iter().map(|node| target::read(node, sink)).collect();
    raw
}

/// Whether the results are meant for certification, according to the file or the mode.
fn read_certified(node: &Node, mode: Option<Mode>, sink: &mut DiagnosticSink<'_>) -> bool {
    let certified_key = node.get("certified").filter(|value| value.boolean() == Some(true));
    match (certified_key, mode) {
        (Some(value), Some(mode)) if !mode.certifies() => {
            let message = format!("certified: true cannot be combined with --mode {mode}");
            let hint = format!("use --mode {}", Mode::CertifiedConformance);
            sink.error(Code::ModeConflict, value.span, message, Some(hint));
            false
        }
        (certified_key, mode) => certified_key.is_some() || mode.is_some_and(Mode::certifies),
    }
}

fn read_run_name(node: &Node, sink: &mut DiagnosticSink<'_>) -> String {
    let Some(template) = read_template(node, "name", ReferenceScope::Run, sink) else {
        return DEFAULT_RUN_NAME.to_owned();
    };
    let name = template.expand(&MatrixRow::new(), 0);
    if !is_run_or_cluster_name(&name) {
        let message = format!("a run cannot be named {}", quote(&name));
        sink.error(
            Code::BadName,
            template.span,
            message,
            Some(RUN_OR_CLUSTER_NAME_RULE.to_owned()),
        );
    }
    name
}
