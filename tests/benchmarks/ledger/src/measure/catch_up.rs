//! Measures how a ledger grows, and how long an empty member takes to catch up.

use std::fs;
use std::time::Duration;

use tokio::time::Instant;

use super::Bench;
use crate::group::MEMBERS;
use crate::load;
use crate::processes::disk_bytes;
use crate::table::{Table, goal, mb};
use crate::{Outcome, log_progress};

/// The goal for a member's peak memory during the catch-up.
const GOAL_BYTES: u64 = 256_000_000;

/// The number of rows in the growth table.
const SAMPLES: u64 = 5;

/// How many reports are in one call. The latency does not matter here.
const REPORTS_PER_CALL: usize = 16;

/// How long the ledger is idle at the end, so that the result shows what it cleans up meanwhile.
const IDLE_TIME: Duration = Duration::from_secs(15);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The longest time that a member may take to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(600);

/// Prints both tables.
pub(crate) async fn measure(bench: &mut Bench) -> Outcome<()> {
    grow(bench).await?;
    replace_member(bench).await
}

async fn grow(bench: &mut Bench) -> Outcome<()> {
    let columns = ["reports", "live bytes", "disk usage of one node", "disk to live", "per second"];
    let mut table = Table::new("Disk usage", &columns);
    let payloads = if bench.plan.fill_with_typical_reports {
        &bench.payloads.compressed
    } else {
        &bench.payloads.noise
    };
    let mean = payloads.iter().map(bytes::Bytes::len).sum::<usize>() / payloads.len().max(1);
    let total_bytes = bench.plan.ledger_bytes;
    let mut reports = 0;
    for sample in 1..=SAMPLES {
        let target = total_bytes * sample / SAMPLES;
        let started = (Instant::now(), reports);
        while bench.ledger.live_bytes < target {
            let left = (target - bench.ledger.live_bytes) as usize / mean + 1;
            let items = bench.ledger.reports(left.min(10_000), payloads).await?;
            reports += items.len();
            let items = items.chunks(REPORTS_PER_CALL).map(<[_]>::concat).collect();
            load::closed_loop(
                &bench.ledger.workers,
                bench.plan.callers / REPORTS_PER_CALL + 1,
                items,
            )
            .await?;
        }
        let rate = (reports - started.1) as f64 / started.0.elapsed().as_secs_f64();
        table.row(&growth_row(bench, &format!("{reports} more"), &format!("{rate:.0}/s")));
        log_progress(&format!("ledger of {} of {}", mb(bench.ledger.live_bytes), mb(total_bytes)));
    }
    tokio::time::sleep(IDLE_TIME).await;
    table.row(&growth_row(
        bench,
        &format!("the same after {} s without reports", IDLE_TIME.as_secs()),
        "",
    ));
    table.print(
        "Live bytes are the payloads of all reports, as sent: all of them must be kept. The disk \
         usage is that of the largest of the three nodes, with its log, its state, and what is not \
         cleaned up yet. The rate includes the assignments of the reports.",
    );
    Ok(())
}

fn growth_row(bench: &Bench, reports: &str, rate: &str) -> [String; 5] {
    let disks = (1..=MEMBERS).map(|node| disk_bytes(&bench.ledger.group.data(node)));
    let (live, disk) = (bench.ledger.live_bytes, disks.max().unwrap_or_default());
    let ratio = format!("{:.2}", disk as f64 / live as f64);
    [reports.to_owned(), mb(live), mb(disk), ratio, rate.to_owned()]
}

async fn replace_member(bench: &mut Bench) -> Outcome<()> {
    let live = bench.ledger.live_bytes;
    let group = &mut bench.ledger.group;
    group.wait_until_healthy().await?;
    let leader = group.leader().await?;
    let removed = if leader == MEMBERS { MEMBERS - 1 } else { MEMBERS };
    let new = MEMBERS + 1;
    group.member(removed)?.kill()?;
    group.members.remove(&removed);
    fs::remove_dir_all(group.data(removed))?;
    group.start_joining(new)?;
    let leader_before = group.member(leader)?.reset_peak()?;
    let started = Instant::now();
    let admin = group.admin()?;
    admin.remove(removed).await?;
    admin.add(new).await?;
    loop {
        let list = group.list().await?;
        let member = list.members.iter().find(|member| member.node == new);
        if member.is_some_and(|member| member.votes && member.matched() >= list.commit) {
            break;
        }
        if started.elapsed() > CATCH_UP_TIMEOUT {
            return Err("the empty member does not catch up".into());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let elapsed = started.elapsed();
    let columns = ["an empty member catches up", "", "goal"];
    let mut table = Table::new("Catching up", &columns);
    let rate = live as f64 / 1e6 / elapsed.as_secs_f64();
    let cells = |name: &str, value: String, goal: String| [name.to_owned(), value, goal];
    table.row(&cells("ledger", mb(live), String::new()));
    let time = format!("{:.1} s", elapsed.as_secs_f64());
    table.row(&cells("until it can vote and has everything", time, String::new()));
    table.row(&cells("throughput", format!("{rate:.1} MB/s"), String::new()));
    let peak = group.member(new)?.peak_bytes()?;
    let leader_growth = group.member(leader)?.peak_bytes()?.saturating_sub(leader_before);
    for (name, bytes) in [
        ("peak memory of the new member", peak),
        ("additional memory of the leader", leader_growth),
    ] {
        table.row(&cells(name, mb(bytes), goal(&mb(GOAL_BYTES), bytes <= GOAL_BYTES)));
    }
    table.row(&cells("memory of the leader before", mb(leader_before), String::new()));
    table.print(
        "One of the three members is killed, its directory is removed, and a new one replaces it \
         with `aggregator remove` and `add`. Peaks are of the resident memory (VmHWM). That of the \
         leader is in addition to what it used just before, after a load at its limit.",
    );
    Ok(())
}
