//! Measures the replicated ledger on this machine, compares it with etcd, and prints Markdown.
//!
//! Three aggregators and three members of etcd run as separate processes on the loopback interface. They use
//! mutual TLS, and sync all writes. The clients are the ones that workers use. All files are in one
//! directory, which is removed at the end.

mod etcd;
mod group;
mod load;
mod measure;
mod processes;
mod reports;
mod runs;
mod store;
mod table;
mod workers;

use std::error::Error;
use std::future::pending;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::{Parser, ValueEnum};
use tokio::signal::unix::{SignalKind, signal};

use etcd::Etcd;
use group::{BenchmarkCa, Group, MEMBERS};
use measure::{Bench, EtcdBaseline, LedgerUnderTest};
use runs::Coordinator;

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// How many different reports there are. They are used in turn.
const REPORTS: usize = 2_000;

/// The command line.
#[derive(Parser, Debug)]
#[command(about = "Measures the replicated ledger on this machine, and compares it with etcd.")]
struct Args {
    /// What to measure; everything by default
    #[arg(value_enum, default_values_t = Measure::ALL)]
    measures: Vec<Measure>,
    /// The multibeam program to measure
    #[arg(long, value_name = "FILE")]
    multibeam: PathBuf,
    /// The directory for all data, on the disk to measure
    #[arg(long, value_name = "DIR", default_value_os_t = std::env::temp_dir())]
    dir: PathBuf,
    /// The length of each throughput round, in seconds
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// The number of throughput and latency rounds
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// The length of each latency round, in seconds
    #[arg(long, default_value_t = 10)]
    latency_seconds: u64,
    /// The number of callers in the closed loop
    #[arg(long, default_value_t = 512)]
    callers: usize,
    /// The number of connections that they share
    #[arg(long, default_value_t = 8)]
    connections: usize,
    /// How many times to kill the leader
    #[arg(long, default_value_t = 7)]
    kills: usize,
    /// The size of the ledger that an empty member catches up with, in megabytes
    #[arg(long, default_value_t = 1000)]
    ledger_mb: u64,
    /// Fill that ledger with ordinary, compressed reports: seven times as many as incompressible ones
    #[arg(long)]
    usual: bool,
    /// The number of workers
    #[arg(long, default_value_t = 1_000)]
    workers: usize,
    /// The number of suite processes per worker
    #[arg(long, default_value_t = 8)]
    slots: u32,
    /// The number of clusters
    #[arg(long, default_value_t = 10)]
    clusters: usize,
    /// The number of specs in their suite
    #[arg(long, default_value_t = 100_000)]
    specs: usize,
    /// Assignments per second; each rate is measured separately
    #[arg(long, value_delimiter = ',', default_value = "250,500,1000,1500")]
    rates: Vec<f64>,
    /// When processes ask for their next group; each variant is measured separately
    #[arg(long, value_delimiter = ',', default_value = "ahead,late")]
    asks: Vec<workers::RequestTiming>,
    /// The number of aggregators for the workers
    #[arg(long, default_value_t = 1)]
    members: u64,
    /// The seed of the reports
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The etcd program to compare with; empty for none
    #[arg(long, value_name = "FILE", default_value = "etcd")]
    etcd: String,
}

/// One measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Measure {
    /// Committed reports per second.
    Throughput,
    /// The latency at a quarter of that rate.
    Latency,
    /// The time without a leader.
    Leader,
    /// Kills at many stages while reports arrive. None of the reports may be lost.
    Trial,
    /// The growth of the disk usage, and how long an empty member takes to catch up.
    CatchUp,
    /// Assignments to many workers by a coordinator.
    Workers,
}

impl Measure {
    /// All measurements, in the order in which they run.
    const ALL: [Self; 6] =
        [Self::Throughput, Self::Latency, Self::Leader, Self::CatchUp, Self::Trial, Self::Workers];
}

/// How to measure.
struct Plan {
    throughput_round_time: Duration,
    rounds: usize,
    latency_round_time: Duration,
    callers: usize,
    connections: usize,
    kills: usize,
    ledger_bytes: u64,
    fill_with_typical_reports: bool,
}

/// The data that is stored.
struct Payloads {
    /// Reports as suites send them.
    plain: Vec<Bytes>,
    /// Reports as workers send them to the ledger.
    compressed: Vec<Bytes>,
    /// Incompressible data with the same lengths as the plain reports.
    noise: Vec<Bytes>,
}

fn main() -> ExitCode {
    let args = Args::parse();
    let runtime = match tokio::runtime::Runtime::new() {
        Ok(runtime) => runtime,
        Err(error) => return fail(&error),
    };
    let measured = runtime.block_on(async {
        tokio::select! {
            measured = run(args) => measured,
            () = shutdown_signal() => Err("interrupted".into()),
        }
    });
    match measured {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(&*error),
    }
}

/// Waits for SIGINT or SIGTERM, so that the benchmark can remove its files before it exits.
async fn shutdown_signal() {
    let Ok(mut terminate) = signal(SignalKind::terminate()) else { return pending().await };
    tokio::select! {
        _ = tokio::signal::ctrl_c() => {}
        _ = terminate.recv() => {}
    }
}

fn fail(error: &dyn Error) -> ExitCode {
    eprintln!("error: {error}");
    ExitCode::FAILURE
}

/// Shows progress. Only the tables go to standard output.
fn log_progress(text: &str) {
    eprintln!("  {text}");
}

async fn run(args: Args) -> Outcome<()> {
    let started = Instant::now();
    let directory = tempfile::Builder::new().prefix("multibeam-bench-").tempdir_in(&args.dir)?;
    let dir = directory.path();
    let (workers, ledger): (Vec<_>, Vec<_>) =
        args.measures.iter().copied().partition(|measure| *measure == Measure::Workers);
    if !ledger.is_empty() {
        measure_ledger(&args, ledger, dir).await?;
    }
    if !workers.is_empty() {
        for asks in &args.asks {
            let dir = dir.join(format!("workers-{asks:?}"));
            measure_workers(&args, *asks, &dir).await?;
        }
    }
    println!("\nThe measurements took {} s.", started.elapsed().as_secs());
    Ok(())
}

async fn measure_ledger(args: &Args, measures: Vec<Measure>, dir: &Path) -> Outcome<()> {
    let version = Etcd::version(&args.etcd);
    let baseline = match &version {
        Some(_) => {
            let pki = BenchmarkCa::new(dir.join("etcd-pki"))?;
            let etcd = Etcd::start(&args.etcd, &dir.join("etcd"), &pki).await?;
            Some(EtcdBaseline { etcd, keys: 0 })
        }
        None => None,
    };
    let ours = start_ledger(args, &dir.join("group")).await?;
    let mut bench = Bench {
        payloads: Payloads::new(args.seed)?,
        plan: Plan {
            throughput_round_time: Duration::from_secs(args.seconds),
            rounds: args.rounds,
            latency_round_time: Duration::from_secs(args.latency_seconds),
            callers: args.callers,
            connections: args.connections,
            kills: args.kills,
            ledger_bytes: args.ledger_mb * 1_000_000,
            fill_with_typical_reports: args.usual,
        },
        ledger: ours,
        baseline,
    };
    let cpus = std::thread::available_parallelism()?;
    let baseline = version.map_or("no etcd".to_owned(), |version| format!("etcd {version}"));
    println!(
        "## The replicated ledger\n\n{cpus} CPUs, three nodes on the loopback interface, {baseline}."
    );
    let mut rate = 0.0;
    for (n, measure) in measures.into_iter().enumerate() {
        // `CatchUp` and `Trial` both replace a member, and `CatchUp` needs an empty ledger.
        if n > 0 && matches!(measure, Measure::CatchUp | Measure::Trial) {
            bench.ledger = start_ledger(args, &dir.join(format!("group-{n}"))).await?;
        }
        match measure {
            Measure::Throughput => rate = measure::throughput::measure(&mut bench).await?,
            Measure::Latency => measure::latency::measure(&mut bench, rate).await?,
            Measure::Leader => measure::leader::measure(&mut bench).await?,
            Measure::Trial => measure::trial::measure(&mut bench).await?,
            Measure::CatchUp => {
                // Stop etcd, which would only use memory and disk space.
                bench.baseline = None;
                measure::catch_up::measure(&mut bench).await?;
            }
            Measure::Workers => {}
        }
    }
    Ok(())
}

/// Starts an empty Raft group, and connects its clients.
async fn start_ledger(args: &Args, dir: &Path) -> Outcome<LedgerUnderTest> {
    let pki = BenchmarkCa::new(dir.join("pki"))?;
    let group = Group::start(&args.multibeam, &dir.join("members"), &pki, MEMBERS).await?;
    let coordinator = Coordinator::become_active(group.coordinator()?).await?;
    let workers = group.workers(args.connections)?;
    Ok(LedgerUnderTest { group, coordinator, workers, live_bytes: 0 })
}

async fn measure_workers(args: &Args, asks: workers::RequestTiming, dir: &Path) -> Outcome<()> {
    workers::measure(&workers::Plan {
        program: args.multibeam.clone(),
        dir: dir.to_owned(),
        members: args.members,
        workers: args.workers,
        slots: args.slots,
        clusters: args.clusters,
        specs: args.specs,
        rates: args.rates.clone(),
        seconds: Duration::from_secs(args.seconds),
        request_timing: asks,
        seed: args.seed,
    })
    .await
}

impl Payloads {
    fn new(seed: u64) -> Outcome<Self> {
        let reports = reports::typical(seed, REPORTS)?;
        let noise = reports::noise(seed, reports.iter().map(|report| report.plain.len()));
        let (plain, compressed) = reports
            .into_iter()
            .map(|report| (report.plain.into(), report.compressed.into()))
            .unzip();
        Ok(Self { plain, compressed, noise: noise.into_iter().map(Bytes::from).collect() })
    }
}
