//! Parses a [`Cli`], as programs of earlier releases do. It has no place for newer flags, so it must not accept them.

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, CommandFactory, Error, FromArgMatches, Id, Parser};

use super::added::Added;
use super::{Cli, Line};

impl Parser for Cli {}

impl CommandFactory for Cli {
    fn command() -> Command {
        Line::command()
    }

    fn command_for_update() -> Command {
        Line::command_for_update()
    }
}

impl Args for Cli {
    fn group_id() -> Option<Id> {
        Line::group_id()
    }

    fn augment_args(command: Command) -> Command {
        Line::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Line::augment_args_for_update(command)
    }
}

impl FromArgMatches for Cli {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        refuse_added(matches)?;
        Line::read(matches)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        refuse_added(matches)?;
        self.color = matches.get_one("color").copied().unwrap_or(self.color);
        self.log = matches.get_one("log").cloned().or(self.log.take());
        self.command.update_from_arg_matches(matches)
    }
}

fn refuse_added(matches: &ArgMatches) -> Result<(), Error> {
    let Some((command, flags)) = matches.subcommand() else { return Ok(()) };
    let mut added = Added::flags_of(command);
    if ["run", "plan", "merge"].contains(&command) {
        added.extend(Added::flags());
    }
    let given: Vec<&Id> = flags
        .ids()
        .filter(|id| flags.value_source(id.as_str()) == Some(ValueSource::CommandLine))
        .collect();
    let Some(flag) = added.into_iter().find(|flag| given.contains(&flag.get_id())) else {
        return Ok(());
    };
    let name = flag.get_long().unwrap_or_default();
    let message = format!("this binary cannot forward --{name} (hint: call multibeam::run_from)");
    Err(Error::raw(ErrorKind::UnknownArgument, message))
}
