//! `multibeam aggregator list`, `add`, and `remove`: manage the members of the aggregators' Raft group.

use multibeam_services::group::{AggregatorGroup, no_leader_error};

use crate::args::GroupLocation;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{print_line, print_text};
use crate::view::members::{members_json, members_table};

/// Lists the members of a group. Without a leader, the list comes from another member and may be stale.
pub(super) async fn list(
    location: &GroupLocation,
    allow_stale: bool,
    as_json: bool,
) -> Result<Exit, CliError> {
    let group = group_at(location)?;
    let from_leader = if allow_stale { None } else { group.members().await? };
    let has_leader = from_leader.is_some();
    let list = match from_leader {
        Some(list) => list,
        None => group.possibly_stale_members().await?,
    };
    let text = if as_json { members_json(&list) } else { members_table(&list) };
    print_text(&text)?;
    if has_leader || allow_stale { Ok(Exit::SUCCESS) } else { Err(no_leader_error().into()) }
}

/// Adds a member and, unless `no_wait` is set, waits until it becomes a voter.
pub(super) async fn add(
    location: &GroupLocation,
    node: u64,
    address: &str,
    no_wait: bool,
) -> Result<Exit, CliError> {
    let group = group_at(location)?;
    group.add(node, address).await?;
    print_line(format_args!("member {node} was added and is catching up"))?;
    if !no_wait {
        group.wait_until_voter(node, &stderr_notices()).await?;
        print_line(format_args!("member {node} has caught up and votes"))?;
    }
    Ok(Exit::SUCCESS)
}

/// Removes a member permanently.
pub(super) async fn remove(
    location: &GroupLocation,
    node: u64,
    force: bool,
) -> Result<Exit, CliError> {
    group_at(location)?.remove(node, force).await?;
    print_line(format_args!("member {node} was removed"))?;
    Ok(Exit::SUCCESS)
}

fn group_at(location: &GroupLocation) -> Result<AggregatorGroup, CliError> {
    Ok(AggregatorGroup::at(&location.aggregator, &(&location.tls).into())?)
}
