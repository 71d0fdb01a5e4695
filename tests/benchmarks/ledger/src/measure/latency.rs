//! Measures the latency at a quarter of the highest rate, in an open loop.

use std::time::Duration;

use super::Bench;
use super::throughput;
use crate::load::{self, Load};
use crate::table::{Table, goal, median, ms};
use crate::{Outcome, log_progress};

/// The goal for the 99th percentile.
const GOAL: Duration = Duration::from_millis(20);

/// The quantiles in the table.
const QUANTILES: [f64; 4] = [0.5, 0.99, 0.999, 1.0];

/// Prints the table. `measured` is the highest rate of this machine. The rate here is at least a quarter of
/// the goal, so that it is not easier for slow machines.
pub(crate) async fn measure(bench: &mut Bench, measured: f64) -> Outcome<()> {
    let per_second = measured.max(throughput::GOAL) / 4.0;
    let count = (per_second * bench.plan.latency_round_time.as_secs_f64()) as usize;
    let (mut ours, mut etcd) = (Vec::new(), Vec::new());
    // They are measured in turn, so that both have the same conditions. During the first round, earlier
    // writes may still be on their way to the disk.
    for round in 1..=bench.plan.rounds {
        log_progress(&format!("latency, round {round}: multibeam"));
        let items = bench.ledger.reports(count, &bench.payloads.compressed).await?;
        ours.push(load::open_loop(&bench.ledger.workers, per_second, items).await?);
        if let Some(baseline) = &mut bench.baseline {
            log_progress(&format!("latency, round {round}: etcd"));
            let items = baseline.pairs(count, &bench.payloads.compressed);
            let clients = baseline.etcd.clients(bench.plan.connections).await?;
            etcd.push(load::open_loop(&clients, per_second, items).await?);
        }
    }
    let columns = [
        "latency",
        "p50",
        "p99",
        "p99.9",
        "maximum",
        "p99 of the best and the worst round",
        "goal",
    ];
    let mut table = Table::new("Latency at a quarter of that rate", &columns);
    let met = goal("p99 of 20 ms", median_quantile(&ours, 0.99) <= GOAL);
    table.row(&row("multibeam", &ours, met));
    if !etcd.is_empty() {
        table.row(&row("etcd, the same bytes", &etcd, String::new()));
        let ratio = |quantile| {
            let (ours, etcd) = (median_quantile(&ours, quantile), median_quantile(&etcd, quantile));
            format!("{:.2}", ours.as_secs_f64() / etcd.as_secs_f64())
        };
        let cells = std::iter::once("multibeam to etcd".to_owned()).chain(QUANTILES.map(ratio));
        table.row(&cells.chain([String::new(), String::new()]).collect::<Vec<_>>());
    }
    table.print(&format!(
        "Open loop: {per_second:.0} reports per second are sent on schedule for {} s, and the time \
         counts from the moment at which each was due. Medians of {} rounds, in which both are \
         measured in turn.",
        bench.plan.latency_round_time.as_secs(),
        bench.plan.rounds,
    ));
    Ok(())
}

/// The median over all rounds.
fn median_quantile(rounds: &[Load], quantile: f64) -> Duration {
    let per_round = rounds.iter().map(|load| load.quantile(quantile).as_secs_f64());
    Duration::from_secs_f64(median(per_round).unwrap_or_default())
}

fn row(name: &str, rounds: &[Load], goal: String) -> [String; 7] {
    let [p50, p99, p999, max] = QUANTILES.map(|quantile| ms(median_quantile(rounds, quantile)));
    let p99s = || rounds.iter().map(|load| load.quantile(0.99));
    let (best, worst) = (p99s().min().unwrap_or_default(), p99s().max().unwrap_or_default());
    let spread = format!("{}, {}", ms(best), ms(worst));
    [name.to_owned(), p50, p99, p999, max, spread, goal]
}
