//! Flags that describe a run, or override its run file.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, value_parser};
use multibeam_ginkgo::argv::given::{last_flag_value, parse_go_duration};
use multibeam_model::run::{DEFAULT_SUITE_TIMEOUT, SuiteSpec};
use multibeam_runfile::{DEFAULT_PROCESSES, HumanDuration, MAX_PROCESSES};
use multibeam_runner::{ClusterSelection, Run, Selection};
use multibeam_runs::report_dir::ReportDir;

use super::clusters::ClusterArgs;
use super::mode::ModeArg;

/// Flags that select the suite, specs, and clusters.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Suite, specs, and clusters")]
pub struct SelectionArgs {
    /// The clusters.
    #[command(flatten)]
    pub clusters: ClusterArgs,

    /// A Ginkgo test binary, or a release of Kubernetes such as v1.36.2. Default: the conformance suite of
    /// each cluster's own release.
    #[arg(long, value_name = "FILE|RELEASE")]
    pub suite: Option<String>,

    /// A mirror of Kubernetes' images, such as localhost:5000/k8s, for the suite and its specs. An image
    /// archive, or a directory with e2e.test and kubectl, provides only the suite. Default: registry.k8s.io.
    #[arg(long, value_name = "REGISTRY")]
    pub registry: Option<String>,

    /// Run the specs whose name matches this Go regular expression, such as '\[sig-network\]'. Can be
    /// repeated.
    #[arg(long, value_name = "REGEX")]
    pub focus: Vec<String>,

    /// Skip the specs whose name matches this Go regular expression. Can be repeated.
    #[arg(long, value_name = "REGEX")]
    pub skip: Vec<String>,

    /// Run the specs whose labels match this Ginkgo label filter, such as 'Conformance && !Slow'.
    #[arg(long, value_name = "FILTER")]
    pub label_filter: Option<String>,

    /// Run the spec with this name, or else those whose name contains this text. Can be repeated.
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    pub spec: Vec<String>,

    /// Run the specs whose whole names are in this file, one in each line. Can be repeated.
    #[arg(long, value_name = "FILE")]
    pub spec_list: Vec<PathBuf>,

    /// Skip the specs whose whole names are in this file. Can be repeated.
    #[arg(long, value_name = "FILE")]
    pub skip_list: Vec<PathBuf>,

    /// Run the specs that this mode selects. The run file must not select specs itself.
    #[arg(long, value_enum, value_name = "NAME", conflicts_with_all = ["focus", "skip"])]
    pub mode: Option<ModeArg>,

    /// Ginkgo's random seed (0 to 2147483647). Default: `seed` in the run file, or else a random one for a run.
    #[arg(long, value_parser = value_parser!(i64).range(0..=2_147_483_647))]
    pub seed: Option<i64>,

    /// Use only this target of the run file. --kubeconfig and --context then replace its clusters.
    #[arg(long, value_name = "NAME")]
    pub target: Option<String>,

    /// A label for the results, such as cni=cilium. Can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value)]
    pub label: Vec<(String, String)>,

    /// Name of the run. Also names the target if there is only one.
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,

    /// How often a failing spec is run.
    #[arg(long, value_name = "N", help = format!("Run a failing spec up to N times. Default: {}", SuiteSpec::default().flake_attempts))]
    pub flake_attempts: Option<u32>,

    /// The time limit of the suite.
    #[arg(long, value_name = "TIME", value_parser = parse_time_limit,
          help = format!("Time limit for the suite, such as 90m. Default: {}", HumanDuration(DEFAULT_SUITE_TIMEOUT)))]
    pub timeout: Option<Duration>,

    /// Stop a target at its first failed spec.
    #[arg(long)]
    pub fail_fast: bool,

    /// An environment variable for the suite. Can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value)]
    pub env: Vec<(String, String)>,

    /// Arguments for the suite, such as --provider=local.
    #[arg(last = true, value_name = "ARGS")]
    pub args: Vec<String>,

    /// The number of suite processes.
    #[arg(long, value_name = "N", value_parser = parse_processes::<MAX_PROCESSES>,
          help = format!("Suite processes per cluster, or auto for as many as the cluster and this host can handle. \
                          Default: auto for Kubernetes' suite, and {DEFAULT_PROCESSES} for others"))]
    pub processes: Option<u32>,

    /// Save these settings as a run file.
    #[arg(long, value_name = "FILE")]
    pub save: Option<PathBuf>,
}

/// Flags that also write the JUnit report and the suite's own report files to a fixed directory.
#[derive(Args, Clone, Debug, Default)]
pub struct ReportDirArgs {
    /// Also write junit_01.xml here, with the files from the suite's own --report-dir, such as pod logs of failed
    /// specs.
    #[arg(long, value_name = "DIR")]
    pub report_dir: Option<PathBuf>,

    /// Name the JUnit file junit_<PREFIX>01.xml.
    #[allow(rustdoc::invalid_html_tags, reason = "the comment is the help text")]
    #[arg(long, value_name = "PREFIX", requires = "report_dir")]
    pub report_prefix: Option<String>,
}

impl ReportDirArgs {
    /// The report directory and file prefix, if `--report-dir` was given.
    pub(crate) fn to_report_dir(&self) -> Option<ReportDir> {
        let prefix = self.report_prefix.clone().unwrap_or_default();
        Some(ReportDir { path: self.report_dir.clone()?, prefix })
    }
}

fn parse_key_value(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}

pub(super) fn parse_time_limit(text: &str) -> Result<Duration, &'static str> {
    parse_go_duration(text).ok_or("expected a duration such as 90m or 1h30m")
}

/// An invalid value of `--processes`. Holds the allowed maximum.
#[derive(Debug, thiserror::Error)]
#[error("expected a number from 1 to {0}, or auto")]
pub(super) struct BadProcessCount(u32);

/// Parses a number of processes up to `MAX`, or `auto`.
pub(super) fn parse_processes<const MAX: u32>(text: &str) -> Result<u32, BadProcessCount> {
    if text == "auto" {
        return Ok(multibeam_model::load::AUTO);
    }
    text.parse().ok().filter(|number| (1..=MAX).contains(number)).ok_or(BadProcessCount(MAX))
}

impl From<&SelectionArgs> for Selection {
    fn from(args: &SelectionArgs) -> Self {
        let args = args.clone();
        Self {
            clusters: (&args.clusters).into(),
            suite: args.suite,
            registry: args.registry,
            focus: args.focus,
            skip: args.skip,
            label_filter: args.label_filter,
            specs: args.spec,
            spec_lists: args.spec_list,
            skip_lists: args.skip_list,
            labels: args.label,
            name: args.name,
            flake_attempts: args.flake_attempts,
            timeout: args.timeout,
            fail_fast: args.fail_fast,
            env: args.env,
            args: args.args,
            processes: args.processes,
            save: args.save,
            ..Self::default()
        }
    }
}

impl SelectionArgs {
    /// Builds the run from these flags, on top of `file` if there is one.
    pub(crate) fn build_run(&self, file: Option<&PathBuf>) -> Run {
        let run = match file {
            Some(file) => Run::from_file_with(file, self.into()),
            None => Run::from_selection(self.into()),
        };
        self.configure(run, file.is_some())
    }

    /// Adds the flags that are not part of a [`Selection`].
    pub(crate) fn configure(&self, run: Run, has_file: bool) -> Run {
        // Without a run file, the selection has the clusters.
        let clusters = if has_file { (&self.clusters).into() } else { ClusterSelection::default() };
        run.only_target(self.target.clone(), clusters)
            .mode(self.mode.map(Into::into))
            .seed(self.seed)
    }

    /// Whether no flag says what to run or where.
    pub fn is_empty(&self) -> bool {
        self.clusters.kubeconfig.is_empty()
            && self.clusters.context.is_empty()
            && self.suite.is_none()
            && self.focus.is_empty()
            && self.skip.is_empty()
            && self.label_filter.is_none()
            && self.spec.is_empty()
            && self.spec_list.is_empty()
            && self.skip_list.is_empty()
            && self.mode.is_none()
            && last_flag_value(&self.args, "kubeconfig").is_none_or(|path| path.is_empty())
            && self.processes.is_none()
    }
}

/// Removes each `--focus`, `--skip`, and `--label-filter` with an empty value. Scripts pass `--skip="$SKIP"`, and
/// Ginkgo treats an empty value as no filter. Call this before parsing, or clap reports that the empty filter conflicts
/// with flags such as `--mode`.
pub(crate) fn without_empty_filters(args: Vec<OsString>) -> Vec<OsString> {
    let mut kept = Vec::new();
    let mut args = args.into_iter().peekable();
    while let Some(arg) = args.next() {
        let is_empty_filter = match arg.to_str() {
            Some("--") => {
                kept.extend(std::iter::once(arg).chain(args));
                break;
            }
            Some("--focus=" | "--skip=" | "--label-filter=") => true,
            Some("--focus" | "--skip" | "--label-filter") => {
                args.next_if(|value| value.is_empty()).is_some()
            }
            _ => false,
        };
        if !is_empty_filter {
            kept.push(arg);
        }
    }
    kept
}
