//! Arguments of `multibeam list`, `multibeam plan`, and `multibeam run`.

use std::convert::identity;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, value_parser};
use multibeam_runfile::{DEFAULT_MAX_RETRIED_SPECS, DEFAULT_RETRY_TIME_LIMIT};
use multibeam_runner::shards::MAX_SHARDS;

use super::location::RunLocation;
use super::merge::ShardArgs;
use super::plugins::PluginArgs;
use super::pods::PodArgs;
use super::selection::{ReportDirArgs, SelectionArgs, parse_time_limit};
use super::snapshot::JournalArgs;
use super::web::LOOPBACK_ANY_PORT;

const FLAKES_HEADING: &str = "Flakes and known failures";

/// `multibeam plan`
#[derive(Args, Debug)]
pub struct PlanArgs {
    /// The run file. Other flags override its keys.
    #[arg(short, long, value_name = "FILE", conflicts_with = "save")]
    pub file: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    /// Also write the plan as a self-contained HTML report.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Where the durations of earlier runs are stored.
    #[command(flatten)]
    pub location: RunLocation,
    /// Memory that a suite process is assumed to need, in MiB.
    #[arg(long, value_name = "MIB", default_value_t = 256,
          value_parser = value_parser!(u64).range(1..=1_048_576))]
    pub process_memory: u64,
    /// Also show how long each of N jobs would take with `run --shard I/N`.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=i64::from(MAX_SHARDS)))]
    pub shards: Option<u32>,
    /// Also use the durations in this file, and balance shards with them. Default: $MULTIBEAM_DURATIONS.
    #[arg(long, value_name = "FILE")]
    pub durations: Option<PathBuf>,
    /// The suite, specs, and clusters.
    #[command(flatten)]
    pub selection: SelectionArgs,
    /// Save about eleven minutes of idle waiting in Kubernetes' serial specs, with placeholder pods and one overlap. The run
    /// cannot be used for certification.
    #[arg(long, display_order = 100)]
    pub skip_idle_waits: bool,
}

/// `multibeam list`
#[derive(Args, Debug)]
pub struct ListArgs {
    /// The run file. Other flags override its keys.
    #[arg(short, long, value_name = "FILE", conflicts_with = "save")]
    pub file: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    /// Print only the counts.
    #[arg(long)]
    pub counts: bool,
    /// The suite, specs, and clusters.
    #[command(flatten)]
    pub selection: SelectionArgs,
    /// The shard to list.
    #[command(flatten)]
    pub shards: ShardArgs,
    /// Print only the targets of the run file, as JSON for the matrix of a CI system. Needs no suite.
    #[arg(long, requires = "file", conflicts_with_all = ["target", "counts", "shard"])]
    pub matrix: bool,
}

/// `multibeam run`
#[derive(Args, Debug)]
#[command(
    override_usage = "multibeam run --kubeconfig <FILE>... [OPTIONS] [-- <ARGS>...]
       multibeam run --file <FILE> [--target <NAME>] [OPTIONS]
       multibeam run --resume [RUN] [OPTIONS]
       multibeam run --rerun-failed <RUN> [OPTIONS]",
    // Clap sorts help sections by their first flag. `mut_arg` moves a flag to the end of the list, so these calls,
    // which change nothing else, make "Services and TLS" the last section.
    mut_arg("endpoint", identity), mut_arg("ca", identity), mut_arg("cert", identity), mut_arg("key", identity), mut_arg("plaintext", identity),
    mut_arg("results", |results| results.help(
        "Directory for the results. Default: `results.dir` in the run file"
    )),
    mut_arg("mode", |mode| mode.conflicts_with("rerun_failed")),
    mut_args(super::help::place_run_flag),
    disable_help_flag = true,
    arg = super::help::compact_help_flag()
)]
pub struct RunArgs {
    /// The run file. Other flags override its keys.
    #[arg(short, long, value_name = "FILE", conflicts_with = "save")]
    pub file: Option<PathBuf>,

    /// Start the run and exit. It continues in the background or, with --endpoint, on the coordinator.
    #[arg(long)]
    pub detach: bool,

    /// Also show the run live in a browser. ADDR is a loopback address. Default: any free port.
    #[arg(long, value_name = "ADDR", num_args = 0..=1, default_missing_value = LOOPBACK_ANY_PORT)]
    pub web: Option<std::net::SocketAddr>,

    /// Print events as JSON, one per line.
    #[arg(long, conflicts_with = "plain")]
    pub json: bool,

    /// Print lines instead of the live view.
    #[arg(long)]
    pub plain: bool,

    /// Resume an unfinished run. Default: the newest one. Specs that have a result are not run again. The
    /// flags of its first command may be repeated.
    #[arg(long, value_name = "RUN")]
    pub resume: Option<Option<String>>,

    /// With --resume: also resume a run that was cancelled, that is a copy, or that died on another host. Specs that a
    /// cancel interrupted stay failed.
    #[arg(long, requires = "resume")]
    pub force: bool,

    /// Start a new run with only the specs that failed in this run, or in the results at this path: an artifact, a
    /// Sonobuoy archive, a JUnit file. --spec selects among them. It cannot be used for certification.
    #[arg(long, value_name = "RUN", conflicts_with = "save")]
    pub rerun_failed: Option<String>,

    /// Stop the run if the probe finds that a cluster is broken.
    #[arg(long, conflicts_with = "no_probe")]
    pub require_ready: bool,

    /// Do not probe the clusters when running Kubernetes' suite. The probe creates two namespaces with up to 12
    /// pods per node, some as root or with host ports, and a webhook, a CRD, and a PersistentVolume.
    #[arg(long)]
    pub no_probe: bool,

    /// The suite, specs, and clusters.
    #[command(flatten)]
    pub selection: SelectionArgs,

    /// An additional directory for the JUnit report and the suite's own report files.
    #[command(flatten)]
    pub reports: ReportDirArgs,

    /// The shard to run.
    #[command(flatten)]
    pub shards: ShardArgs,

    /// Sonobuoy plugins to run after the suite.
    #[command(flatten)]
    pub plugins: PluginArgs,

    /// At the end, save the objects, logs, and journals of each cluster, without secrets.
    #[arg(long)]
    pub snapshot: bool,

    /// Settings for collecting node journals in the snapshot.
    #[command(flatten)]
    pub journals: JournalArgs,

    /// Settings for running the workers as pods.
    #[command(flatten)]
    pub pods: PodArgs,

    /// Where to write the results and, with --endpoint, where to submit the run.
    #[command(flatten)]
    pub location: RunLocation,

    /// After the run, retry each failed spec three times in isolation. This does not change the verdict.
    #[arg(long, help_heading = FLAKES_HEADING)]
    pub confirm_failures: bool,

    /// How many failed specs are retried.
    #[arg(long, value_name = "N", help_heading = FLAKES_HEADING,
          help = format!("With --confirm-failures: maximum number of specs to retry. Default: {DEFAULT_MAX_RETRIED_SPECS}"))]
    pub confirm_specs: Option<u32>,

    /// The time limit of the retries.
    #[arg(long, value_name = "TIME", value_parser = parse_time_limit, help_heading = FLAKES_HEADING,
          help = format!("With --confirm-failures: time limit for all retries. Default: {DEFAULT_RETRY_TIME_LIMIT}"))]
    pub confirm_timeout: Option<Duration>,

    /// Run the specs N times, and show how often each fails. The run cannot be used for certification.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(2..), help_heading = FLAKES_HEADING)]
    pub repeat: Option<u32>,

    /// A file of known failures, as for `multibeam grid`. If only these fail, the exit status is 0.
    #[arg(long, value_name = "FILE", help_heading = FLAKES_HEADING)]
    pub notes: Option<PathBuf>,

    /// Save about eleven minutes of idle waiting in Kubernetes' serial specs, with placeholder pods and one overlap. The run
    /// cannot be used for certification.
    #[arg(long, display_order = 100)]
    pub skip_idle_waits: bool,
}
