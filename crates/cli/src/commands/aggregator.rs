//! `multibeam aggregator`: serves the ledger (the replicated record of all runs), manages its Raft group, or maintains
//! a data directory.

mod backups;
mod directory;
mod members;

use multibeam_services::{Addresses, aggregator};

use crate::args::{AggregatorArgs, AggregatorCommand, AggregatorServeArgs};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;

/// Runs the subcommand, or starts the aggregator if there is none.
pub(super) async fn run(args: AggregatorArgs) -> Result<Exit, CliError> {
    match args.command {
        None => serve(args.serve).await,
        Some(AggregatorCommand::List { location, stale, json }) => {
            members::list(&location, stale, json).await
        }
        Some(AggregatorCommand::Add { node, address, no_wait, location }) => {
            members::add(&location, node, &address, no_wait).await
        }
        Some(AggregatorCommand::Remove { node, force, location }) => {
            members::remove(&location, node, force).await
        }
        Some(AggregatorCommand::Check { dir, json }) => directory::check(&dir, json),
        Some(AggregatorCommand::Backup { dir, file, group }) => match dir {
            Some(dir) => directory::backup(&dir, &file).await,
            None => backups::save(&group.into(), &file).await,
        },
        Some(AggregatorCommand::Restore { dir, from, node, alone, address, group }) => {
            match (dir, from, alone) {
                (None, Some(from), _) => backups::restore(&group.into(), &from).await,
                (Some(dir), Some(from), _) => directory::restore(&from, &dir, node),
                (Some(dir), None, Some(group)) => {
                    directory::restore_as_sole_member(&dir, &group, address.as_deref())
                }
                _ => unreachable!("clap requires one of them"),
            }
        }
    }
}

async fn serve(args: AggregatorServeArgs) -> Result<Exit, CliError> {
    let settings = aggregator::Settings {
        addresses: Addresses { listen: args.listen, file: args.address_file, admin: args.admin },
        data: args.data,
        node: (!args.node_from_hostname).then_some(args.node),
        members: args.members.into_iter().map(|member| (member.node, member.address)).collect(),
        join: args.join,
        address: args.address,
        group: args.group,
        keep_days: args.keep_days,
        tls: (&args.tls).into(),
    };
    let abort = || {
        multibeam_files::output::flush_unless_stalled();
        std::process::exit(Exit::ENVIRONMENT.0.into())
    };
    aggregator::serve(settings, &stderr_notices(), abort).await?;
    Ok(Exit::SUCCESS)
}
