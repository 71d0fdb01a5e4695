//! Flags without a field in the public structs of `run`, `plan`, and `merge`. A new field would break callers, so these flags
//! are added to their commands, and read beside them.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgMatches, Args, Command, FromArgMatches as _, value_parser};
use multibeam_runner::triage::{Budget, CONFIRM_SPECS, CONFIRM_TIME, MAX_CONFIRM_SPECS, Wanted};

use super::selection::time_limit;

#[derive(Args, Debug)]
pub(super) struct AgainArgs {
    /// At the end, run each failed spec three times alone, and say whether it fails again. The verdict stays.
    #[arg(long, conflicts_with_all = ["detach", "repeat"])]
    confirm_failures: bool,

    /// With --confirm-failures: how many failed specs run again. Default: 10.
    #[arg(long, value_name = "N", requires = "confirm_failures", conflicts_with_all = ["detach", "repeat"],
          value_parser = value_parser!(u32).range(1..=i64::from(MAX_CONFIRM_SPECS)))]
    confirm_specs: Option<u32>,

    /// With --confirm-failures: how long that may take. Default: 15m.
    #[arg(long, value_name = "TIME", requires = "confirm_failures", conflicts_with_all = ["detach", "repeat"],
          value_parser = time_limit)]
    confirm_timeout: Option<Duration>,

    /// Run the specs N times, and show how often each fails. The run cannot be used for certification.
    #[arg(long, value_name = "N", conflicts_with = "resume", value_parser = value_parser!(u32).range(2..))]
    repeat: Option<u32>,
}

#[derive(Args, Debug)]
pub(super) struct NotesArgs {
    /// File with notes about known failures, as for `multibeam grid`. If only these fail, the exit status is 0.
    #[arg(long, value_name = "FILE")]
    notes: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub(super) struct IdleWaitArgs {
    /// Save six minutes of Kubernetes' serial specs with placeholder pods. The run cannot be used for certification.
    #[arg(long, display_order = 100)]
    skip_idle_waits: bool,
}

/// What the flags of this module ask for.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Added {
    pub(crate) triage: Wanted,
    pub(crate) skips_idle_waits: bool,
}

/// The flags of a struct, for another command.
pub(super) fn flags<A: Args>() -> Vec<Arg> {
    A::augment_args(Command::new("")).get_arguments().cloned().collect()
}

/// Reads these flags from a command line.
pub(super) fn read(matches: &ArgMatches) -> Result<Added, clap::Error> {
    let skips_idle_waits = match matches.subcommand() {
        Some(("run" | "plan", matches)) => IdleWaitArgs::from_arg_matches(matches)?.skip_idle_waits,
        _ => false,
    };
    Ok(Added { triage: triage(matches)?, skips_idle_waits })
}

fn triage(matches: &ArgMatches) -> Result<Wanted, clap::Error> {
    let Some((command @ ("run" | "merge"), matches)) = matches.subcommand() else {
        return Ok(Wanted::default());
    };
    let NotesArgs { notes } = NotesArgs::from_arg_matches(matches)?;
    if command == "merge" {
        return Ok(Wanted { notes, ..Wanted::default() });
    }
    let args = AgainArgs::from_arg_matches(matches)?;
    let budget = Budget {
        specs: args.confirm_specs.unwrap_or(CONFIRM_SPECS),
        time: args.confirm_timeout.unwrap_or(CONFIRM_TIME),
    };
    Ok(Wanted { confirm: args.confirm_failures.then_some(budget), repeat: args.repeat, notes })
}
