//! The syntax of the command line. Nothing here reads a file or a clock.

mod aggregator;
mod bundle;
mod clean;
mod clusters;
mod compare;
mod conformance;
mod coordinator;
mod coverage;
mod deploy;
mod doctor;
mod drop_in;
mod files;
mod grid;
mod help;
mod history;
mod images;
mod location;
mod merge;
mod mode;
mod pki;
mod plugins;
mod pods;
mod report;
mod run;
mod runs;
mod selection;
mod shell;
mod snapshot;
pub(crate) mod suggest;
mod web;
mod worker;

use clap::error::{ContextKind, ContextValue};
use clap::{Parser, Subcommand, ValueEnum};
use multibeam_text::format_hint;

pub use aggregator::{
    AggregatorArgs, AggregatorCommand, AggregatorServeArgs, GroupLocation, MemberArg, RunningGroup,
};
pub use bundle::BundleArgs;
pub use clean::CleanArgs;
pub use clusters::ClusterArgs;
pub use compare::{CompareArgs, ExportArgs, ExportFormat};
pub use conformance::{
    ConformanceArgs, ConformanceCommand, ListsArgs, ReleasesArgs, ReportFormat, StatsArgs,
    VerifyArgs,
};
pub use coordinator::CoordinatorArgs;
pub use coverage::{
    AddArgs, CoverageArgs, CoverageCommand, DiffArgs, GateArgs, GateFormat, Grouping, HtmlArgs,
    Installer, JsonArgs, OperationsArgs, PolicyArgs, RemoveRunArgs, ScopeArgs, SqlArgs, SqlFormat,
    SummaryArgs, TestsArgs, UntestedArgs, WatchArgs, WebhookArgs,
};
pub use deploy::DeployArgs;
pub use doctor::DoctorArgs;
pub use drop_in::RawArgs;
pub use files::{CheckArgs, Example, InitArgs, InstallArgs, SchemaOf};
pub use grid::GridArgs;
pub use history::{
    HistoryArgs, HistoryCommand, HistoryExportArgs, HistoryImportArgs, HistoryListArgs,
};
pub use images::{ImagesArgs, ImagesCommand, ImagesListArgs, ImagesMirrorArgs, ImagesOf};
pub use location::{RunLocation, TlsArgs};
pub use merge::{MergeArgs, ShardArgs};
pub use mode::ModeArg;
pub use pki::{PkiArgs, PkiCommand, RoleArg};
pub use plugins::PluginArgs;
pub use pods::PodArgs;
pub use report::ReportArgs;
pub use run::{ListArgs, PlanArgs, RunArgs};
pub use runs::{AttachArgs, CancelArgs, LogsArgs, ResultsArgs, RunsArgs, StatusArgs, StopArgs};
pub(crate) use selection::without_empty_filters;
pub use selection::{ReportDirArgs, SelectionArgs};
pub use shell::{CompletionsArgs, ManArgs};
pub use snapshot::JournalArgs;
pub use web::WebArgs;
pub use worker::WorkerArgs;

/// Run a Ginkgo suite in parallel on several clusters, and get one report per target.
#[derive(Debug, Parser)]
#[command(name = "multibeam", version = env!("MULTIBEAM_VERSION"), propagate_version = true, max_term_width = 100)]
#[command(help_template = help::top_level_template(), override_usage = "multibeam <COMMAND> [OPTIONS]")]
#[command(after_help = "\
Quick start: multibeam run --kubeconfig FILE runs the conformance suite of the cluster's release.
Options: --color WHEN, --log FILTER, --version. See `multibeam COMMAND --help` for a command's options.
Exit status of run, attach, and status --watch: 0 passed, 1 specs failed, 2 incomplete,
3 invalid input, 4 environment error.")]
pub struct Cli {
    /// The subcommand.
    #[command(subcommand)]
    pub command: Command,

    /// When to use colours.
    #[arg(long, global = true, display_order = 100, value_enum, default_value_t = ColorChoice::Auto, value_name = "WHEN")]
    pub color: ColorChoice,

    /// What to log to standard error, such as `info` or `multibeam_worker=debug`.
    #[arg(long, global = true, display_order = 101, env = "MULTIBEAM_LOG", value_name = "FILTER")]
    pub log: Option<String>,
}

/// When to use colours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ColorChoice {
    /// On a terminal, unless NO_COLOR is set.
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

/// Whether the user wants colours; `None` if that depends on the stream.
impl From<ColorChoice> for Option<bool> {
    fn from(choice: ColorChoice) -> Self {
        (choice != ColorChoice::Auto).then_some(choice == ColorChoice::Always)
    }
}

/// The subcommands of `multibeam`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Print a commented example of a run file or product file.
    Init(InitArgs),
    /// Check whether clusters are ready to run a suite.
    Doctor(DoctorArgs),
    /// Delete resources left behind by earlier runs, including those of Sonobuoy and Hydrophone.
    Clean(CleanArgs),
    /// List the specs of a run, without running them.
    List(ListArgs),
    /// Estimate how long a run will take, without running it.
    Plan(PlanArgs),
    /// Start a run, or resume one.
    Run(Box<RunArgs>),
    /// Run suites with the flags of the ginkgo command.
    Ginkgo(RawArgs),
    /// Show the state of a run.
    Status(StatusArgs),
    /// Print the log of a run.
    Logs(LogsArgs),
    /// Show the summary of a run and write its result files.
    ///
    /// This also works while the run is in progress.
    Results(ResultsArgs),
    /// Generate the HTML report, with failure causes, a timeline, and the certification status.
    ///
    /// Every run generates this report when it finishes. It is a single file that you can share.
    Report(ReportArgs),
    /// Merge the results of several jobs, such as shards, into one run.
    Merge(MergeArgs),
    /// Show how the results of targets differ, and which labels explain it.
    Compare(CompareArgs),
    /// Show the test history: regressions, consistent failures, and flakes.
    Grid(Box<GridArgs>),
    /// Export results for other tools, such as Sonobuoy or TestGrid.
    Export(ExportArgs),
    /// Follow a run in the live view.
    Attach(AttachArgs),
    /// Serve the web UI, with live runs and the test history.
    Web(WebArgs),
    /// Stop a run on this machine. `run --resume` continues it.
    ///
    /// Running specs are interrupted and can clean up in their cluster. They run again later.
    Stop(StopArgs),
    /// Cancel a run.
    ///
    /// Running specs are interrupted and can clean up in their cluster. Results that still arrive count.
    Cancel(CancelArgs),
    /// List all runs.
    Runs(RunsArgs),
    /// Show, export, or import the durations of specs.
    ///
    /// Plans and schedules are based on these durations.
    #[command(visible_alias = "durations")]
    History(HistoryArgs),
    /// Check a run file or product file, or print its JSON schema.
    Check(CheckArgs),
    /// Check results or submissions against the rules for Certified Kubernetes.
    Verify(Box<VerifyArgs>),
    /// Create and verify Certified Kubernetes submissions from run results.
    Bundle(Box<BundleArgs>),
    /// Show which tests a release of Kubernetes requires, and how releases differ.
    Conformance(ConformanceArgs),
    /// Show which Kubernetes API operations the tests use, based on an audit log.
    Coverage(Box<CoverageArgs>),
    /// List the container images that a suite uses, or copy them to a mirror.
    Images(ImagesArgs),
    /// Run a Sonobuoy command unchanged.
    Sonobuoy(RawArgs),
    /// Run a Hydrophone command unchanged.
    Hydrophone(RawArgs),
    /// Start a coordinator, which decides which spec runs where.
    Coordinator(CoordinatorArgs),
    /// Start an aggregator, which keeps the ledger, or manage a group of aggregators.
    Aggregator(Box<AggregatorArgs>),
    /// Start a worker, which runs suite processes against one cluster.
    Worker(WorkerArgs),
    /// Generate certificates for services and users.
    Pki(PkiArgs),
    /// Copy this binary to a directory, such as a volume that another container mounts.
    Install(InstallArgs),
    /// Print the completions for a shell.
    Completions(CompletionsArgs),
    /// Print the man page, or write the man pages of all commands.
    Man(ManArgs),
    /// Generate Kubernetes manifests for the services, to apply with `kubectl apply -k`.
    ///
    /// The output includes certificates, and a worker for each cluster under test. No cluster is
    /// contacted. Run it again to add or remove workers: valid certificates and your own
    /// kustomization.yaml stay.
    Deploy(DeployArgs),
}

impl Command {
    /// Whether the command runs until it is stopped, as a part of the services.
    pub(crate) fn is_service(&self) -> bool {
        match self {
            Self::Aggregator(args) => args.command.is_none(),
            other => matches!(other, Self::Coordinator(_) | Self::Worker(_)),
        }
    }
}

/// Detects use as a drop-in replacement for `sonobuoy`, `hydrophone`, or `ginkgo`. Returns that command if the binary's
/// name or its first argument selects one.
pub(crate) fn parse_drop_in_command(args: &[std::ffi::OsString]) -> Option<Cli> {
    let command = drop_in::candidate_commands(args).find_map(|(name, args)| match name {
        "sonobuoy" => Some(Command::Sonobuoy(args)),
        "hydrophone" => Some(Command::Hydrophone(args)),
        "ginkgo" => Some(Command::Ginkgo(args)),
        _ => None,
    })?;
    Some(Cli { command, color: ColorChoice::Auto, log: std::env::var("MULTIBEAM_LOG").ok() })
}

/// Parses a command line.
///
/// # Errors
/// When the command line is invalid or asks for help.
pub fn parse_command_line(args: Vec<std::ffi::OsString>) -> Result<Cli, clap::Error> {
    parse_drop_in_command(&args)
        .map_or_else(|| Cli::try_parse_from(without_empty_filters(args)), Ok)
}

/// A hint for a wrong command line: the user may have given a run file without `-f`.
pub(crate) fn did_you_mean(error: &clap::Error) -> Option<String> {
    if error.kind() != clap::error::ErrorKind::UnknownArgument {
        return None;
    }
    let Some(ContextValue::String(argument)) = error.get(ContextKind::InvalidArg) else {
        return None;
    };
    let is_file = [".yaml", ".yml"].iter().any(|extension| argument.ends_with(extension));
    (is_file && !argument.starts_with('-'))
        .then(|| format_hint(format!("did you mean `-f {argument}`?")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_error(line: &[&str]) -> clap::Error {
        Cli::try_parse_from([&["multibeam"], line].concat()).unwrap_err()
    }

    #[test]
    fn a_run_file_without_its_flag_gets_a_hint() {
        let hint = did_you_mean(&parse_error(&["run", "run.yaml"]));
        assert_eq!(hint.as_deref(), Some("(hint: did you mean `-f run.yaml`?)"));
        for other in [&["run", "now"][..], &["run", "--nope.yaml"], &["export"]] {
            assert_eq!(did_you_mean(&parse_error(other)), None, "{other:?}");
        }
    }

    #[test]
    fn the_usage_of_run_lists_all_forms() {
        let usage = parse_error(&["run", "--nope"]).to_string();
        for form in
            ["--kubeconfig <FILE>...", "--file <FILE>", "--resume [RUN]", "--rerun-failed <RUN>"]
        {
            assert!(usage.contains(&format!("multibeam run {form}")), "{usage}");
        }
    }

    #[test]
    fn a_resume_needs_no_name() {
        let resume =
            |line: &[&str]| match Cli::try_parse_from([&["multibeam", "run"], line].concat()) {
                Ok(Cli { command: Command::Run(args), .. }) => args.resume,
                other => panic!("{other:?}"),
            };
        assert_eq!(resume(&["--resume"]), Some(None));
        assert_eq!(resume(&["--resume", "--force"]), Some(None));
        assert_eq!(resume(&["--resume", "r"]), Some(Some("r".to_owned())));
        assert_eq!(resume(&["-f", "run.yaml"]), None);
    }
}
