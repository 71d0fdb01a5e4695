//! Measures the committed reports per second, in a closed loop.

use std::time::Duration;

use bytes::Bytes;

use super::Bench;
use crate::load::{self, Load};
use crate::processes::CpuMeter;
use crate::store::Store;
use crate::table::{Table, goal, median, ms};
use crate::{Outcome, log_progress};

/// The goal, in reports per second.
pub(crate) const GOAL: f64 = 5_000.0;

/// The number of items for estimating the rate, so that each round takes about the right time.
const WARM_UP: usize = 2_000;

/// One row.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Case {
    Usual,
    Noise,
    EtcdPacked,
    EtcdPlain,
}

impl Case {
    fn name(self, bench: &Bench) -> String {
        let payloads = &bench.payloads;
        let mean = |all: &[Bytes]| all.iter().map(Bytes::len).sum::<usize>() / all.len().max(1);
        let (plain, packed) = (mean(&payloads.plain), mean(&payloads.compressed));
        match self {
            Self::Usual => format!("multibeam, reports of {plain} B, compressed to {packed} B"),
            Self::Noise => format!("multibeam, incompressible reports of {plain} B"),
            Self::EtcdPacked => format!("etcd, the same {packed} B as values"),
            Self::EtcdPlain => format!("etcd, the {plain} B uncompressed"),
        }
    }
}

struct Round {
    per_second: f64,
    p50: f64,
    p99: f64,
    /// The CPU time per item in microseconds, for the three nodes and for the client.
    nodes: f64,
    client: f64,
}

/// Prints the table. Returns the median rate of ordinary reports.
pub(crate) async fn measure(bench: &mut Bench) -> Outcome<f64> {
    let mut cases = vec![Case::Usual, Case::Noise];
    if bench.baseline.is_some() {
        cases = vec![Case::Usual, Case::EtcdPacked, Case::Noise, Case::EtcdPlain];
    }
    let mut rounds: Vec<Vec<Round>> = cases.iter().map(|_| Vec::new()).collect();
    let mut counts = vec![WARM_UP; cases.len()];
    // The cases are measured in turn, so that all have the same conditions. The first turn is a warm-up.
    for turn in 0..=bench.plan.rounds {
        for (index, case) in cases.iter().enumerate() {
            let round = run_round(bench, *case, counts[index]).await?;
            let name = case.name(bench);
            log_progress(&format!("turn {turn}: {name}: {:.0}/s", round.per_second));
            if turn == 0 {
                let count = round.per_second * bench.plan.throughput_round_time.as_secs_f64();
                counts[index] = (count as usize).max(WARM_UP);
            } else {
                rounds[index].push(round);
            }
        }
    }
    Ok(print(bench, &cases, &rounds))
}

async fn run_round(bench: &mut Bench, case: Case, count: usize) -> Outcome<Round> {
    let callers = bench.plan.callers;
    match case {
        Case::Usual | Case::Noise => {
            let payloads = match case {
                Case::Noise => &bench.payloads.noise,
                _ => &bench.payloads.compressed,
            };
            let items = bench.ledger.reports(count, payloads).await?;
            timed(&bench.ledger.workers, callers, items, bench.ledger.group.pids()).await
        }
        Case::EtcdPacked | Case::EtcdPlain => {
            let baseline = bench.baseline.as_mut().ok_or("there is no etcd")?;
            let values = match case {
                Case::EtcdPlain => &bench.payloads.plain,
                _ => &bench.payloads.compressed,
            };
            let items = baseline.pairs(count, values);
            let clients = baseline.etcd.clients(bench.plan.connections).await?;
            timed(&clients, callers, items, baseline.etcd.pids()).await
        }
    }
}

async fn timed<S: Store>(
    clients: &[S],
    callers: usize,
    items: Vec<S::Item>,
    nodes: Vec<u32>,
) -> Outcome<Round> {
    let nodes = CpuMeter::start(nodes)?;
    let client = CpuMeter::start(vec![std::process::id()])?;
    let load: Load = load::closed_loop(clients, callers, items).await?;
    let micros_per_item = |used: Duration| used.as_secs_f64() * 1e6 / load.count() as f64;
    Ok(Round {
        per_second: load.per_second(),
        p50: load.quantile(0.5).as_secs_f64(),
        p99: load.quantile(0.99).as_secs_f64(),
        nodes: micros_per_item(nodes.read()?),
        client: micros_per_item(client.read()?),
    })
}

fn print(bench: &Bench, cases: &[Case], rounds: &[Vec<Round>]) -> f64 {
    let median_of = |index: usize, metric: fn(&Round) -> f64| {
        median(rounds[index].iter().map(metric)).unwrap_or_default()
    };
    let rate = |case: Case| {
        let index = cases.iter().position(|other| *other == case)?;
        Some(median_of(index, |round| round.per_second))
    };
    let usual = rate(Case::Usual).unwrap_or_default();
    let columns = [
        "committed per second",
        "median",
        "ratio of multibeam's ordinary reports to this",
        "p50",
        "p99",
        "CPU per report, three nodes",
        "CPU per report, client",
        "goal",
    ];
    let mut table = Table::new("Throughput", &columns);
    for (index, case) in cases.iter().enumerate() {
        let per_second = median_of(index, |round| round.per_second);
        let seconds = |metric| ms(Duration::from_secs_f64(median_of(index, metric)));
        table.row(&[
            case.name(bench),
            format!("{per_second:.0}/s"),
            if *case == Case::Usual { String::new() } else { format!("{:.2}", usual / per_second) },
            seconds(|round| round.p50),
            seconds(|round| round.p99),
            format!("{:.0} us", median_of(index, |round| round.nodes)),
            format!("{:.0} us", median_of(index, |round| round.client)),
            match case {
                Case::Usual => goal(&format!("{GOAL:.0}/s"), per_second >= GOAL),
                _ => String::new(),
            },
        ]);
    }
    let plan = &bench.plan;
    table.print(&format!(
        "Closed loop: {} callers on {} connections, {} rounds of about {} s, in which all cases \
         are measured in turn. Medians of the rounds. Compressing the reports is not included.",
        plan.callers,
        plan.connections,
        plan.rounds,
        plan.throughput_round_time.as_secs(),
    ));
    usual
}
