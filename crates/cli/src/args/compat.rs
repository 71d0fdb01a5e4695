//! Implements clap's traits for [`Cli`], for code written against earlier releases. Parsing is delegated to `CommandLine`, the
//! clap definition of the command line. Flags added since those releases are rejected, because [`Cli`] has no fields
//! for them.

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, CommandFactory, Error, FromArgMatches, Id, Parser};

use super::added_flags::AddedFlags;
use super::{Cli, CommandLine};

impl Parser for Cli {}

impl CommandFactory for Cli {
    fn command() -> Command {
        CommandLine::command()
    }

    fn command_for_update() -> Command {
        CommandLine::command_for_update()
    }
}

impl Args for Cli {
    fn group_id() -> Option<Id> {
        CommandLine::group_id()
    }

    fn augment_args(command: Command) -> Command {
        CommandLine::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        CommandLine::augment_args_for_update(command)
    }
}

impl FromArgMatches for Cli {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        reject_added_flags(matches)?;
        CommandLine::parse_cli(matches)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        reject_added_flags(matches)?;
        self.color = matches.get_one("color").copied().unwrap_or(self.color);
        self.log = matches.get_one("log").cloned().or(self.log.take());
        self.command.update_from_arg_matches(matches)
    }
}

fn reject_added_flags(matches: &ArgMatches) -> Result<(), Error> {
    let Some((command, flags)) = matches.subcommand() else { return Ok(()) };
    let mut added = AddedFlags::flags_specific_to(command);
    if ["run", "plan", "merge"].contains(&command) {
        added.extend(AddedFlags::run_flags());
    }
    let given_flags: Vec<&Id> = flags
        .ids()
        .filter(|id| flags.value_source(id.as_str()) == Some(ValueSource::CommandLine))
        .collect();
    let Some(flag) = added.into_iter().find(|flag| given_flags.contains(&flag.get_id())) else {
        return Ok(());
    };
    let name = flag.get_long().unwrap_or_default();
    let message = format!("this binary cannot forward --{name} (hint: call multibeam::run_from)");
    Err(Error::raw(ErrorKind::UnknownArgument, message))
}
