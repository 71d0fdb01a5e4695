//! Measures a coordinator with many workers, each with its own connections: how long a process waits for its
//! group, including the commit to the ledger, and how much CPU time that takes.
//!
//! The coordinator and the aggregators are the real programs. Only the suite processes are simulated
//! (`process`). They ask for groups in advance, like real workers, or only when they have nothing left. In
//! the latter case, every request delays a process.

mod active;
mod process;
mod suite;
mod times;
mod worker;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use multibeam_rt::identity::Role;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::group::{BenchmarkCa, Group, security};
use crate::processes::CpuMeter;
use crate::table::{Table, goal, mb, ms};
use crate::{Outcome, log_progress, reports};
use active::ActiveCoordinator;
pub(crate) use process::RequestTiming;
use suite::Suite;
use times::Times;
use worker::{SharedWorkload, Worker, hello};

/// The goal for the 99th percentile of the time for an assignment.
const GOAL: Duration = Duration::from_millis(5);

/// The number of assignments and reports per second for that goal.
const GOAL_RATE: f64 = 500.0;

/// Different reports; they take turns.
const REPORTS: usize = 500;

/// How long each rate runs before it is measured.
const SETTLE: Duration = Duration::from_secs(4);

/// How many workers connect at the same time.
const CONNECTING: usize = 32;

/// How to measure.
pub(crate) struct Plan {
    pub(crate) program: PathBuf,
    pub(crate) dir: PathBuf,
    pub(crate) members: u64,
    pub(crate) workers: usize,
    pub(crate) slots: u32,
    pub(crate) clusters: usize,
    pub(crate) specs: usize,
    /// Assignments per second.
    pub(crate) rates: Vec<f64>,
    pub(crate) seconds: Duration,
    pub(crate) request_timing: RequestTiming,
    pub(crate) seed: u64,
}

/// Measures each rate and prints a table.
pub(crate) async fn measure(plan: &Plan) -> Outcome<()> {
    let pki = BenchmarkCa::new(plan.dir.join("pki"))?;
    log_progress(&format!("starting {} aggregators and a coordinator", plan.members));
    let group = Group::start(&plan.program, &plan.dir.join("group"), &pki, plan.members).await?;
    let active = ActiveCoordinator::start(plan, &pki, &group).await?;
    let processes = plan.workers as f64 * f64::from(plan.slots);
    let pace = |rate: f64| Duration::from_secs_f64(processes / rate);
    // The first rate is low, because all processes start at once anyway.
    let slowest = plan.rates.iter().copied().fold(GOAL_RATE, f64::min);
    let shared = Arc::new(SharedWorkload {
        suite: Suite::new(plan.specs)?,
        reports: reports::typical(plan.seed, REPORTS)?
            .into_iter()
            .map(|report| report.compressed.into())
            .collect(),
        times: Times::default(),
        pace: watch::Sender::new(pace(slowest)),
        request_timing: plan.request_timing,
    });
    let when = match plan.request_timing {
        RequestTiming::Ahead => "for one group in advance, like real workers",
        RequestTiming::Late => "only when they have nothing left",
    };
    let mut workers = connect(plan, &pki, &group, &active, &shared).await?;
    let run = active.submit(plan).await?;
    log_progress(&format!("run {run} begins: {processes} processes start"));
    tokio::select! {
        failed = fail_on_worker_exit(&mut workers) => return failed,
        measured = measure_all(plan, &group, &active, &shared, pace) => measured?.print(&format!(
            "{} workers with {} processes each, which ask {}, on {} clusters; {} specs; {} \
             aggregator(s) and one coordinator, everything synced, mutual TLS, all on this machine \
             together with the workers. CPU usage is in CPUs.",
            plan.workers, plan.slots, when, plan.clusters, plan.specs, plan.members
        )),
    }
    Ok(())
}

async fn measure_all(
    plan: &Plan,
    group: &Group,
    active: &ActiveCoordinator,
    shared: &SharedWorkload,
    pace: impl Fn(f64) -> Duration,
) -> Outcome<Table> {
    let mut table = Table::new(
        "Assignments to many workers",
        &[
            "requested",
            "assignments/s",
            "p50",
            "p99",
            "reports p50",
            "p99",
            "coordinator",
            "aggregators",
            "workers",
            "coordinator's memory",
            "goal",
        ],
    );
    active.wait_until_all_busy(plan.workers * plan.slots as usize).await?;
    for &rate in &plan.rates {
        log_progress(&format!("{rate} assignments and reports per second"));
        shared.pace.send_replace(pace(rate));
        sleep(SETTLE).await;
        let meter = |ids| CpuMeter::start(ids);
        let (coordinator, aggregators, benchmark) = (
            meter(vec![active.process.id()])?,
            meter(group.pids())?,
            meter(vec![std::process::id()])?,
        );
        let started = Instant::now();
        shared.times.start();
        sleep(plan.seconds).await;
        let elapsed = started.elapsed();
        let (hand_outs, reports) = shared.times.end(elapsed);
        let cpu_usage = |meter: &CpuMeter| -> Outcome<String> {
            Ok(format!("{:.2}", meter.read()?.as_secs_f64() / elapsed.as_secs_f64()))
        };
        let p99 = hand_outs.quantile(0.99);
        table.row(&[
            format!("{rate:.0}/s"),
            format!("{:.0}", hand_outs.per_second()),
            ms(hand_outs.quantile(0.5)),
            ms(p99),
            ms(reports.quantile(0.5)),
            ms(reports.quantile(0.99)),
            cpu_usage(&coordinator)?,
            cpu_usage(&aggregators)?,
            cpu_usage(&benchmark)?,
            mb(active.process.peak_bytes()?),
            goal(&format!("≤ {}", ms(GOAL)), p99 <= GOAL),
        ]);
    }
    Ok(table)
}

/// Connects all workers, which then begin to work.
async fn connect(
    plan: &Plan,
    pki: &BenchmarkCa,
    group: &Group,
    active: &ActiveCoordinator,
    shared: &Arc<SharedWorkload>,
) -> Outcome<JoinSet<Outcome<()>>> {
    log_progress(&format!("connecting {} workers", plan.workers));
    let mut workers = JoinSet::new();
    let identities = (0..plan.clusters).map(|n| security(&pki.issue(Role::Worker, &cluster(n))?));
    let identities = identities.collect::<Outcome<Vec<_>>>()?;
    for number in 0..plan.workers {
        let cluster_index = number % plan.clusters;
        let hello = hello(number, &cluster(cluster_index), plan.slots);
        let coordinator = active.endpoints(&identities[cluster_index])?;
        let ledger = group.ledger(&identities[cluster_index])?;
        let seed = plan.seed + number as u64;
        workers.spawn(Worker::run(Arc::clone(shared), hello, coordinator, ledger, seed));
        if number % CONNECTING == CONNECTING - 1 {
            active.wait_until_connected(number + 1).await?;
        }
    }
    active.wait_until_connected(plan.workers).await?;
    Ok(workers)
}

/// Returns an error if any worker ends, because that ends the measurement.
async fn fail_on_worker_exit(workers: &mut JoinSet<Outcome<()>>) -> Outcome<()> {
    match workers.join_next().await {
        Some(ended) => ended?.and(Err("a worker has ended".into())),
        None => Err("there are no workers".into()),
    }
}

fn cluster(number: usize) -> String {
    format!("c{number}")
}
