//! `multibeam ginkgo`: runs the command lines of the `ginkgo` command.
//!
//! | file | job |
//! |---|---|
//! | `flags`, `release` | read the command line as the project's version of Ginkgo does |
//! | `project` | hands other commands to the `ginkgo` of the project's go.mod |
//! | `packages`, `builds`, `places` | find the suites, and build them |
//! | `binary` | searches a suite for texts |
//! | `command`, `way` | take the suites in turn, and choose one of the next two ways for each |
//! | `direct` | runs a suite as `ginkgo` does |
//! | `describe`, `engine` | run a suite with discovery and a ledger |
//! | `reports` | puts reports and coverage profiles where Ginkgo does |
//! | `record` | tells `merge` how the command has ended |

mod binary;
mod builds;
mod cache;
mod children;
mod command;
mod describe;
mod direct;
mod engine;
mod flags;
mod labels;
mod packages;
mod places;
mod project;
mod record;
mod release;
mod reports;
mod suite;
mod surroundings;
mod way;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use multibeam_files::READER_GONE;
use multibeam_ginkgo::version::Version;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::{Error, ErrorKind};
use tokio::sync::watch;

use self::command::Command;
use self::describe::is_shard;
use self::flags::CommandLine;
use self::project::{Module, hand_over};
use self::record::{Record, kept_results};
use self::release::Release;
use self::reports::Files;
pub use self::surroundings::Surroundings;
use self::surroundings::{Watched, raise};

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

/// Runs a command line of `ginkgo`, and gives its exit status.
///
/// # Errors
/// When the command line is wrong, or a report cannot be written. Ginkgo's exit status is 1 then.
pub async fn run(args: &[String], around: Surroundings<'_>) -> Result<u8, Error> {
    let Surroundings { out, notices, interrupts: mut asked } = around;
    let (sender, interrupts) = watch::channel(*asked.borrow());
    let pass_on = async {
        while asked.changed().await.is_ok() {
            raise(&sender, *asked.borrow());
        }
        std::future::pending().await
    };
    let mut out = Watched { out, interrupts: &sender, is_unread: false };
    let status = tokio::select! {
        status = Box::pin(dispatch(args, Surroundings { out: &mut out, notices, interrupts })) => status?,
        never = pass_on => never,
    };
    Ok(if out.is_unread { READER_GONE } else { status })
}

async fn dispatch(args: &[String], mut around: Surroundings<'_>) -> Result<u8, Error> {
    let here = packages::working_directory().or_fail(ErrorKind::Environment)?;
    let own = Vec::from_iter(args.iter().map(String::as_str).take_while(|arg| *arg != "--"));
    if own.first() == Some(&"version") {
        around.say(version(&here));
        return Ok(0);
    }
    if own.first() == Some(&"help")
        || own.iter().any(|arg| matches!(*arg, "-h" | "-help" | "--help"))
    {
        let names_command = own.len() == 2 && !own[0].starts_with('-');
        if names_command && let Ok(status) = hand_over("this help", args, &here, &around).await {
            return Ok(status);
        }
        around.say(format_args!("{}\n\n{USAGE}", version(&here)));
        return Ok(0);
    }
    let line = CommandLine::parse(args);
    let first =
        line.as_ref().ok().and_then(|line| line.packages.iter().find(|word| !word.is_empty()));
    let directory = packages::absolute(&here, first.map_or("", String::as_str));
    let directory = if Module::around(&directory).is_some() { directory } else { here.clone() };
    let release = Release::around(&[&directory, &here]);
    // Another release, or a fork, may know the flag. Otherwise it refuses the line in its own words.
    if line.is_err()
        && release.0.is_some()
        && kept_results().is_none()
        && let Ok(status) = hand_over("this command line", args, &here, &around).await
    {
        return Ok(status);
    }
    let line = line.and_then(|line| line.for_release(release));
    line.iter().flat_map(|line| &line.warnings).for_each(|warning| around.notices.warn(warning));
    match &line {
        Ok(CommandLine { foreign: Some(what), .. }) if !is_shard() => {
            if kept_results().is_some() {
                around.notices.warn(format_args!("MULTIBEAM_RESULTS has no effect with {what}"));
            }
            hand_over(what, args, &directory, &around).await
        }
        Ok(line) if line.is_build => builds::build_command(line, &here, &mut around).await,
        _ => {
            let mut record = Record::begin(args, &here)?;
            let status = async { run_suites(&line?, &here, around, &mut record).await }.await;
            record.end(status)
        }
    }
}

/// The version line. In a project it is exactly what the project's `ginkgo` prints, as Makefiles compare it with go.mod.
fn version(here: &Path) -> String {
    match Module::around(here).as_ref().and_then(Module::ginkgo_version) {
        Some(version) => format!("Ginkgo Version {version}"),
        None => {
            format!("Ginkgo Version {} (multibeam {})", Version::NEWEST, env!("CARGO_PKG_VERSION"))
        }
    }
}

async fn run_suites(
    line: &CommandLine,
    here: &Path,
    around: Surroundings<'_>,
    record: &mut Record,
) -> Result<u8, Error> {
    if let Some(what) = &line.foreign {
        return Err(Error::input(format!("{what} is not supported in a shard"))
            .hint("it needs Ginkgo's own command; unset MULTIBEAM_SHARD for it"));
    }
    if std::env::var_os("ACK_GINKGO_DEPRECATIONS").is_none() {
        line.deprecations.iter().for_each(|warning| around.notices.warn(warning));
    }
    // The binaries of read-only packages are built there, and the system's temporary directory may not allow programs.
    let cache = multibeam_runner::suites::cache::directory(&around.notices);
    let scratch =
        tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir_in(cache);
    let scratch = scratch.or_fail(ErrorKind::Environment)?;
    Command::new(Files { line, here, scratch: scratch.path() }, around, record)?.run().await
}
