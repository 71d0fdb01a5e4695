//! Arguments of `multibeam coverage`, which measures Kubernetes API coverage from audit logs. Most subcommands query a
//! database of imported logs, and [`ScopeArgs`] selects the release and run that a query covers.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use clap::{Arg, ArgAction, Args, Subcommand, ValueEnum};
use multibeam_conformance::MinorRelease;
use multibeam_runfile::DEFAULT_RESULTS_DIR;

/// `multibeam coverage`
#[derive(Args, Debug)]
#[command(after_help = "\
Quick start:
  multibeam coverage policy                 # how to get an audit log
  multibeam coverage add audit.log
  multibeam coverage summary")]
pub struct CoverageArgs {
    /// Directory with the results of runs.
    #[arg(
        long,
        value_name = "DIR",
        default_value = DEFAULT_RESULTS_DIR,
        env = "MULTIBEAM_RESULTS",
        global = true
    )]
    pub results: PathBuf,
    /// The coverage database. Default: coverage.db in the results directory.
    #[arg(long, value_name = "FILE", global = true)]
    pub store: Option<PathBuf>,
    /// The subcommand.
    #[command(subcommand)]
    pub command: CoverageCommand,
}

/// The subcommands of `multibeam coverage`.
#[derive(Debug, Subcommand)]
pub enum CoverageCommand {
    /// Read audit logs, or listen as an audit webhook. Events are counted only once.
    Add(AddArgs),
    /// List the runs: the names under which logs were added.
    Runs(JsonArgs),
    /// Remove a run from the database. Its logs can then be added again.
    Remove(RemoveRunArgs),
    /// Print an audit policy, and how to make an API server use it.
    Policy(PolicyArgs),
    /// Count the operations that tests use.
    Summary(SummaryArgs),
    /// List operations that no conformance test uses, with what a test would have to do.
    Untested(UntestedArgs),
    /// List the tests that use an operation.
    Tests(TestsArgs),
    /// List the operations that tests use.
    Operations(OperationsArgs),
    /// List the operations that a release added, with those that have no conformance test.
    New(ScopeArgs),
    /// Show the new operations and the conformance coverage of each release.
    Progress(JsonArgs),
    /// Show which operations tests use in only one of two runs or releases.
    Diff(DiffArgs),
    /// Fail if a release added stable operations without a conformance test.
    Gate(GateArgs),
    /// List requests that belong to no operation, and why.
    Unmatched(ScopeArgs),
    /// Write an HTML report with a map of the API, the progress over releases, and all operations.
    Html(HtmlArgs),
    /// Show which operations a new test uses while it runs, and which of them no test used before.
    ///
    /// Without --listen, standard input has to be the audit log:
    /// tail -F audit.log | multibeam coverage watch --user-agent live
    Watch(WatchArgs),
    /// Run an SQL query. `select * from describe_relations` lists the views.
    Sql(SqlArgs),
}

/// The release and run to query, and the output format.
#[derive(Args, Debug)]
pub struct ScopeArgs {
    /// The release. Default: the newest one with a log.
    #[arg(long, value_name = "vX.Y")]
    pub release: Option<MinorRelease>,
    /// Only this run, or the logs that were added under this name.
    #[arg(long, value_name = "NAME")]
    pub run: Option<String>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

/// `multibeam coverage add`
#[derive(Args, Debug)]
pub struct AddArgs {
    /// Audit logs, compressed or not, or directories with them. `-` is standard input.
    #[arg(value_name = "PATH", required_unless_present_any = ["openapi", "listen"], conflicts_with = "listen")]
    pub paths: Vec<PathBuf>,
    /// Name to store these logs under, such as `before`. Default: the name of the first file or directory, or
    /// `live` with --listen.
    #[arg(long, value_name = "NAME")]
    pub run: Option<String>,
    /// The release of the API server. Default: detected from the log.
    #[arg(long, value_name = "vX.Y")]
    pub release: Option<MinorRelease>,
    /// Add the operations in this OpenAPI description (`kubectl get --raw /openapi/v2`).
    /// Custom resources are counted separately.
    #[arg(long, value_name = "FILE")]
    pub openapi: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    /// Settings of the audit webhook.
    #[command(flatten)]
    pub webhook: WebhookArgs,
}

/// Where API servers post their audit events.
#[derive(Args, Debug)]
pub struct WebhookArgs {
    /// Act as the audit webhook of a cluster until Ctrl-C, at an address or a port. Default: 127.0.0.1:7490.
    /// See `multibeam coverage policy --for webhook`.
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "7490", value_parser = parse_listen_address)]
    pub listen: Option<SocketAddr>,
    /// Listen with TLS, and accept only certificates from this CA (PEM). Required except on loopback addresses.
    #[arg(long, value_name = "FILE", requires_all = ["listen", "cert", "key"])]
    pub ca: Option<PathBuf>,
    /// Certificate of the webhook (PEM).
    #[arg(long, value_name = "FILE", requires = "ca")]
    pub cert: Option<PathBuf>,
    /// Private key for --cert (PEM).
    #[arg(long, value_name = "FILE", requires = "ca")]
    pub key: Option<PathBuf>,
}

/// Parses a listen address. A bare port means that port on the loopback address.
fn parse_listen_address(text: &str) -> Result<SocketAddr, &'static str> {
    let port = text.trim_start_matches("localhost").trim_start_matches(':').parse::<u16>();
    let parsed = port.map(|port| (Ipv4Addr::LOCALHOST, port).into()).or_else(|_| text.parse());
    parsed.map_err(|_| "expected a port, or an address such as 127.0.0.1:7490")
}

/// `multibeam coverage policy`
#[derive(Args, Debug)]
pub struct PolicyArgs {
    /// Print the configuration of this installer instead.
    #[arg(long = "for", value_name = "INSTALLER", value_enum)]
    pub installer: Option<Installer>,
}

/// The kind of cluster installation to print an audit configuration for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Installer {
    /// A configuration for `kubeadm init --config`.
    Kubeadm,
    /// A configuration for `kind create cluster --config`.
    Kind,
    /// A configuration for /etc/rancher/k3s/config.yaml.
    K3s,
    /// Where managed clusters keep their audit logs.
    Managed,
    /// A configuration that makes an API server send its events to --listen, or to a run.
    Webhook,
}

/// `multibeam coverage summary`
#[derive(Args, Debug)]
pub struct SummaryArgs {
    /// The release and run to query, and the output format.
    #[command(flatten)]
    pub scope: ScopeArgs,
    /// Group the operations by this property.
    #[arg(long, value_name = "WHAT", value_enum)]
    pub by: Option<Grouping>,
}

/// The property by which API operations are grouped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Grouping {
    /// The SIG whose tests use them.
    Sig,
    /// The part of the API, such as apps.
    Group,
    /// The kind of their objects.
    Kind,
}

/// `multibeam coverage untested`
#[derive(Args, Debug)]
pub struct UntestedArgs {
    /// The release and run to query, and the output format.
    #[command(flatten)]
    pub scope: ScopeArgs,
    /// List all operations that no test uses: also beta and alpha ones, and those that need no conformance test.
    #[arg(long)]
    pub all: bool,
}

/// `multibeam coverage tests`
#[derive(Args, Debug)]
pub struct TestsArgs {
    /// The operation, such as createCoreV1NamespacedPod.
    #[arg(value_name = "OPERATION")]
    pub operation: String,
    /// The release and run to query, and the output format.
    #[command(flatten)]
    pub scope: ScopeArgs,
}

/// `multibeam coverage operations`
#[derive(Args, Debug)]
pub struct OperationsArgs {
    /// The name of a test, or a part of it. Default: all tests.
    #[arg(value_name = "TEST")]
    pub test: Option<String>,
    /// The release and run to query, and the output format.
    #[command(flatten)]
    pub scope: ScopeArgs,
}

/// `multibeam coverage remove`
#[derive(Args, Debug)]
pub struct RemoveRunArgs {
    /// The run, or the name under which logs were added.
    #[arg(value_name = "NAME")]
    pub run: String,
}

/// `multibeam coverage progress` and `runs`
#[derive(Args, Debug)]
pub struct JsonArgs {
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

/// `multibeam coverage diff`
#[derive(Args, Debug)]
pub struct DiffArgs {
    /// A run or a release.
    #[arg(value_name = "BEFORE")]
    pub before: String,
    /// The run or release to compare with.
    #[arg(value_name = "AFTER")]
    pub after: String,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

/// `multibeam coverage gate`
#[derive(Args, Debug)]
#[command(after_help = "\
Exit status:
  0  every new operation that needs a conformance test has one
  1  at least one has none
  2  the release has no log, or its newest run has the requests of several days
  3  invalid input
  4  environment error")]
pub struct GateArgs {
    /// The release. Default: the newest one with a log.
    #[arg(long, value_name = "vX.Y")]
    pub release: Option<MinorRelease>,
    /// Only this run, or the logs that were added under this name. Default: the release's newest run.
    #[arg(long, value_name = "NAME")]
    pub run: Option<String>,
    /// File with operations that need no conformance test, instead of the built-in list: one per line, or
    /// Kubernetes' ineligible_endpoints.yaml.
    #[arg(long, value_name = "FILE")]
    pub not_eligible: Option<PathBuf>,
    /// File with operations whose conformance test is still pending: one per line, or Kubernetes'
    /// pending_eligible_endpoints.yaml.
    #[arg(long, value_name = "FILE")]
    pub pending: Option<PathBuf>,
    /// Output format.
    #[arg(long, value_enum, default_value_t = GateFormat::Text)]
    pub format: GateFormat,
    /// The same as --format json.
    #[arg(long, conflicts_with = "format")]
    pub json: bool,
}

/// An output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum GateFormat {
    /// Human-readable text.
    Text,
    /// One JSON object.
    Json,
    /// JUnit, with one test case for each new operation.
    Junit,
}

/// `multibeam coverage html`
#[derive(Args, Debug)]
// The output file is positional here, but other commands take it as `-o FILE`. A hidden `-o` switch, which does
// nothing, makes that spelling work too.
#[command(arg(Arg::new("o").short('o').long("output").action(ArgAction::SetTrue).hide(true)))]
pub struct HtmlArgs {
    /// File to write.
    #[arg(value_name = "FILE")]
    pub output: PathBuf,
    /// The release. Default: the newest one with a log.
    #[arg(long, value_name = "vX.Y")]
    pub release: Option<MinorRelease>,
    /// Only this run, or the logs that were added under this name.
    #[arg(long, value_name = "NAME")]
    pub run: Option<String>,
}

/// `multibeam coverage watch`
#[derive(Args, Debug)]
pub struct WatchArgs {
    /// Show requests whose user agent contains this text.
    #[arg(long, value_name = "TEXT")]
    pub user_agent: String,
    /// The release. Default: the newest one with a log.
    #[arg(long, value_name = "vX.Y")]
    pub release: Option<MinorRelease>,
    /// Settings of the audit webhook.
    #[command(flatten)]
    pub webhook: WebhookArgs,
}

/// `multibeam coverage sql`
#[derive(Args, Debug)]
pub struct SqlArgs {
    /// The query, such as "select endpoint from untested_stable_endpoint".
    #[arg(value_name = "QUERY")]
    pub query: String,
    /// Output format.
    #[arg(long, value_enum, default_value_t = SqlFormat::Table)]
    pub format: SqlFormat,
    /// The same as --format json.
    #[arg(long, conflicts_with = "format")]
    pub json: bool,
}

/// An output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SqlFormat {
    /// A human-readable table.
    Table,
    /// CSV, with the names of the columns in the first line.
    Csv,
    /// An array with an object for each row.
    Json,
}
