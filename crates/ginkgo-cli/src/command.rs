//! Implements `ginkgo run`: builds and runs each suite in turn, either directly or with the engine behind
//! `multibeam run`. Console messages match Ginkgo's, because scripts look for them.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use multibeam_ginkgo::argv::given::parse_go_duration;
use multibeam_ginkgo::order::permutation;
use multibeam_runfile::MAX_PROCESSES;
use multibeam_runner::shards::merge_coverage_profiles;
use multibeam_support::clock;
use multibeam_support::error::Error;
use multibeam_support::files::{write_error, write_file};
use multibeam_text::count;

use crate::binary::binary_contains_string;
use crate::binary_paths::BinaryPaths;
use crate::builds::{BackgroundBuilds, BuildOutcome};
use crate::context::{GinkgoCliContext, palette_from_args};
use crate::direct::{parallel, single};
use crate::engine_config::engine_run_config;
use crate::execution_mode::ExecutionMode;
use crate::flags::{CommandLine, FlagPurpose, format_go_duration, parse_go_integer};
use crate::packages;
use crate::packages::Package;
use crate::record::InvocationRecord;
use crate::release::STRICT_ARGUMENTS_SINCE;
use crate::reports::{OutputFiles, coverage_summary, remove_or_truncate};
use crate::suite::{FOCUS_EXIT_STATUS, SuiteExit, SuiteInvocation};

/// Ginkgo's time limit for all suites together.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3600);

const TIMEOUT_REASON: &str = "Suite did not run because the timeout elapsed";

pub(crate) struct RunCommand<'a, 'b> {
    command_line: &'a CommandLine,
    files: OutputFiles<'a>,
    context: GinkgoCliContext<'b>,
    record: &'a mut InvocationRecord,
    processes: u32,
    /// `None` with `--timeout=0`, which leaves the limit to each suite.
    deadline: Option<Instant>,
    /// The seed of the current attempt (one pass over all suites). Suites that run with the engine use it only if it
    /// came from `--seed`.
    seed: i64,
    /// The failed suites, each with a suffix for its line in the summary.
    failed_suites: Vec<(Package, String)>,
    has_programmatic_focus: bool,
    /// The coverage profiles of the current attempt. They are listed here because a package that did not run may have a
    /// stale profile on disk.
    coverage_profiles: Vec<PathBuf>,
}

impl<'a, 'b> RunCommand<'a, 'b> {
    pub(crate) fn new(
        files: OutputFiles<'a>,
        context: GinkgoCliContext<'b>,
        record: &'a mut InvocationRecord,
    ) -> Result<Self, Error> {
        let command_line = files.command_line;
        let processes = command_line.numeric_flag("procs").unwrap_or_else(|| {
            if command_line.has_flag("p") {
                command_line.release.default_process_count()
            } else {
                1
            }
        });
        if processes > MAX_PROCESSES {
            return Err(Error::input(format!("expected at most {MAX_PROCESSES} for --procs")));
        } else if command_line.numeric_flag("repeat").is_some()
            && command_line.has_flag("until-it-fails")
        {
            return Err(
                Error::input("--repeat and --until-it-fails are both set").hint("use only one")
            );
        } else if let Some(path) = files.coverage_profile_name().filter(|name| {
            name.contains('/') && command_line.release.is_at_least(STRICT_ARGUMENTS_SINCE)
        }) {
            return Err(Error::input(format!(
                "--coverprofile expects a filename but was given a path: {path}"
            ))
            .hint("use --output-dir"));
        } else if let Some(directory) = command_line.flag_value("output-dir").map(Path::new) {
            std::fs::create_dir_all(directory).map_err(|error| write_error(directory, error))?;
        }
        let timeout = command_line
            .flag_value("timeout")
            .and_then(parse_go_duration)
            .unwrap_or(DEFAULT_TIMEOUT);
        let deadline = (!timeout.is_zero()).then(|| Instant::now() + timeout);
        Ok(Self {
            command_line,
            files,
            context,
            record,
            processes,
            deadline,
            seed: 0,
            failed_suites: Vec::new(),
            has_programmatic_focus: false,
            coverage_profiles: Vec::new(),
        })
    }

    /// Finds, builds, and runs the suites, merges their reports, and returns the exit status.
    pub(crate) async fn run(mut self) -> Result<u8, Error> {
        let command_line = self.command_line;
        let started_at = Instant::now();
        let (skipped, mut packages): (Vec<_>, Vec<_>) =
            packages::find(command_line, self.files.working_dir)?
                .into_iter()
                .partition(|package| package.is_skipped(command_line));
        packages::version_mismatch_warning(&packages, command_line)
            .into_iter()
            .for_each(|warning| self.context.print_line(warning));
        if !skipped.is_empty() {
            self.context.print_line("Will skip:");
            skipped.iter().for_each(|package| {
                self.context.print_line(format_args!("  {}", package.display_path))
            });
        }
        if packages.is_empty() && skipped.is_empty() {
            return Err(Error::input("Found no test suites"));
        } else if packages.is_empty() {
            self.context.notices.note("All tests skipped! Exiting...");
            return Ok(0);
        }
        self.shuffle(&mut packages);
        let binary_paths = BinaryPaths::new(self.files.scratch_dir, self.context.notices.clone());
        let interrupts = self.context.interrupts.clone();
        let binary_path = |package: &Package| binary_paths.reserve_path(package);
        let mut builds = BackgroundBuilds::start(
            &packages,
            command_line,
            self.files.working_dir,
            Some(self.files.scratch_dir),
            interrupts,
            binary_path,
        );
        let attempts_result = self.run_attempts(&mut packages, &mut builds).await;
        builds.clean_up().await;
        attempts_result?;
        self.merge_files(&packages).await?;
        let elapsed = format_go_duration(started_at.elapsed());
        self.context.print_line(format_args!(
            "\nGinkgo ran {} in {elapsed}",
            count(packages.len(), "suite")
        ));
        Ok(self.print_result(packages.len()))
    }

    /// Chooses the seed of an attempt, and the order of its suites.
    fn shuffle(&mut self, packages: &mut Vec<Package>) {
        // The seed is the time in seconds, as in Ginkgo, but differs for each attempt.
        let default_seed = (clock::now().0 / 1_000_000_000).max(self.seed.saturating_add(1));
        self.seed =
            self.command_line.flag_value("seed").and_then(parse_go_integer).unwrap_or(default_seed);
        if self.command_line.has_flag("randomize-suites") {
            let order = permutation(self.seed, packages.len());
            *packages = order.into_iter().map(|index| packages[index].clone()).collect();
        }
    }

    /// Runs all suites once, or as often as `--repeat` or `--until-it-fails` says.
    async fn run_attempts(
        &mut self,
        packages: &mut Vec<Package>,
        builds: &mut BackgroundBuilds,
    ) -> Result<(), Error> {
        let command_line = self.command_line;
        let attempts = u64::from(command_line.numeric_flag("repeat").unwrap_or(0)) + 1;
        for attempt in 1.. {
            self.coverage_profiles.clear();
            for package in &*packages {
                self.run_package(package, builds, packages.len()).await?;
                self.files.copy_reports_for_merge(package)?;
            }
            if !self.failed_suites.is_empty() {
                if attempt > 1 {
                    self.context.print_line(format_args!("\nTests failed on attempt #{attempt}\n"));
                }
                break;
            }
            let progress = if command_line.has_flag("until-it-fails") {
                format!("Will keep running them until they fail.\nThis was attempt #{attempt}\n")
            } else if attempt < attempts {
                format!("This was attempt {attempt} of {attempts}.")
            } else {
                break;
            };
            self.context.print_line(format_args!("\nAll tests passed...\n{progress}"));
            self.shuffle(packages);
        }
        Ok(())
    }

    /// Merges the reports and the coverage profiles of all suites.
    async fn merge_files(&mut self, packages: &[Package]) -> Result<(), Error> {
        let profile = self.files.merge(packages, &self.coverage_profiles)?;
        profile.iter().try_for_each(|profile| self.record.add_coverage_profile(profile))?;
        let Some(name) = self.files.merged_profile_name() else { return Ok(()) };
        let total_coverage = match profile {
            Some(profile) => Some(coverage_summary(&self.files.merged_path(name), &profile).await),
            None => None,
        };
        // "programatically" is misspelled on purpose, to match Ginkgo's message.
        let focused = "included programatically focused specs";
        match (total_coverage, self.has_programmatic_focus) {
            (Some(total_coverage), false) => self.context.print_line(format_args!("composite {total_coverage}")),
            (Some(total_coverage), true) => self.context.print_line(format_args!(
                "composite {total_coverage} however some suites did not contribute because they {focused}"
            )),
            (None, true) => self
                .context
                .print_line(format_args!("no composite coverage computed: all suites {focused}")),
            (None, false) => {}
        }
        Ok(())
    }

    /// Prints the overall result, and returns the exit status.
    fn print_result(mut self, suite_count: usize) -> u8 {
        if self.failed_suites.is_empty() {
            self.context.print_line("Test Suite Passed");
            let is_editor = std::env::var("GINKGO_EDITOR_INTEGRATION")
                .is_ok_and(|value| !value.trim().is_empty());
            if !self.has_programmatic_focus || is_editor {
                return 0;
            }
            self.context.print_line(format_args!(
                "Detected Programmatic Focus - setting exit status to {FOCUS_EXIT_STATUS}"
            ));
            return FOCUS_EXIT_STATUS;
        }
        if suite_count > 1 {
            self.context.print_line("\nThere were failures detected in the following suites:");
            let width =
                self.failed_suites.iter().map(|(package, _)| package.name.len()).max().unwrap_or(0);
            let palette = palette_from_args(
                &self.command_line.flags_as_args(FlagPurpose::Suite, "--ginkgo."),
            );
            for (Package { name, display_path, .. }, remark) in &self.failed_suites {
                let name = palette.paint("red", format_args!("{name:>width$}"));
                self.context.print_line(format_args!(
                    "  {name} {}{remark}",
                    palette.paint("gray", display_path)
                ));
            }
        }
        self.context.print_line("\nTest Suite Failed");
        1
    }

    /// Runs one suite, unless the timeout has elapsed or an earlier failure has stopped the command.
    async fn run_package(
        &mut self,
        package: &Package,
        builds: &mut BackgroundBuilds,
        suite_count: usize,
    ) -> Result<(), Error> {
        let files = self.files;
        if !self.failed_suites.is_empty() && !self.command_line.has_flag("keep-going") {
            let reason =
                "Suite did not run because prior suites failed and --keep-going is not set";
            return files.write_empty_reports(package, reason, false);
        }
        let (reason, remark) = match builds.wait_for(package).await {
            None => ("Interrupted by User".to_owned(), "Interrupted"),
            Some(BuildOutcome::NoTests) => {
                self.context
                    .print_line(format_args!("Skipping {} (no test files)", package.display_path));
                let reason = "Suite did not run go test reported that no test files were found";
                return files.write_empty_reports(package, reason, true);
            }
            Some(BuildOutcome::Failed(compiler_output)) => {
                self.context.print_line(&compiler_output);
                (compiler_output, "Compilation failure")
            }
            Some(_) if self.deadline.is_some_and(|deadline| Instant::now() >= deadline) => {
                (TIMEOUT_REASON.to_owned(), TIMEOUT_REASON)
            }
            Some(BuildOutcome::Binary(binary, compiler_output)) => {
                compiler_output.lines().for_each(|line| self.context.print_line(line));
                match self.run_binary(package, &binary, suite_count).await {
                    Ok(SuiteExit { has_passed, has_programmatic_focus, .. }) => {
                        self.has_programmatic_focus |= has_programmatic_focus;
                        if !has_passed {
                            self.failed_suites.push((package.clone(), String::new()));
                        }
                        return Ok(());
                    }
                    Err(error) => (self.context.notices.announce_error(error).to_string(), "Error"),
                }
            }
        };
        self.record.add_failure(package);
        self.failed_suites.push((package.clone(), format!(" [{remark}]")));
        files.write_empty_reports(package, &reason, false)
    }

    /// Runs a compiled suite in the execution mode that suits it, records a failure, and saves its coverage profile.
    async fn run_binary(
        &mut self,
        package: &Package,
        binary: &Path,
        suite_count: usize,
    ) -> Result<SuiteExit, Error> {
        let mut suite = SuiteInvocation {
            package,
            binary,
            args: self.suite_arguments(package, suite_count),
            processes: self.processes,
            user_arg_count: if package.is_ginkgo { self.command_line.suite_args.len() } else { 0 },
            coverage_profile: self.files.coverage_profile_path(package),
        };
        self.files.remove_stale(package);
        let mut mode = ExecutionMode::choose(&suite)?;
        if mode == ExecutionMode::Engine {
            // Write the profile to a scratch path. The engine merges into any existing profile, and the final path may
            // hold the profile of another shard that runs in the same directory.
            suite.coverage_profile =
                suite.coverage_profile.map(|_| self.files.scratch_copy_path(package, "out"));
            suite.coverage_profile.iter().cloned().for_each(remove_or_truncate);
        } else if package.is_ginkgo {
            suite.args.splice(..0, self.default_flags(binary));
        }
        let context = &mut self.context;
        let mut outcome = loop {
            match mode {
                ExecutionMode::NoSpecs => {
                    break single::run_without_html_report(&suite, context).await?;
                }
                ExecutionMode::SingleProcess => break single::run(&suite, context).await?,
                ExecutionMode::Parallel => break parallel::run(&suite, context).await?,
                ExecutionMode::Engine => {
                    match context
                        .run_with_engine(engine_run_config(&suite).await?, self.record)
                        .await?
                    {
                        Some(outcome) => break outcome,
                        None => {
                            mode = ExecutionMode::NoSpecs;
                            suite.processes = 1;
                        }
                    }
                }
            }
        };
        if outcome.has_no_tests {
            context
                .notices
                .warn(r#"Found no test suites, did you forget to run "ginkgo bootstrap"?"#);
            outcome.has_passed &= !self.command_line.has_flag("require-suite");
        }
        if mode != ExecutionMode::Engine && !outcome.has_passed {
            self.record.add_failure(package);
            if self.files.lacks_reports(package) {
                self.files.write_empty_reports(
                    package,
                    "Suite ended before it wrote its report",
                    false,
                )?;
            }
        }
        self.save_coverage_profile(&suite, mode, outcome).await.map(|()| outcome)
    }

    /// Merges the coverage profiles of a suite's processes into the suite's profile. Prints the coverage, unless a
    /// single process has already done so.
    async fn save_coverage_profile(
        &mut self,
        suite: &SuiteInvocation<'_>,
        mode: ExecutionMode,
        outcome: SuiteExit,
    ) -> Result<(), Error> {
        let Some(path) = self.files.coverage_profile_path(suite.package) else { return Ok(()) };
        let parts = if mode == ExecutionMode::Parallel {
            parallel::coverage_profile_paths(suite)
        } else {
            suite.coverage_profile.iter().cloned().collect()
        };
        let profile = merge_coverage_profiles(&parts);
        parts.into_iter().filter(|part| *part != path).for_each(remove_or_truncate);
        if let Some(profile) = profile? {
            let copy = self.files.scratch_copy_path(suite.package, "out");
            [&path, &copy].into_iter().try_for_each(|path| write_file(path, profile.as_bytes()))?;
            self.coverage_profiles.push(copy);
            if matches!(mode, ExecutionMode::Parallel | ExecutionMode::Engine) {
                self.context.print_line(coverage_summary(&path, &profile).await);
            }
        } else if outcome.has_programmatic_focus {
            self.context.print_line(
                "coverage: no coverfile was generated because specs are programmatically focused",
            );
        }
        Ok(())
    }

    /// The arguments that Ginkgo gives a suite.
    fn suite_arguments(&self, package: &Package, suite_count: usize) -> Vec<String> {
        if !package.is_ginkgo {
            return vec!["--test.v".to_owned()];
        }
        let mut args = self.command_line.forwarded_args(FlagPurpose::Suite, "--ginkgo.");
        if let Some(deadline) = self.deadline {
            // Pass at least 1 ns, because Ginkgo treats a timeout of zero as unlimited.
            let remaining =
                deadline.saturating_duration_since(Instant::now()).max(Duration::from_nanos(1));
            args.push(format!("--ginkgo.timeout={}", format_go_duration(remaining)));
        }
        if suite_count > 1
            && !["succinct", "v", "vv"].iter().any(|flag| self.command_line.has_flag(flag))
        {
            args.push("--ginkgo.succinct".to_owned());
        }
        for (format, path) in self.files.report_paths(package) {
            args.push(format.suite_argument(&path));
        }
        args.extend(self.command_line.suite_args.iter().cloned());
        args
    }

    /// The flags that `ginkgo` passes to a suite by default. The engine sets its own defaults.
    fn default_flags(&self, binary: &Path) -> Vec<String> {
        let mut flags = vec!["--test.timeout=0".to_owned()];
        if !self.command_line.has_flag("seed") {
            flags.push(format!("--ginkgo.seed={}", self.seed));
        }
        // Suites built with Ginkgo before 2.3 reject `grace-period`. Every Ginkgo binary contains the string
        // `flake-attempts`, so a file without it is a wrapper script, which is assumed to accept `grace-period`.
        let accepts_grace_period = binary_contains_string(binary, "grace-period")
            || !binary_contains_string(binary, "flake-attempts");
        if accepts_grace_period && !self.command_line.has_flag("grace-period") {
            flags.push("--ginkgo.grace-period=30s".to_owned());
        }
        flags
    }
}
