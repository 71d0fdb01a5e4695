//! Compiles test packages with `go test -c`: in the background during a run, or for `ginkgo build`.

mod batch;

use std::collections::BTreeMap;
use std::num::NonZero;
use std::path::{Path, PathBuf};

use futures::future::join_all;
use futures::{StreamExt as _, stream};
use multibeam_support::error::Error;
use tokio::process::Command;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::JoinSet;

use self::batch::BatchCommand;
use crate::binary::entrypoint_stamp_flag;
use crate::context::GinkgoCliContext;
use crate::flags::{CommandLine, FlagPurpose};
use crate::packages;
use crate::packages::{Package, relative_path};
use crate::project::{go_command, go_flags};
use crate::release::{PRINTS_BUILT_PATH_SINCE, STRIPS_SYMBOLS_SINCE};

#[derive(Clone, Debug)]
pub(crate) enum BuildOutcome {
    /// The test binary, and the messages of the compiler.
    Binary(PathBuf, String),
    /// Build tags leave out all tests of the package.
    NoTests,
    Failed(String),
}

/// Background builds, started in package order. Each package is built once.
pub(crate) struct BackgroundBuilds {
    /// The finished builds, by package number.
    outcomes: BTreeMap<usize, BuildOutcome>,
    results: mpsc::UnboundedReceiver<(usize, BuildOutcome)>,
    interrupts: watch::Receiver<u32>,
    /// The output path for each package that needs a build, and whether that file already existed.
    outputs: BTreeMap<usize, (PathBuf, bool)>,
    /// Once this is set, no further build starts, and batches are killed.
    is_stopped: watch::Sender<bool>,
    /// Dropping this kills the builds.
    task: JoinSet<()>,
}

/// A package that has to be compiled.
struct Build {
    package: Package,
    /// The output path.
    binary: PathBuf,
    /// Whether there was already a file at that path.
    binary_existed: bool,
    /// The command that compiles this package alone.
    go: Command,
}

impl Build {
    fn new(
        package: &Package,
        binary: PathBuf,
        command_line: &CommandLine,
        working_dir: &Path,
    ) -> Self {
        let go = compile_command(package, command_line, working_dir, &binary);
        Self { package: package.clone(), binary_existed: binary.exists(), binary, go }
    }
}

/// What all builds of a command share.
struct Compilers {
    /// A permit for each `go` that may run.
    slots: Semaphore,
    is_stopped: watch::Receiver<bool>,
    /// Sending fails if the command was interrupted and has dropped the receiver.
    results: mpsc::UnboundedSender<(usize, BuildOutcome)>,
}

impl Compilers {
    async fn build_alone(&self, Build { package, binary, go, .. }: Build) {
        let _slot = self.slots.acquire().await;
        if !*self.is_stopped.borrow() {
            let _ = self.results.send((package.number, compile(go, &package.name, binary).await));
        }
    }

    /// Builds packages with the command of their batch, or else alone.
    async fn build_batch(&self, builds: Vec<Build>, command: Option<BatchCommand>) {
        let mut output = None;
        if let Some(command) = command {
            let _slot = self.slots.acquire().await;
            let mut is_stopped = self.is_stopped.clone();
            tokio::select! {
                biased;
                _ = is_stopped.wait_for(|is_stopped| *is_stopped) => return,
                compiled = command.run() => output = compiled,
            }
        }
        let mut remaining = Vec::new();
        for build in builds {
            let outcome = match &mut output {
                Some(output) => output.deliver(&build).await,
                None => None,
            };
            match outcome {
                Some(outcome) => drop(self.results.send((build.package.number, outcome))),
                None => remaining.push(self.build_alone(build)),
            }
        }
        drop(output);
        join_all(remaining).await;
    }
}

impl BackgroundBuilds {
    /// Starts the builds. `binary_path` returns the output path for a package. Without a `scratch_dir`, each
    /// package is compiled alone.
    pub(crate) fn start(
        packages: &[Package],
        command_line: &CommandLine,
        working_dir: &Path,
        scratch_dir: Option<&Path>,
        interrupts: watch::Receiver<u32>,
        binary_path: impl Fn(&Package) -> PathBuf,
    ) -> Self {
        let mut outcomes = BTreeMap::new();
        let mut outputs = BTreeMap::new();
        let mut builds = Vec::new();
        for package in packages {
            if let Some(binary) = &package.binary {
                outcomes
                    .insert(package.number, BuildOutcome::Binary(binary.clone(), String::new()));
            } else {
                let build = Build::new(package, binary_path(package), command_line, working_dir);
                outputs.insert(package.number, (build.binary.clone(), build.binary_existed));
                builds.push(build);
            }
        }
        let mut builds = builds.into_iter();
        let first = builds.next();
        let may_batch = builds.len() > 1 && batch::is_allowed(command_line);
        let scratch_dir = if may_batch { scratch_dir } else { None };
        let mut batches = Vec::new();
        for batch in batch::plan(builds, scratch_dir.is_some()) {
            let command = scratch_dir.and_then(|directory| batch.command(command_line, directory));
            batches.push((batch.builds, command));
        }
        let cpus = || std::thread::available_parallelism().map_or(1, NonZero::get);
        let slots =
            command_line.numeric_flag("compilers").map_or_else(cpus, |count| count as usize);
        let (sender, results) = mpsc::unbounded_channel();
        let is_stopped = watch::Sender::new(false);
        let compilers = Compilers {
            slots: Semaphore::new(slots),
            is_stopped: is_stopped.subscribe(),
            results: sender,
        };
        let mut task = JoinSet::new();
        task.spawn(async move {
            // The first build runs alone, so that the others find their shared dependencies in Go's cache.
            if let Some(first) = first {
                compilers.build_alone(first).await;
            }
            let build = |(builds, command)| compilers.build_batch(builds, command);
            // Later batches do not queue for a slot yet, so that they do not overtake what is left of earlier ones.
            stream::iter(batches).map(build).buffer_unordered(slots).collect::<()>().await;
        });
        Self { outcomes, results, interrupts, outputs, is_stopped, task }
    }

    /// Stops building, and removes the binaries.
    ///
    /// Like Ginkgo, this waits for the running builds of single packages unless the user interrupts, because a killed `go` leaves temporary
    /// files behind, and its children may still write the binary.
    pub(crate) async fn clean_up(mut self) {
        self.is_stopped.send_replace(true);
        tokio::select! {
            _ = self.task.join_next() => {}
            Ok(_) = self.interrupts.wait_for(|count| *count > 0) => {}
        }
        self.task.shutdown().await;
        self.outcomes.extend(std::iter::from_fn(|| self.results.try_recv().ok()));
        for (number, (binary, existed)) in self.outputs {
            if !existed || matches!(self.outcomes.get(&number), Some(BuildOutcome::Binary(..))) {
                // The build may not have written the binary.
                let _ = std::fs::remove_file(binary);
            }
        }
    }

    /// Waits for the build of a package. `None` if the user has interrupted the command.
    pub(crate) async fn wait_for(&mut self, package: &Package) -> Option<BuildOutcome> {
        while !self.outcomes.contains_key(&package.number) {
            tokio::select! {
                result = self.results.recv() => self.outcomes.extend([result?]),
                Ok(_) = self.interrupts.wait_for(|count| *count > 0) => return None,
            }
        }
        if *self.interrupts.borrow() > 0 {
            return None;
        }
        self.outcomes.get(&package.number).cloned()
    }
}

/// `ginkgo build`: leaves the binary of each package in its directory, or where `-o` says.
pub(crate) async fn run_build_subcommand(
    command_line: &CommandLine,
    working_dir: &Path,
    context: &mut GinkgoCliContext<'_>,
) -> Result<u8, Error> {
    let mut packages = packages::find(command_line, working_dir)?;
    packages.retain(|package| package.binary.is_none() && !package.is_skipped(command_line));
    if packages.is_empty() {
        return Err(Error::input("Found no test suites"));
    }
    packages::version_mismatch_warning(&packages, command_line)
        .into_iter()
        .for_each(|warning| context.print_line(warning));
    let display_path = |package: &Package| match command_line.flag_value("o") {
        Some(file) if !working_dir.join(file).is_dir() => file.to_owned(),
        Some(directory) => format!("{directory}/{}.test", package.name),
        None => format!("{}/{}.test", package.display_path, package.name)
            .trim_start_matches("./")
            .into(),
    };
    let binary_path = |package: &Package| working_dir.join(display_path(package));
    // No batches, because each binary gets a stamp of its own.
    let mut builds = BackgroundBuilds::start(
        &packages,
        command_line,
        working_dir,
        None,
        context.interrupts.clone(),
        binary_path,
    );
    let mut status = Ok(0);
    for package in &packages {
        match builds.wait_for(package).await {
            None => return Ok(1),
            Some(BuildOutcome::Binary(_, compiler_output))
                if !command_line.release.is_at_least(PRINTS_BUILT_PATH_SINCE) =>
            {
                context.print_line(format_args!("{compiler_output}Compiled {}.test", package.name))
            }
            Some(BuildOutcome::Binary(_, compiler_output)) => context
                .print_line(format_args!("{compiler_output}Compiled {}", display_path(package))),
            Some(BuildOutcome::NoTests) => context
                .print_line(format_args!("Skipping {} (no test files)", package.display_path)),
            Some(BuildOutcome::Failed(compiler_output)) => {
                context.print_line(compiler_output);
                status = Err(Error::input("Failed to compile all tests"));
            }
        }
    }
    status
}

fn compile_command(
    package: &Package,
    command_line: &CommandLine,
    working_dir: &Path,
    binary: &Path,
) -> Command {
    let mut go = go_command();
    go.current_dir(&package.directory).env("PWD", &package.directory);
    go.args(["test", "-c", "./", "-o"]).arg(binary);
    go.args(build_flags(command_line, linker_flags(package, command_line).as_deref()));
    if let Some(patterns) = command_line.flag_value("coverpkg") {
        let to_working_dir = relative_path(working_dir, &package.directory);
        let relative_to_package = |pattern: &str| match pattern.trim().strip_prefix("./") {
            Some(rest) => format!("./{to_working_dir}/{rest}"),
            None => pattern.trim().to_owned(),
        };
        let patterns: Vec<String> = patterns.split(',').map(relative_to_package).collect();
        go.arg(format!("-coverpkg={}", patterns.join(",")));
    }
    go
}

/// The flags of every `go test -c`, with `linker_flags` in place of the user's.
fn build_flags(command_line: &CommandLine, linker_flags: Option<&str>) -> Vec<String> {
    let mut flags = command_line.forwarded_args(FlagPurpose::Build, "--");
    flags.retain(|flag| !flag.starts_with("--ldflags="));
    flags.extend(linker_flags.map(|flags| format!("--ldflags={flags}")));
    if command_line.has_flag("coverprofile") {
        flags.push("-cover".to_owned());
    }
    flags
}

/// The `-ldflags` value that Ginkgo would build with: the user's flags or those that strip symbols, plus a stamp that
/// names the test function that calls `RunSpecs`. Passing `-ldflags` overrides any such flag in `GOFLAGS`, so the stamp
/// is passed alone only if `GOFLAGS` has none.
fn linker_flags(package: &Package, command_line: &CommandLine) -> Option<String> {
    let goflags_lacks_ldflags =
        || go_flags(&package.directory).is_some_and(|flags| !flags.contains("ldflags"));
    match (base_linker_flags(command_line), package.entrypoint_test()) {
        (Some(flags), Some(test)) if flags.starts_with('-') => {
            Some(format!("{flags} {}", entrypoint_stamp_flag(&test)))
        }
        (None, Some(test)) if goflags_lacks_ldflags() => Some(entrypoint_stamp_flag(&test)),
        (flags, _) => flags.map(str::to_owned),
    }
}

/// The user's `-ldflags`, or those with which Ginkgo strips symbols.
fn base_linker_flags(command_line: &CommandLine) -> Option<&str> {
    let strips_symbols =
        !command_line.is_build && command_line.release.is_at_least(STRIPS_SYMBOLS_SINCE);
    command_line.flag_value("ldflags").or(strips_symbols.then_some("-w -s"))
}

async fn compile(mut go: Command, name: &str, binary: PathBuf) -> BuildOutcome {
    let failed =
        |reason: String| BuildOutcome::Failed(format!("Failed to compile {name}:\n\n{reason}"));
    // Create the output directory, because a custom `GINKGO_GOBINARY` may not. If creating it fails, the build reports
    // the error.
    let _ = binary.parent().map(std::fs::create_dir_all);
    let output = match go.output().await {
        Ok(output) => output,
        Err(error) => return failed(format!("cannot start go: {error}")),
    };
    let compiler_output =
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() && compiler_output.contains("[no test files]") {
        BuildOutcome::NoTests
    } else if output.status.success() && binary.exists() {
        BuildOutcome::Binary(binary, compiler_output)
    } else {
        failed(compiler_output)
    }
}
