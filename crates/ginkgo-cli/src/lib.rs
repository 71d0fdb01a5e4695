//! `multibeam ginkgo`: a drop-in replacement for the `ginkgo` command. A suite runs either directly, as with `ginkgo`,
//! or with the *engine* behind `multibeam run`, which lists the specs first (discovery) and records each result on disk
//! (the ledger).
//!
//! | file | job |
//! |---|---|
//! | `flags`, `release` | parse the command line as the project's version of Ginkgo does |
//! | `project` | delegates other commands to the `ginkgo` of the project's go.mod |
//! | `packages`, `builds`, `binary_paths` | find the suites, and build them |
//! | `binary` | searches a test binary for strings |
//! | `command`, `execution_mode` | run the suites in turn, each directly or with the engine |
//! | `direct` | runs a suite as `ginkgo` does |
//! | `engine_config`, `engine` | run a suite with discovery and a ledger |
//! | `reports` | puts reports and coverage profiles where Ginkgo does |
//! | `record` | records the command's result for `merge` |

mod binary;
mod binary_paths;
mod builds;
mod cache;
mod children;
mod command;
mod context;
mod direct;
mod engine;
mod engine_config;
mod execution_mode;
mod flags;
mod labels;
mod packages;
mod project;
mod record;
mod release;
mod reports;
mod suite;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use multibeam_files::BROKEN_PIPE_EXIT_STATUS;
use multibeam_ginkgo::version::Version;
use multibeam_model::secrets::describe_redacted_variables;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use tokio::sync::watch;

use self::command::RunCommand;
use self::context::{BrokenPipeWatcher, raise_interrupt_count};
use self::engine_config::is_shard;
use self::flags::CommandLine;
use self::project::{GoModule, delegate_to_ginkgo};
use self::record::{InvocationRecord, requested_results_dir};
use self::release::GinkgoRelease;
use self::reports::OutputFiles;

pub use self::context::GinkgoCliContext;

const USAGE: &str = "\
Runs Ginkgo suites with the flags of the ginkgo command, and can be symlinked as ginkgo.

Usage: multibeam ginkgo [FLAGS] [PACKAGES or BINARIES] [-- ARGUMENTS OF THE SUITE]
       multibeam ginkgo build [FLAGS] [PACKAGES]
       multibeam ginkgo version

Long specs start first, and each run gets an HTML report. Other commands, such as watch, go
to the ginkgo of your go.mod. So does `help run`, which lists the flags.
Exit status: 0 passed, 1 failed, 197 passed with programmatic focus, 141 broken pipe.

MULTIBEAM_SHARD=I/N    Run shard I of N; `multibeam merge` combines their results
MULTIBEAM_NAME=NAME    Name of the matrix cell, for `multibeam merge`
MULTIBEAM_LABELS=K=V   Comma-separated labels for `multibeam compare` and `grid`
MULTIBEAM_RESULTS=DIR  Write full results there. Default for a shard: ./results";

/// Runs a `ginkgo` command line, and returns its exit status.
///
/// # Errors
/// When the command line is wrong, or a report cannot be written. Ginkgo's exit status is 1 then.
pub async fn run(args: &[String], context: GinkgoCliContext<'_>) -> Result<u8, Error> {
    let GinkgoCliContext { out, notices, interrupts: mut user_interrupts } = context;
    let (sender, interrupts) = watch::channel(*user_interrupts.borrow());
    let forward_interrupts = async {
        while user_interrupts.changed().await.is_ok() {
            raise_interrupt_count(&sender, *user_interrupts.borrow());
        }
        std::future::pending().await
    };
    let mut out = BrokenPipeWatcher { out, interrupts: &sender, is_pipe_broken: false };
    let status = tokio::select! {
        status = Box::pin(dispatch(args, GinkgoCliContext { out: &mut out, notices, interrupts })) => status?,
        never = forward_interrupts => never,
    };
    Ok(if out.is_pipe_broken { BROKEN_PIPE_EXIT_STATUS } else { status })
}

/// Handles `version`, `help`, and `build`, delegates unsupported commands and flags to the project's own `ginkgo`, and
/// otherwise runs the suites.
async fn dispatch(args: &[String], mut context: GinkgoCliContext<'_>) -> Result<u8, Error> {
    let working_dir = packages::working_directory().or_fail(ErrorKind::Environment)?;
    let ginkgo_args: Vec<_> =
        args.iter().map(String::as_str).take_while(|arg| *arg != "--").collect();
    if ginkgo_args.first() == Some(&"version") {
        context.print_line(version_line(&working_dir));
        return Ok(0);
    }
    if ginkgo_args.first() == Some(&"help")
        || ginkgo_args.iter().any(|arg| matches!(*arg, "-h" | "-help" | "--help"))
    {
        let is_subcommand_help = ginkgo_args.len() == 2 && !ginkgo_args[0].starts_with('-');
        if is_subcommand_help
            && let Ok(status) = delegate_to_ginkgo("this help", args, &working_dir, &context).await
        {
            return Ok(status);
        }
        context.print_line(format_args!("{}\n\n{USAGE}", version_line(&working_dir)));
        return Ok(0);
    }
    let command_line = CommandLine::parse(args);
    let first_package = command_line
        .as_ref()
        .ok()
        .and_then(|command_line| command_line.packages.iter().find(|package| !package.is_empty()));
    let directory = packages::absolute_path(&working_dir, first_package.map_or("", String::as_str));
    let directory =
        if GoModule::containing(&directory).is_some() { directory } else { working_dir.clone() };
    let release = GinkgoRelease::detect(&[&directory, &working_dir]);
    // If parsing failed, try the project's own `ginkgo`. It may be a release or fork that accepts the command line; if
    // not, it prints its own error.
    if command_line.is_err()
        && release.0.is_some()
        && requested_results_dir().is_none()
        && let Ok(status) =
            delegate_to_ginkgo("this command line", args, &working_dir, &context).await
    {
        return Ok(status);
    }
    let command_line = command_line.and_then(|command_line| command_line.for_release(release));
    command_line
        .iter()
        .flat_map(|command_line| &command_line.warnings)
        .for_each(|warning| context.notices.warn(warning));
    match &command_line {
        Ok(CommandLine { delegated_feature: Some(feature), .. }) if !is_shard() => {
            if requested_results_dir().is_some() {
                context
                    .notices
                    .warn(format_args!("MULTIBEAM_RESULTS has no effect with {feature}"));
            }
            delegate_to_ginkgo(feature, args, &directory, &context).await
        }
        Ok(command_line) if command_line.is_build => {
            builds::run_build_subcommand(command_line, &working_dir, &mut context).await
        }
        _ => {
            let mut record = InvocationRecord::start(args, &working_dir)?;
            let status =
                async { run_suites(&command_line?, &working_dir, context, &mut record).await }
                    .await;
            record.finish(status)
        }
    }
}

/// The version line. Inside a Go module that uses Ginkgo, the line matches the real `ginkgo` exactly, because Makefiles
/// compare the version with go.mod.
fn version_line(working_dir: &Path) -> String {
    match GoModule::containing(working_dir).as_ref().and_then(GoModule::ginkgo_version) {
        Some(version) => format!("Ginkgo Version {version}"),
        None => {
            format!("Ginkgo Version {} (multibeam {})", Version::NEWEST, env!("CARGO_PKG_VERSION"))
        }
    }
}

async fn run_suites(
    command_line: &CommandLine,
    working_dir: &Path,
    context: GinkgoCliContext<'_>,
    record: &mut InvocationRecord,
) -> Result<u8, Error> {
    if let Some(feature) = &command_line.delegated_feature {
        return Err(Error::input(format!("{feature} is not supported in a shard"))
            .hint("it needs Ginkgo's own command; unset MULTIBEAM_SHARD for it"));
    }
    if std::env::var_os("ACK_GINKGO_DEPRECATIONS").is_none() {
        command_line.deprecations.iter().for_each(|warning| context.notices.warn(warning));
    }
    // The scratch directory receives the test binaries of read-only packages. It is created in the cache, because the
    // system's temporary directory may be mounted `noexec`.
    let cache = multibeam_support::cache::directory(&context.notices);
    let scratch =
        tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir_in(cache);
    let scratch = scratch.or_fail(ErrorKind::Environment)?;
    let notices = context.notices.clone();
    let files = OutputFiles { command_line, working_dir, scratch_dir: scratch.path() };
    let status = RunCommand::new(files, context, record)?.run().await;
    if let Some(warning) = describe_redacted_variables(&direct::filter::redacted_variables()) {
        notices.warn(warning);
    }
    status
}
