//! `ginkgo run`: takes the suites in turn, and chooses how each one runs. The lines on the console are Ginkgo's, because
//! scripts look for them.

use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use multibeam_ginkgo::argv::given::{duration, value_of};
use multibeam_ginkgo::order::permutation;
use multibeam_ginkgo::report::duration::display;
use multibeam_runfile::MAX_PROCESSES;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::files::{unwritten, write_file};
use multibeam_runner::shards::merge_profiles;
use multibeam_runner::{Error, ErrorKind, clock};
use multibeam_text::count;
use multibeam_worker::discover::KUBERNETES_SUITE;

use crate::binary::has_text;
use crate::builds::{Builds, Built};
use crate::describe::{NO_LIMIT, describe, is_shard};
use crate::direct::{parallel, single};
use crate::flags::{CommandLine, Purpose};
use crate::packages::{self, Package};
use crate::record::{Record, kept_results};
use crate::reports::{Files, coverage};
use crate::suite::{DRY_RUN, Ended, FOCUSED, Suite};
use crate::surroundings::{Surroundings, palette};

/// Ginkgo's time limit for all suites together.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3600);

const TOO_LATE: &str = "Suite did not run because the timeout elapsed";

/// How a test binary runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    /// In one process and without a page, because it runs no specs.
    Plain,
    Single,
    Parallel,
    /// With discovery and a ledger, for results that are kept, and for clusters.
    Engine,
}

impl Way {
    fn choose(suite: &Suite<'_>) -> Result<Self, Error> {
        let is_dry_run = suite.has_switch(DRY_RUN);
        if is_dry_run && suite.processes > 1 {
            Err(Error::input("--dry-run works with one process only, as in Ginkgo"))
        } else if is_dry_run && is_shard() {
            Err(Error::input("--dry-run cannot show a shard").hint("`multibeam list --shard` does"))
        } else if is_dry_run || !suite.package.is_ginkgo {
            Ok(Self::Plain)
        } else if kept_results().is_some()
            || value_of(&suite.args, "kubeconfig").is_some_and(|path| !path.is_empty())
            || has_text(suite.binary, KUBERNETES_SUITE)
        {
            Ok(Self::Engine)
        } else {
            Ok(if suite.processes == 1 { Self::Single } else { Self::Parallel })
        }
    }
}

pub(crate) struct Command<'a, 'b> {
    line: &'a CommandLine,
    files: Files<'a>,
    around: Surroundings<'b>,
    record: &'a mut Record,
    processes: u32,
    deadline: Instant,
    /// The seed of the current attempt. Without `--seed`, the engine chooses its own.
    seed: i64,
    /// The suites that have failed, each with a remark.
    failed: Vec<(Package, String)>,
    has_focus: bool,
    /// The coverage profiles of the current attempt. A package that did not run may still have an older one.
    profiles: Vec<PathBuf>,
}

impl<'a, 'b> Command<'a, 'b> {
    pub(crate) fn new(
        files: Files<'a>,
        around: Surroundings<'b>,
        record: &'a mut Record,
    ) -> Result<Self, Error> {
        let line = files.line;
        let processes =
            line.count("procs").unwrap_or_else(|| if line.has("p") { processors() } else { 1 });
        if processes > MAX_PROCESSES {
            return Err(Error::input(format!("expected at most {MAX_PROCESSES} for --procs")));
        } else if line.has("repeat") && line.has("until-it-fails") {
            return Err(
                Error::input("--repeat and --until-it-fails are both set").hint("use only one")
            );
        } else if let Some(path) = files.profile_name().filter(|name| name.contains('/')) {
            return Err(Error::input(format!(
                "--coverprofile expects a filename but was given a path: {path}"
            ))
            .hint("use --output-dir"));
        } else if let Some(directory) = line.get("output-dir").map(Path::new) {
            std::fs::create_dir_all(directory).map_err(|error| unwritten(directory, error))?;
        }
        let timeout = line.get("timeout").and_then(duration).unwrap_or(DEFAULT_TIMEOUT);
        let deadline = Instant::now() + if timeout.is_zero() { NO_LIMIT } else { timeout };
        Ok(Self {
            line,
            files,
            around,
            record,
            processes,
            deadline,
            seed: 0,
            failed: Vec::new(),
            has_focus: false,
            profiles: Vec::new(),
        })
    }

    pub(crate) async fn run(mut self) -> Result<u8, Error> {
        let (line, begun) = (self.line, Instant::now());
        let (skipped, mut packages): (Vec<_>, Vec<_>) = packages::find(line, self.files.here)?
            .into_iter()
            .partition(|package| package.is_skipped(line));
        if !skipped.is_empty() {
            self.around.say("Will skip:");
            skipped.iter().for_each(|package| self.around.say(format_args!("  {}", package.shown)));
        }
        if packages.is_empty() && skipped.is_empty() {
            return Err(Error::input("Found no test suites"));
        } else if packages.is_empty() {
            self.around.notices.note("All tests skipped! Exiting...");
            return Ok(0);
        }
        self.run_attempts(&mut packages).await?;
        self.merge_files(&packages)?;
        let took = display(i64::try_from(begun.elapsed().as_nanos()).unwrap_or(i64::MAX));
        self.around.say(format_args!("\nGinkgo ran {} in {took}", count(packages.len(), "suite")));
        Ok(self.conclude(packages.len()))
    }

    /// Runs all suites once, or as often as `--repeat` or `--until-it-fails` says.
    async fn run_attempts(&mut self, packages: &mut Vec<Package>) -> Result<(), Error> {
        let (Files { line, here, scratch }, mut builds) = (self.files, None);
        let output =
            |package: &Package| scratch.join(format!("{}/{}.test", package.number, package.name));
        let attempts = u64::from(line.count("repeat").unwrap_or(0)) + 1;
        for attempt in 1.. {
            // The seed is the time in seconds, as in Ginkgo, but no two attempts get the same.
            let fresh = (clock::now().0 / 1_000_000_000).max(self.seed.saturating_add(1));
            self.seed = line.get("seed").and_then(|seed| seed.parse().ok()).unwrap_or(fresh);
            if line.has("randomize-suites") {
                let order = permutation(self.seed, packages.len());
                *packages = order.into_iter().map(|index| packages[index].clone()).collect();
            }
            let interrupts = self.around.interrupts.clone();
            let builds = builds
                .get_or_insert_with(|| Builds::start(packages, line, here, interrupts, output));
            self.profiles.clear();
            for package in &*packages {
                self.attempt(package, builds, packages.len()).await?;
            }
            if !self.failed.is_empty() {
                if attempt > 1 {
                    self.around.say(format_args!("\nTests failed on attempt #{attempt}\n"));
                }
                break;
            }
            let progress = if line.has("until-it-fails") {
                format!("Will keep running them until they fail.\nThis was attempt #{attempt}\n")
            } else if attempt < attempts {
                format!("This was attempt {attempt} of {attempts}.")
            } else {
                break;
            };
            self.around.say(format_args!("\nAll tests passed...\n{progress}"));
        }
        Ok(())
    }

    /// Merges the reports and the coverage profiles of all suites.
    fn merge_files(&mut self, packages: &[Package]) -> Result<(), Error> {
        let profile = self.files.merge(packages, &self.profiles)?;
        profile.iter().try_for_each(|profile| self.record.add_profile(profile))?;
        // The spelling is Ginkgo's.
        let focused = "included programatically focused specs";
        match (profile.as_deref().map(coverage), self.has_focus) {
            _ if self.files.composite_name().is_none() => {}
            (Some(sum), false) => self.around.say(format_args!("composite {sum}")),
            (Some(sum), true) => self.around.say(format_args!(
                "composite {sum} however some suites did not contribute because they {focused}"
            )),
            (None, true) => self
                .around
                .say(format_args!("no composite coverage computed: all suites {focused}")),
            (None, false) => {}
        }
        Ok(())
    }

    fn conclude(mut self, suites: usize) -> u8 {
        if self.failed.is_empty() {
            self.around.say("Test Suite Passed");
            let is_editor = std::env::var("GINKGO_EDITOR_INTEGRATION")
                .is_ok_and(|value| !value.trim().is_empty());
            if !self.has_focus || is_editor {
                return 0;
            }
            self.around.say(format_args!(
                "Detected Programmatic Focus - setting exit status to {FOCUSED}"
            ));
            return FOCUSED;
        }
        if suites > 1 {
            self.around.say("\nThere were failures detected in the following suites:");
            let width =
                self.failed.iter().map(|(package, _)| package.name.len()).max().unwrap_or(0);
            let palette = palette(&self.line.arguments(Purpose::Suite, "--ginkgo."));
            for (Package { name, shown, .. }, remark) in &self.failed {
                let name = palette.paint("red", format_args!("{name:>width$}"));
                self.around.say(format_args!("  {name} {}{remark}", palette.paint("gray", shown)));
            }
        }
        self.around.say("\nTest Suite Failed");
        1
    }

    /// Runs one of the command's `suites`, unless the time is up or an earlier failure has ended the command.
    async fn attempt(
        &mut self,
        package: &Package,
        builds: &mut Builds,
        suites: usize,
    ) -> Result<(), Error> {
        let files = self.files;
        if !self.failed.is_empty() && !self.line.has("keep-going") {
            let reason =
                "Suite did not run because prior suites failed and --keep-going is not set";
            return files.write_empty(package, reason, false);
        }
        let (reason, remark) = match builds.get(package).await {
            None => ("Interrupted by User".to_owned(), "Interrupted"),
            Some(Built::NoTests) => {
                self.around.say(format_args!("Skipping {} (no test files)", package.shown));
                let reason = "Suite did not run go test reported that no test files were found";
                return files.write_empty(package, reason, true);
            }
            Some(Built::Failed(said)) => {
                self.around.say(&said);
                (said, "Compilation failure")
            }
            Some(_) if Instant::now() >= self.deadline => (TOO_LATE.to_owned(), TOO_LATE),
            Some(Built::Binary(binary, said)) => {
                said.lines().for_each(|line| self.around.say(line));
                match self.run_binary(package, &binary, suites).await {
                    Ok(Ended { has_passed, is_focused, .. }) => {
                        self.has_focus |= is_focused;
                        self.failed.extend((!has_passed).then(|| (package.clone(), String::new())));
                        return Ok(());
                    }
                    Err(error) => (self.around.notices.announce(error).to_string(), "Error"),
                }
            }
        };
        self.record.add_failure(package);
        self.failed.push((package.clone(), format!(" [{remark}]")));
        files.write_empty(package, &reason, false)
    }

    async fn run_binary(
        &mut self,
        package: &Package,
        binary: &Path,
        suites: usize,
    ) -> Result<Ended, Error> {
        let scratch = tempfile::tempdir_in(self.files.scratch).or_fail(ErrorKind::Environment)?;
        let mut suite = Suite {
            package,
            binary,
            args: self.arguments(package, suites),
            processes: self.processes,
            profile: self.files.profile_name().map(|_| scratch.path().join("profile")),
            scratch: scratch.path(),
        };
        self.files.remove_earlier(package);
        let mut way = Way::choose(&suite)?;
        if package.is_ginkgo && way != Way::Engine {
            let seed = format!("--ginkgo.seed={}", self.seed);
            suite.args.splice(..0, ["--test.timeout=0".to_owned(), seed]);
        }
        let around = &mut self.around;
        let mut ended = loop {
            match way {
                Way::Plain => break single::run_without_page(&suite, around).await?,
                Way::Single => break single::run(&suite, around).await?,
                Way::Parallel => break parallel::run(&suite, around).await?,
                Way::Engine => {
                    match around.run_with_engine(describe(&suite).await?, self.record).await? {
                        Some(ended) => break ended,
                        None => way = Way::Plain,
                    }
                }
            }
        };
        if ended.has_no_tests {
            around
                .notices
                .warn(r#"Found no test suites, did you forget to run "ginkgo bootstrap"?"#);
            ended.has_passed &= !self.line.has("require-suite");
        }
        if way != Way::Engine && !ended.has_passed {
            self.record.add_failure(package);
            if self.files.lacks_reports(package) {
                self.files.write_empty(package, "Suite ended before it wrote its report", false)?;
            }
        }
        self.keep_profile(&suite, way, ended).map(|()| ended)
    }

    /// Merges the coverage profiles of a suite's processes into its own. A single process has printed its coverage itself.
    fn keep_profile(&mut self, suite: &Suite<'_>, way: Way, ended: Ended) -> Result<(), Error> {
        let Some(path) = self.files.profile(suite.package) else { return Ok(()) };
        let parts = if way == Way::Parallel {
            parallel::profiles(suite)
        } else {
            Vec::from_iter(suite.profile.clone())
        };
        if let Some(profile) = merge_profiles(&parts)? {
            write_file(&path, profile.as_bytes())?;
            self.profiles.push(path);
            if matches!(way, Way::Parallel | Way::Engine) {
                self.around.say(coverage(&profile));
            }
        } else if ended.is_focused {
            self.around.say(
                "coverage: no coverfile was generated because specs are programmatically focused",
            );
        }
        Ok(())
    }

    /// The arguments that Ginkgo gives a suite.
    fn arguments(&self, package: &Package, suites: usize) -> Vec<String> {
        if !package.is_ginkgo {
            return vec!["--test.v".to_owned()];
        }
        let left = self.deadline.saturating_duration_since(Instant::now()).as_secs() + 1;
        let mut args = vec![format!("--ginkgo.timeout={left}s")];
        args.extend(self.line.arguments(Purpose::Suite, "--ginkgo."));
        if suites > 1 && !["succinct", "v", "vv"].iter().any(|flag| self.line.has(flag)) {
            args.push("--ginkgo.succinct".to_owned());
        }
        for (format, path) in self.files.reports(package) {
            args.push(format.argument(&path));
        }
        args.extend(self.line.passed_on.iter().cloned());
        args
    }
}

/// The number of processes for `-p`.
fn processors() -> u32 {
    let wanted = std::env::var("GOMAXPROCS").ok().and_then(|value| value.parse().ok());
    let count =
        wanted.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZero::get);
    u32::try_from(count - usize::from(count > 4)).unwrap_or(u32::MAX).min(MAX_PROCESSES)
}
