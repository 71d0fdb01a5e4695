//! `multibeam aggregator list`: the members of the aggregators' Raft group, as a table and as JSON.

use std::collections::BTreeMap;

use multibeam_proto::aggregator::v1::ListMembersResponse;
use multibeam_text::{Column, Table};
use serde_json::json;

/// Version of the `--json` format. New keys do not change it.
const JSON_FORMAT_VERSION: u32 = 1;

/// The members as a text table.
pub(crate) fn members_table(list: &ListMembersResponse) -> String {
    let mut table = Table::new([
        Column::right("NODE"),
        Column::left("ADDRESS"),
        Column::left("ROLE").min_width(8),
        Column::left("ALIVE"),
        Column::left("BEHIND"),
    ]);
    for member in &list.members {
        let role = match (member.leads, member.votes) {
            (true, _) => "leader",
            (false, true) => "voter",
            (false, false) => "learner",
        };
        let alive = member.alive.map_or("?", |alive| if alive { "yes" } else { "no" });
        let behind = member.matched.map(|matched| list.commit.saturating_sub(matched));
        let behind = behind.map_or_else(|| "?".to_owned(), |behind| behind.to_string());
        table.row([&member.node.to_string(), &member.address, role, alive, &behind]);
    }
    let stale = format!("according to member {}, and possibly outdated:\n", list.by);
    format!("{}{}\n", if list.stale { &stale } else { "" }, table.lines().join("\n"))
}

/// The services of a site besides the aggregators.
#[derive(Debug)]
pub(crate) struct SiteServices {
    /// The name of the active coordinator.
    pub(crate) coordinator: String,
    /// The number of workers, by cluster.
    pub(crate) workers: BTreeMap<String, u32>,
}

/// The lines below the table of members.
pub(crate) fn services_text(SiteServices { coordinator, workers }: &SiteServices) -> String {
    let workers: Vec<_> =
        workers.iter().map(|(cluster, count)| format!("{count} for {cluster}")).collect();
    let workers = if workers.is_empty() { "none".to_owned() } else { workers.join(", ") };
    format!("\nactive coordinator: {coordinator}\nworkers: {workers}\n")
}

/// The members as JSON, with the other services if they are known.
pub(crate) fn members_json(list: &ListMembersResponse, services: Option<&SiteServices>) -> String {
    let members = list.members.iter().map(|member| {
        json!({
            "node": member.node,
            "address": member.address,
            "leads": member.leads,
            "votes": member.votes,
            "alive": member.alive,
            "matched": member.matched,
        })
    });
    let mut list = json!({
        "format": JSON_FORMAT_VERSION,
        "stale": list.stale,
        "by": list.by,
        "term": list.term,
        "commit": list.commit,
        "members": members.collect::<Vec<_>>(),
    });
    if let Some(SiteServices { coordinator, workers }) = services {
        list["coordinator"] = json!(coordinator);
        list["workers"] = json!(workers);
    }
    format!("{list:#}\n")
}
