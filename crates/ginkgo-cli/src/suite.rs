//! A compiled suite: builds its process commands, and reads console and report settings from its arguments.

use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};

use multibeam_ginkgo::argv::given::{take_flag_values, take_switch};
use multibeam_ginkgo::render::{ConsoleSettings, Verbosity};
use multibeam_support::error::Error;
use tokio::process::Command;

use crate::packages::Package;
use crate::reports::ReportFormat;

/// The exit status of a suite that passed with specs focused in its source.
pub(crate) const FOCUS_EXIT_STATUS: u8 = 197;

/// The spellings of the switch for a dry run.
pub(crate) const DRY_RUN_FLAGS: &[&str] = &["ginkgo.dry-run", "ginkgo.dryRun"];

/// The flags for report formats that only Ginkgo itself writes.
pub(crate) const GINKGO_ONLY_REPORT_FLAGS: [&str; 2] =
    ["ginkgo.gojson-report", "ginkgo.teamcity-report"];
/// Go's warning when there is no test function to run. A `TestMain` may print anything before and after it.
pub(crate) const NO_TESTS_WARNING: &str = "warning: no tests to run";

/// The order in which Ginkgo gives its flags to a suite, without the prefix `ginkgo.`.
const FLAG_ORDER: &str = "test.timeout seed randomize-all fail-on-pending fail-fast flake-attempts fail-on-empty dry-run \
    poll-progress-after poll-progress-interval source-root timeout grace-period output-interceptor-mode label-filter \
    sem-ver-filter focus skip focus-file skip-file parallel.process parallel.total parallel.host no-color v vv succinct \
    trace show-node-events github-output silence-skips force-newlines json-report junit-report test.coverprofile \
    test.run test.v";

/// One run of a test binary.
pub(crate) struct SuiteInvocation<'a> {
    pub(crate) package: &'a Package,
    pub(crate) binary: &'a Path,
    /// The arguments that Ginkgo would pass, except those for parallel processes and for coverage.
    pub(crate) args: Vec<String>,
    /// The number of arguments at the end of `args` that the user passed after `--`.
    pub(crate) user_arg_count: usize,
    pub(crate) processes: u32,
    /// The path of the coverage profile, if one is requested.
    pub(crate) coverage_profile: Option<PathBuf>,
}

/// The result of running a suite.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SuiteExit {
    pub(crate) has_passed: bool,
    /// Whether the suite has programmatic focus, such as `FIt`.
    pub(crate) has_programmatic_focus: bool,
    /// Whether Go found no test function to run.
    pub(crate) has_no_tests: bool,
}

impl SuiteExit {
    /// Interprets the exit status of one process.
    pub(crate) fn from_process(status: ExitStatus, has_no_tests: bool) -> Self {
        let has_programmatic_focus = status.code() == Some(FOCUS_EXIT_STATUS.into());
        Self {
            has_passed: status.success() || has_programmatic_focus,
            has_programmatic_focus,
            has_no_tests,
        }
    }
}

impl SuiteInvocation<'_> {
    /// The command for process `number`, with additional process-specific `flags`.
    pub(crate) fn command(&self, number: u32, mut flags: Vec<String>) -> Command {
        let (common, user_args) = self.args.split_at(self.args.len() - self.user_arg_count);
        flags.extend_from_slice(common);
        if self.package.is_ginkgo {
            flags.push(format!("--ginkgo.parallel.process={number}"));
            flags.push(format!("--ginkgo.parallel.total={}", self.processes));
        }
        flags.sort_by_key(|flag| {
            let name = flag.trim_start_matches('-').trim_start_matches("ginkgo.").split('=').next();
            FLAG_ORDER.split(' ').position(|ordered_name| Some(ordered_name) == name)
        });
        let mut command = Command::new(self.binary);
        let directory = &self.package.directory;
        command.args(flags).args(user_args).current_dir(directory).env("PWD", directory);
        command.stdin(Stdio::null());
        command
    }

    /// The argument that makes a process write a coverage profile, with `suffix` appended to the file name.
    pub(crate) fn coverage_argument(&self, suffix: &str) -> Option<String> {
        self.coverage_profile
            .as_ref()
            .map(|path| format!("--test.coverprofile={}{suffix}", path.display()))
    }

    /// Whether a switch is on. `names` are its spellings.
    pub(crate) fn has_switch(&self, names: &[&str]) -> bool {
        take_switch(&mut self.args.clone(), names) == Some(true)
    }

    /// The report files that the suite's arguments request.
    pub(crate) fn report_paths(&self) -> Vec<(ReportFormat, PathBuf)> {
        take_report_flags(&mut self.args.clone(), &self.package.directory)
    }
}

/// Removes the report file flags from `args`, and returns their paths, resolved against the suite's `directory`.
pub(crate) fn take_report_flags(
    args: &mut Vec<String>,
    directory: &Path,
) -> Vec<(ReportFormat, PathBuf)> {
    let report = |format: ReportFormat| {
        let deprecated_flag = if format == ReportFormat::Junit { "ginkgo.reportFile" } else { "" };
        let file =
            take_flag_values(args, &[&format!("ginkgo.{}", format.flag()), deprecated_flag]).pop();
        Some((format, directory.join(file.filter(|file| !file.is_empty())?)))
    };
    ReportFormat::ALL.into_iter().filter_map(report).collect()
}

/// Takes the flags for the console out of the arguments.
pub(crate) fn take_console_settings(args: &mut Vec<String>) -> Result<ConsoleSettings, Error> {
    let mut take_flag = |name: &str| take_switch(args, &[&format!("ginkgo.{name}")]) == Some(true);
    let levels = [
        ("succinct", Verbosity::Succinct),
        ("v", Verbosity::Verbose),
        ("vv", Verbosity::VeryVerbose),
    ];
    let verbosity =
        match levels.into_iter().filter(|(name, _)| take_flag(name)).collect::<Vec<_>>()[..] {
            [] => Verbosity::Normal,
            [(_, level)] => level,
            _ => return Err(Error::input("expected only one of --succinct, -v, and -vv")),
        };
    Ok(ConsoleSettings {
        verbosity,
        silence_skips: take_flag("silence-skips"),
        force_newlines: take_flag("force-newlines"),
        github_output: take_flag("github-output"),
        full_trace: take_flag("trace"),
        node_events: take_flag("show-node-events"),
    })
}
