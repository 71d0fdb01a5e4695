//! `multibeam ginkgo`: runs the command lines of the `ginkgo` command with the runner.
//!
//! | file | job |
//! |---|---|
//! | `flags` | reads the command line |
//! | `packages` | finds the suites, and builds them |
//! | `describe` | turns the arguments of a suite into a run |
//! | `suite` | runs it, and shows Ginkgo's console |
//! | `reports` | puts reports and coverage profiles where Ginkgo does |
//! | `record` | tells `merge` how the command has ended |
//!
//! This file takes the suites in turn. Its lines on the console are Ginkgo's, because scripts look for them.

mod describe;
mod flags;
mod packages;
mod record;
mod reports;
mod suite;

use std::num::NonZero;
use std::path::Path;
use std::time::{Duration, Instant};

use multibeam_ginkgo::argv::given::{duration, take_switch};
use multibeam_ginkgo::order::permutation;
use multibeam_ginkgo::report::duration::display;
use multibeam_ginkgo::version::Version;
use multibeam_runfile::MAX_PROCESSES;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::files::{unwritten, write_file};
use multibeam_runner::suites::cache;
use multibeam_runner::{Error, ErrorKind};
use multibeam_text::count;

use self::describe::{NO_LIMIT, describe, is_shard};
use self::flags::{CommandLine, Purpose};
use self::packages::{Built, Package};
use self::record::Record;
use self::reports::{Files, coverage, read_profile};
pub use self::suite::Surroundings;
use self::suite::{Ended, FOCUSED};

const USAGE: &str = "\
Runs Ginkgo suites with the flags of the ginkgo command, also if this program is called ginkgo.

Usage: multibeam ginkgo [FLAGS] [PACKAGES or BINARIES] [-- ARGUMENTS OF THE SUITE]

Long specs start first, lost processes are replaced, and each run gets a page. Flags that cannot
be honoured are refused. Exit status: 0 passed, 1 failed, 197 passed with focus in the source.

MULTIBEAM_SHARD=I/N    Run one of N parts; `multibeam merge` joins their results
MULTIBEAM_NAME=NAME    Tells the cells of a matrix apart, for `multibeam merge`
MULTIBEAM_RESULTS=DIR  Where results go. Default: the cache, or ./results for a shard";

/// Ginkgo's time limit for all suites together.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3600);

const TOO_LATE: &str = "Suite did not run because the timeout elapsed";

/// Runs a command line of `ginkgo`, and gives its exit status.
///
/// # Errors
/// When the command line is wrong, or a report cannot be written. Ginkgo's exit status is 1 then.
pub async fn run(args: &[String], mut around: Surroundings<'_>) -> Result<u8, Error> {
    let mut own = args.iter().map(String::as_str).take_while(|arg| *arg != "--");
    match args.first().map(String::as_str) {
        Some("version") => {
            let own = env!("CARGO_PKG_VERSION");
            around.say(format_args!("Ginkgo Version {} (multibeam {own})", Version::NEWEST));
        }
        first if first == Some("help") || own.any(|it| matches!(it, "-h" | "-help" | "--help")) => {
            around.say(USAGE)
        }
        _ => {
            let here = std::env::current_dir().or_fail(ErrorKind::Environment)?;
            let mut record = Record::begin(args, &here)?;
            let status = async {
                let line = CommandLine::parse(args)?;
                // Binaries are built there, and the system's temporary directory may not allow programs.
                let scratch = tempfile::tempdir_in(cache::directory(&around.notices))
                    .or_fail(ErrorKind::Environment)?;
                let files = Files { line: &line, here: &here, scratch: scratch.path() };
                Command::new(files, around, &mut record)?.run().await
            };
            let status = status.await;
            return record.end(status);
        }
    }
    Ok(0)
}

struct Command<'a, 'b> {
    line: &'a CommandLine,
    files: Files<'a>,
    around: Surroundings<'b>,
    record: &'a mut Record,
    processes: u32,
    deadline: Instant,
    /// The suites that have failed, each with a remark.
    failed: Vec<(Package, String)>,
    has_focus: bool,
}

impl<'a, 'b> Command<'a, 'b> {
    fn new(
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
            return Err(Error::input("expected only one of --repeat and --until-it-fails"));
        } else if files.profile_name().is_some_and(|name| name.contains('/')) {
            return Err(Error::input("expected a name for --coverprofile, not a path")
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
            failed: Vec::new(),
            has_focus: false,
        })
    }

    async fn run(mut self) -> Result<u8, Error> {
        let (line, begun) = (self.line, Instant::now());
        let unwanted = line.get("skip-package").unwrap_or_default().split(',').map(str::trim);
        let is_skipped =
            |it: &Package| unwanted.clone().any(|part| !part.is_empty() && it.shown.contains(part));
        let (skipped, mut packages): (Vec<_>, Vec<_>) =
            packages::find(line, self.files.here)?.into_iter().partition(is_skipped);
        if !skipped.is_empty() {
            self.around.say("Will skip:");
            skipped.iter().for_each(|package| self.around.say(format_args!("  {}", package.shown)));
        }
        if packages.is_empty() && skipped.is_empty() {
            return Err(Error::input("Found no test suites"));
        } else if packages.is_empty() {
            self.around.say("All tests skipped! Exiting...");
            return Ok(0);
        }
        for attempt in 1.. {
            if line.has("randomize-suites") {
                let seed = line.get("seed").and_then(|seed| seed.parse().ok());
                let order = permutation(
                    seed.unwrap_or_else(|| multibeam_runner::clock::now().0),
                    packages.len(),
                );
                packages = order.into_iter().map(|index| packages[index].clone()).collect();
            }
            for package in &packages {
                self.attempt(package, packages.len()).await?;
            }
            let is_over =
                !line.has("until-it-fails") && attempt > line.count("repeat").unwrap_or(0);
            if is_over || !self.failed.is_empty() {
                break;
            }
            self.around.say(format_args!("\nAll tests passed...\nThis was attempt #{attempt}\n"));
        }
        self.files.merge(&packages)?.into_iter().for_each(|remark| self.around.say(remark));
        let took = display(i64::try_from(begun.elapsed().as_nanos()).unwrap_or(i64::MAX));
        self.around.say(format_args!("\nGinkgo ran {} in {took}", count(packages.len(), "suite")));
        Ok(self.conclude(packages.len()))
    }

    fn conclude(mut self, suites: usize) -> u8 {
        if self.failed.is_empty() {
            self.around.say("Test Suite Passed");
            let is_editor =
                std::env::var("GINKGO_EDITOR_INTEGRATION").is_ok_and(|it| !it.trim().is_empty());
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
            for (Package { name, shown, .. }, remark) in &self.failed {
                self.around.say(format_args!("  {name:>width$} {shown}{remark}"));
            }
        }
        self.around.say("\nTest Suite Failed");
        1
    }

    /// Builds and runs one of so many suites, unless it is too late for that.
    async fn attempt(&mut self, package: &Package, suites: usize) -> Result<(), Error> {
        let files = self.files;
        if !self.failed.is_empty() && !self.line.has("keep-going") {
            let reason =
                "Suite did not run because prior suites failed and --keep-going is not set";
            return files.write_empty(package, reason, false);
        }
        let scratch = tempfile::tempdir_in(files.scratch).or_fail(ErrorKind::Environment)?;
        let mut interrupts = self.around.interrupts.clone();
        let built = tokio::select! {
            biased;
            Ok(_) = interrupts.wait_for(|count| *count > 0) => None,
            built = package.build(self.line, files.here, scratch.path()) => Some(built),
        };
        let (reason, remark) = match built {
            None => ("Interrupted by User".to_owned(), "Interrupted"),
            Some(Built::NoTests) => {
                self.around.say(format_args!("Skipping {} (no test files)", package.shown));
                return files.write_empty(
                    package,
                    "Suite did not run because it has no test files",
                    true,
                );
            }
            Some(Built::Failed(said)) => {
                self.around.say(&said);
                (said, "Compilation failure")
            }
            Some(_) if Instant::now() >= self.deadline => (TOO_LATE.to_owned(), TOO_LATE),
            Some(Built::Binary(binary, said)) => {
                said.lines().for_each(|line| self.around.say(line));
                match self.run_binary(package, &binary, scratch.path(), suites).await {
                    Ok(Ended { has_passed, is_focused }) => {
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
        scratch: &Path,
        suites: usize,
    ) -> Result<Ended, Error> {
        let profile = scratch.join("profile");
        let mut args = Vec::from_iter(
            self.files.profile_name().map(|_| format!("--test.coverprofile={}", profile.display())),
        );
        let mut ended = None;
        if package.is_ginkgo {
            args.extend(self.arguments(package, suites));
            let is_dry_run =
                take_switch(&mut args.clone(), &["ginkgo.dry-run", "ginkgo.dryRun"]) == Some(true);
            if is_dry_run && self.processes > 1 {
                return Err(Error::input("--dry-run works with one process only, as in Ginkgo"));
            } else if is_dry_run && is_shard() {
                return Err(Error::input("--dry-run cannot show a shard")
                    .hint("`multibeam list --shard` does"));
            } else if !is_dry_run {
                let mut args = args.clone();
                take_switch(&mut args, &["ginkgo.dry-run", "ginkgo.dryRun"]);
                ended = self
                    .around
                    .run(describe(package, binary, &args, self.processes).await?, self.record)
                    .await?;
            }
        } else {
            args.push("--test.v".to_owned());
        }
        let (is_alone, needs_tests) = (ended.is_none(), self.line.has("require-suite"));
        let ended = match ended {
            Some(ended) => ended,
            None => self.around.run_alone(package, binary, &args, needs_tests).await?,
        };
        if is_alone && !ended.has_passed {
            self.record.add_failure(package);
        }
        if let Some(path) = self.files.profile(package).filter(|_| profile.is_file()) {
            let profile = read_profile(&profile)?;
            write_file(&path, profile.as_bytes())?;
            if !is_alone {
                self.around.say(coverage(&profile));
            }
        }
        Ok(ended)
    }

    /// The arguments that Ginkgo gives a suite.
    fn arguments(&self, package: &Package, suites: usize) -> Vec<String> {
        let left = self.deadline.saturating_duration_since(Instant::now()).as_secs() + 1;
        let mut args = vec![format!("--ginkgo.timeout={left}s")];
        args.extend(self.line.arguments(Purpose::Suite, "--ginkgo."));
        if suites > 1 && !["succinct", "v", "vv"].iter().any(|flag| self.line.has(flag)) {
            args.push("--ginkgo.succinct".to_owned());
        }
        for (format, path) in self.files.reports(package) {
            args.push(format!("--ginkgo.{}={}", format.flag(), path.display()));
        }
        args.extend(self.line.passed_on.iter().cloned());
        args
    }
}

/// The number of processes for `-p`.
fn processors() -> u32 {
    let wanted = std::env::var("GOMAXPROCS").ok().and_then(|it| it.parse().ok());
    let count =
        wanted.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZero::get);
    u32::try_from(count - usize::from(count > 4)).map_or(MAX_PROCESSES, |it| it.min(MAX_PROCESSES))
}
