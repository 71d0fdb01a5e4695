//! Measures how long nothing is committed after the leader was killed.

use std::time::Duration;

use super::Bench;
use crate::load;
use crate::table::{Table, goal, median, ms};
use crate::{Outcome, log_progress};

/// The goal for the median.
const GOAL: Duration = Duration::from_millis(1_500);

/// How many probes are prepared: more than are sent during an election.
const PROBES: usize = 1_500;

/// Prints the table.
pub(crate) async fn measure(bench: &mut Bench) -> Outcome<()> {
    let columns =
        ["from kill -9 to the next commit", "median", "minimum", "maximum", "kills", "goal"];
    let mut table = Table::new("Time without a leader", &columns);
    let ours = ledger_failover_times(bench).await?;
    let median_time = median(ours.iter().copied()).unwrap_or_default();
    let met = median_time <= GOAL.as_secs_f64();
    table.row(&row("multibeam", &ours, goal("median of 1.5 s", met)));
    if bench.baseline.is_some() {
        let etcd = etcd_failover_times(bench).await?;
        table.row(&row("etcd, with its default timeouts", &etcd, String::new()));
        let ratio = median_time / median(etcd).unwrap_or_default();
        let mut cells = vec!["multibeam to etcd".to_owned(), format!("{ratio:.2}")];
        cells.resize(columns.len(), String::new());
        table.row(&cells);
    }
    table.print(
        "A new report is sent every 20 ms after the kill, on connections to the killed \
         member, and repeated like workers do. This is the time until the first one is durable.",
    );
    Ok(())
}

async fn ledger_failover_times(bench: &mut Bench) -> Outcome<Vec<f64>> {
    let mut times = Vec::new();
    for kill in 1..=bench.plan.kills {
        let items = bench.ledger.reports(PROBES, &bench.payloads.compressed).await?;
        let group = &mut bench.ledger.group;
        group.wait_until_healthy().await?;
        let leader = group.leader().await?;
        // Before the kill, the connections lead to the leader.
        let workers = group.workers(bench.plan.connections)?;
        let (first, probes) = items.split_at(workers.len());
        load::closed_loop(&workers, workers.len(), first.to_vec()).await?;
        group.member(leader)?.kill()?;
        let time = load::time_to_first_write(&workers, probes.iter().cloned()).await?;
        log_progress(&format!("kill {kill}: multibeam: {}", ms(time)));
        times.push(time.as_secs_f64());
        group.start_member(leader)?;
        group.wait_until_healthy().await?;
    }
    Ok(times)
}

async fn etcd_failover_times(bench: &mut Bench) -> Outcome<Vec<f64>> {
    let baseline = bench.baseline.as_mut().ok_or("there is no etcd")?;
    let mut times = Vec::new();
    for kill in 1..=bench.plan.kills {
        let items = baseline.pairs(PROBES, &bench.payloads.compressed);
        let leader = baseline.etcd.leader().await?;
        let clients = baseline.etcd.clients(bench.plan.connections).await?;
        let (first, probes) = items.split_at(clients.len());
        load::closed_loop(&clients, clients.len(), first.to_vec()).await?;
        baseline.etcd.kill(leader)?;
        let time = load::time_to_first_write(&clients, probes.iter().cloned()).await?;
        log_progress(&format!("kill {kill}: etcd: {}", ms(time)));
        times.push(time.as_secs_f64());
        baseline.etcd.restart(leader)?;
        baseline.etcd.leader().await?;
    }
    Ok(times)
}

fn row(name: &str, times: &[f64], goal: String) -> [String; 6] {
    let cell = |seconds: f64| ms(Duration::from_secs_f64(seconds));
    let min = times.iter().copied().reduce(f64::min).unwrap_or_default();
    let max = times.iter().copied().reduce(f64::max).unwrap_or_default();
    let median_time = median(times.iter().copied()).unwrap_or_default();
    [name.to_owned(), cell(median_time), cell(min), cell(max), times.len().to_string(), goal]
}
