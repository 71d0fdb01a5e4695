//! Kills members while reports arrive at a constant rate. Afterwards, no acknowledged report may be missing.
//!
//! At this rate the ledger gets a thousand entries per second, including assignments. So snapshots and log
//! compactions, which happen every 10,000 entries, also occur in every step of a few seconds.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tokio::try_join;

use super::Bench;
use crate::group::{Group, MEMBERS};
use crate::load::{self, Load};
use crate::table::{Table, ms};
use crate::{Outcome, log_progress};

/// Reports per second.
const RATE: f64 = 500.0;

/// How long reports arrive in each step.
const SECONDS: f64 = 8.0;

/// The time from the beginning of a step to its first kill.
const FIRST_KILL_DELAY: Duration = Duration::from_millis(1_500);

/// The time between kills. It fits no other interval, so that the kills hit different moments.
const KILL_INTERVAL: Duration = Duration::from_millis(730);

/// The time from the start of a membership change to a kill during it.
const MID_CHANGE_DELAY: Duration = Duration::from_millis(120);

/// How long a step may take until every report is answered.
const STEP_TIMEOUT: Duration = Duration::from_secs(300);

/// What happens while reports arrive.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// The leader is killed, and then the next one.
    Election,
    /// Followers are killed at random moments: during writes, snapshots, or log compactions.
    Followers,
    /// All three are killed at once.
    All,
    /// A member is removed, and the leader is killed meanwhile.
    Removal,
    /// A new member is added. It is killed while it gets the snapshot, and then the leader is killed.
    Addition,
}

const STEPS: [Step; 5] =
    [Step::Election, Step::Followers, Step::All, Step::Removal, Step::Addition];

/// The member that is removed, and the one that is added.
const REMOVED_NODE: u64 = MEMBERS;
const ADDED_NODE: u64 = MEMBERS + 1;

/// Runs all steps, and prints the table.
///
/// # Errors
/// If a report that was answered is missing, or the group does not recover.
pub(crate) async fn measure(bench: &mut Bench) -> Outcome<()> {
    let columns = ["kill -9 while 500 reports/s arrive", "reports", "p50", "p99", "longest wait"];
    let mut table = Table::new("Nothing that was answered is lost", &columns);
    let before = sealed_counts(bench).await?;
    let mut sent = 0;
    for step in STEPS {
        log_progress(&format!("trial: {}", step.name()));
        let result = timeout(STEP_TIMEOUT, step.run(bench)).await;
        let load = result.map_err(|_| {
            format!("{}: not over after {} s", step.name(), STEP_TIMEOUT.as_secs())
        })??;
        sent += load.count();
        let at = |share| ms(load.quantile(share));
        table.row(&[step.name().into(), load.count().to_string(), at(0.5), at(0.99), at(1.0)]);
    }
    for (node, actual) in sealed_counts(bench).await? {
        let earlier = before.get(&node).or_else(|| before.values().next()).copied();
        let expected = earlier.unwrap_or_default() + sent;
        if actual != expected {
            let error = format!("member {node} has {actual} sealed reports of {expected}");
            return Err(error.into());
        }
    }
    table.print(&format!(
        "The longest wait is that of a report that was sent just before a kill. Workers repeat the \
         call until it is durable. All {sent} reports were answered, and each of the members has \
         all of them exactly once.",
    ));
    Ok(())
}

/// How many sealed reports each member has, according to itself, after it has caught up.
async fn sealed_counts(bench: &mut Bench) -> Outcome<BTreeMap<u64, usize>> {
    bench.ledger.group.wait_until_healthy().await?;
    let nodes: Vec<u64> = bench.ledger.group.members.keys().copied().collect();
    let mut counts = BTreeMap::new();
    for node in nodes {
        let client = bench.ledger.group.coordinator_of(node)?;
        counts.insert(node, bench.ledger.coordinator.sealed(&client).await?);
    }
    Ok(counts)
}

impl Step {
    fn name(self) -> &'static str {
        match self {
            Self::Election => "the leader, twice",
            Self::Followers => "a follower, five times",
            Self::All => "all three at once",
            Self::Removal => "the leader while a member is removed",
            Self::Addition => "the new member, then the leader, while it is added",
        }
    }

    /// Runs the step while reports arrive. Returns when all reports are acknowledged.
    async fn run(self, bench: &mut Bench) -> Outcome<Load> {
        let count = (RATE * SECONDS) as usize;
        let items = bench.ledger.reports(count, &bench.payloads.compressed).await?;
        let workers = bench.ledger.group.workers(bench.plan.connections)?;
        let group = &mut bench.ledger.group;
        let kills = async {
            sleep(FIRST_KILL_DELAY).await;
            self.kill(group).await
        };
        let (load, ()) = try_join!(load::open_loop(&workers, RATE, items), kills)?;
        Ok(load)
    }

    async fn kill(self, group: &mut Group) -> Outcome<()> {
        match self {
            Self::Election => {
                for _ in 0..2 {
                    let leader = group.leader().await?;
                    group.member(leader)?.kill()?;
                    group.start_member(leader)?;
                    group.wait_until_healthy().await?;
                }
            }
            Self::Followers => {
                for _ in 0..5 {
                    let follower = follower(group).await?;
                    group.member(follower)?.kill()?;
                    group.start_member(follower)?;
                    sleep(KILL_INTERVAL).await;
                }
            }
            Self::All => {
                for node in 1..=MEMBERS {
                    group.member(node)?.kill()?;
                }
                for node in 1..=MEMBERS {
                    group.start_member(node)?;
                }
            }
            Self::Removal => {
                group.member(REMOVED_NODE)?.kill()?;
                group.members.remove(&REMOVED_NODE);
                let admin = group.admin()?;
                let kill = async {
                    sleep(MID_CHANGE_DELAY).await;
                    restart_leader(group).await
                };
                try_join!(admin.remove(REMOVED_NODE), kill)?;
            }
            Self::Addition => {
                group.start_joining(ADDED_NODE)?;
                let admin = group.admin()?;
                let kills = async {
                    sleep(MID_CHANGE_DELAY).await;
                    group.member(ADDED_NODE)?.kill()?;
                    group.start_joining(ADDED_NODE)?;
                    sleep(MID_CHANGE_DELAY).await;
                    restart_leader(group).await
                };
                try_join!(admin.add(ADDED_NODE), kills)?;
            }
        }
        group.wait_until_healthy().await
    }
}

async fn restart_leader(group: &mut Group) -> Outcome<()> {
    let leader = group.leader().await?;
    group.member(leader)?.kill()?;
    match leader {
        ADDED_NODE => group.start_joining(leader),
        _ => group.start_member(leader),
    }
}

async fn follower(group: &Group) -> Outcome<u64> {
    let leader = group.leader().await?;
    let other = group.members.keys().find(|node| **node != leader);
    Ok(*other.ok_or("the leader is the only member")?)
}
