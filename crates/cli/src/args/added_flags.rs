//! Flags added after the public argument structs were released, since a new field there would be a breaking change. A
//! new option of `run` needs a field in [`AddedFlags`] and a line in [`AddedFlags::apply`].

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgAction, ArgMatches, Args, Command, value_parser};
use multibeam_runner::Run;

use super::selection::parse_time_limit;

/// The newer flags of `run`. The runner rejects combinations that conflict.
#[doc(hidden)]
#[derive(Args, Debug, Default)]
pub struct AddedFlags {
    /// After the run, retry each failed spec three times in isolation. This does not change the verdict.
    #[arg(long, help_heading = FLAKES_HEADING)]
    confirm_failures: bool,

    /// With --confirm-failures: maximum number of specs to retry. Default: 10.
    #[arg(long, value_name = "N", help_heading = FLAKES_HEADING)]
    confirm_specs: Option<u32>,

    /// With --confirm-failures: time limit for all retries. Default: 15m.
    #[arg(long, value_name = "TIME", value_parser = parse_time_limit, help_heading = FLAKES_HEADING)]
    confirm_timeout: Option<Duration>,

    /// Run the specs N times, and show how often each fails. The run cannot be used for certification.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(2..), help_heading = FLAKES_HEADING)]
    repeat: Option<u32>,

    /// A file of known failures, as for `multibeam grid`. If only these fail, the exit status is 0.
    #[arg(long, value_name = "FILE", help_heading = FLAKES_HEADING)]
    pub(crate) notes: Option<PathBuf>,

    /// Skip about six minutes of idle waiting in Kubernetes' serial specs, using placeholder pods. The run
    /// cannot be used for certification.
    #[arg(long, display_order = 100)]
    pub(crate) skip_idle_waits: bool,

    /// Run only this target of the run file. --kubeconfig and --context then replace its clusters.
    #[arg(long, value_name = "NAME")]
    pub(crate) target: Option<String>,

    /// `list --matrix`
    #[arg(skip)]
    pub(crate) matrix: bool,

    /// `merge --file`
    #[arg(skip)]
    pub(crate) run_file: Option<PathBuf>,

    /// `grid --strict`
    #[arg(skip)]
    pub(crate) strict: bool,

    /// `grid --name`
    #[arg(skip)]
    pub(crate) run_name: Option<String>,

    /// `worker --registry`
    #[arg(skip)]
    pub(crate) registry: Option<String>,
}

const FLAKES_HEADING: &str = "Flakes and known failures";

impl AddedFlags {
    /// Applies these options to a run.
    pub(crate) fn apply(self, run: Run) -> Run {
        run.confirm_failures(self.confirm_failures)
            .confirm_specs(self.confirm_specs)
            .confirm_timeout(self.confirm_timeout)
            .repeat(self.repeat)
            .notes(self.notes)
            .skip_idle_waits(self.skip_idle_waits)
    }

    /// The definitions of all added flags of `run`.
    pub(super) fn run_flags() -> Vec<Arg> {
        Self::augment_args(Command::new("")).get_arguments().cloned().collect()
    }

    /// The definition of one added flag of `run`, for reuse in another command.
    pub(super) fn run_flag(id: &str) -> impl Iterator<Item = Arg> {
        Self::run_flags()
            .into_iter()
            .filter(move |flag| flag.get_id() == id)
            .map(|flag| flag.help_heading(None))
    }

    /// The definitions of the added flags that only `command` has. For `run`, see [`Self::run_flags`].
    pub(super) fn flags_specific_to(command: &str) -> Vec<Arg> {
        let switch = |name: &'static str| Arg::new(name).long(name).action(ArgAction::SetTrue);
        match command {
            "grid" => vec![
                Arg::new("run_name").long("name").value_name("NAME").display_order(4).help(
                    "Use only the runs with this name, such as the `name` in the nightly run file",
                ),
                switch("strict").requires("gate").display_order(50).help(
                    "With --gate: also fail for old failures and for specs that have stopped running, unless they are known failures",
                ),
            ],
            "list" => vec![
                switch("matrix").requires("file").conflicts_with_all(["target", "counts", "shard"]).help(
                    "Print only the targets of the run file, as JSON for the matrix of a CI system. Needs no suite",
                ),
            ],
            "merge" => vec![
                Arg::new("run_file").short('f').long("file").value_name("FILE").value_parser(value_parser!(PathBuf))
                    .help("The run is incomplete unless it has all targets of this run file"),
            ],
            "worker" => vec![
                Arg::new("registry").long("registry").value_name("REGISTRY").help(
                    "A mirror of Kubernetes' images, for the suite and its specs. An image \
                     archive, or a directory with e2e.test and kubectl, provides only the suite. \
                     Default: registry.k8s.io",
                ).conflicts_with("accept"),
            ],
            _ => Vec::new(),
        }
    }

    /// Extracts the added flags from a parsed command line.
    pub(super) fn from_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(match matches.subcommand() {
            Some(("run", flags)) => clap::FromArgMatches::from_arg_matches(flags)?,
            Some(("plan", flags)) => {
                Self { skip_idle_waits: flags.get_flag("skip_idle_waits"), ..Self::default() }
            }
            Some(("merge", flags)) => {
                let [notes, run_file] = ["notes", "run_file"].map(|id| flags.get_one(id).cloned());
                Self { notes, run_file, ..Self::default() }
            }
            Some(("list", flags)) => Self { matrix: flags.get_flag("matrix"), ..Self::default() },
            Some(("grid", flags)) => {
                let run_name = flags.get_one("run_name").cloned();
                Self { strict: flags.get_flag("strict"), run_name, ..Self::default() }
            }
            Some(("worker", flags)) => {
                Self { registry: flags.get_one("registry").cloned(), ..Self::default() }
            }
            _ => Self::default(),
        })
    }
}
