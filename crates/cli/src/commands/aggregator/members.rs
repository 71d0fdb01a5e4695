//! `multibeam aggregator list`, `add`, and `remove`: manage the members of the aggregators' Raft group.

use multibeam_rt::identity::Role;
use multibeam_runs::grpc::clusters::count_workers;
use multibeam_runs::grpc::site;
use multibeam_services::group::{AggregatorGroup, no_leader_error};

use crate::args::GroupLocation;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{print_line, print_text};
use crate::view::members::{SiteServices, members_json, members_table, services_text};

/// Lists the members of a group. Without a leader, the list comes from another member and may be stale.
pub(super) async fn list(
    location: &GroupLocation,
    allow_stale: bool,
    as_json: bool,
) -> Result<Exit, CliError> {
    let group = group_at(location, Role::User).await?;
    let from_leader = if allow_stale { None } else { group.members().await? };
    let has_leader = from_leader.is_some();
    let list = match from_leader {
        Some(list) => list,
        None => group.possibly_stale_members().await?,
    };
    let is_site = site::directory_from_endpoint(&location.aggregator).is_some();
    // The members are shown first, because a coordinator may take long to answer.
    if !as_json {
        print_text(&members_table(&list))?;
    }
    let services =
        if is_site && has_leader { Some(site_services(&group, location).await) } else { None };
    let known_services = services.as_ref().and_then(|services| services.as_ref().ok());
    if as_json {
        print_text(&members_json(&list, known_services))?;
    } else if let Some(services) = known_services {
        print_text(&services_text(services))?;
    }
    if let Some(result) = services {
        result?;
    }
    if has_leader || allow_stale { Ok(Exit::SUCCESS) } else { Err(no_leader_error().into()) }
}

async fn site_services(
    group: &AggregatorGroup,
    location: &GroupLocation,
) -> Result<SiteServices, CliError> {
    let workers =
        count_workers(&location.aggregator, &(&location.tls).into(), &stderr_notices()).await?;
    // A coordinator has just answered as the active one.
    Ok(SiteServices {
        coordinator: group.describe().await?.coordinator.unwrap_or_default(),
        workers,
    })
}

/// Adds a member and, unless `no_wait` is set, waits until it becomes a voter.
pub(super) async fn add(
    location: &GroupLocation,
    node: u64,
    address: &str,
    no_wait: bool,
) -> Result<Exit, CliError> {
    let group = changeable_group_at(location).await?;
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
    changeable_group_at(location).await?.remove(node, force).await?;
    print_line(format_args!("member {node} was removed"))?;
    Ok(Exit::SUCCESS)
}

pub(super) async fn group_at(
    location: &GroupLocation,
    caller: Role,
) -> Result<AggregatorGroup, CliError> {
    Ok(AggregatorGroup::open(&location.aggregator, &(&location.tls).into(), caller).await?)
}

async fn changeable_group_at(location: &GroupLocation) -> Result<AggregatorGroup, CliError> {
    if site::directory_from_endpoint(&location.aggregator).is_some() {
        return Err(CliError::input("a site has three fixed aggregators")
            .hint("to replace one, back up the site, uninstall it, and restore it"));
    }
    Ok(AggregatorGroup::at(&location.aggregator, &(&location.tls).into()).await?)
}
