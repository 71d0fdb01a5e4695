//! Prints the tables of README.md as Markdown: `cargo run --release -p multibeam-packing --features benchmarks`. All
//! times are virtual, except for the last tables, which show the allocations and the CPU time of the
//! scheduler itself. `-- DIR` also writes the plots to that directory.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use multibeam_forecast::{ActualDurations, ProcessOverheads, simulate, uniform_lower_bound};
use multibeam_model::plan::TargetPlan;
use multibeam_packing::auto::RealRun;
use multibeam_packing::baseline::{Order, makespan};
use multibeam_packing::conformance::{self, GOALS, expected_durations, scenario};
use multibeam_packing::optimum::SmallInstance;
use multibeam_packing::overload::{WORLDS, World};
use multibeam_packing::plot::{self, Line, Words};
use multibeam_packing::{cost, perturb};

/// The number of random variations, and of small instances.
const SAMPLES: u64 = 200;

/// The numbers of processes and groups in the runs that are replayed.
const SIZES: [(u32, u32); 6] =
    [(8, 1_000), (64, 1_000), (256, 2_000), (1_024, 4_000), (4_096, 12_000), (8_192, 24_000)];

fn main() -> Result<(), Box<dyn Error>> {
    let pictures = std::env::args_os().nth(1).map(PathBuf::from);
    let pictures = pictures.as_deref();
    let plan = conformance::plan();
    auto();
    goals(&plan);
    optimum();
    robustness(&plan, pictures)?;
    wrong_estimates(&plan);
    allocations();
    large_run();
    inputs(pictures)
}

/// The duration of the schedule and its lower bound, in seconds.
fn measure(estimated: &TargetPlan, truth: &TargetPlan, clusters: u32, slots: u32) -> (f64, f64) {
    let simulated =
        simulate(&scenario(estimated.clone(), clusters, slots), &expected_durations(truth));
    let took = simulated.map_or(f64::NAN, |simulated| simulated.end().as_secs_f64());
    let lower_bound = uniform_lower_bound(truth, clusters, slots)
        .map_or(f64::NAN, |lower_bound| lower_bound.as_secs_f64());
    (took, lower_bound)
}

/// A first run of v1.36: its plan, the time left in a replay, and clusters that slow down.
fn auto() {
    println!(
        "| K × N | plan | limit with any number | time left, shown ÷ true |\n|---|---|---|---|"
    );
    for (clusters, processes) in [(1, None), (1, Some(4)), (1, Some(16)), (2, None), (2, Some(8))] {
        let run = RealRun::new(clusters, processes);
        let plan = run.environment.expected_run(&run.scenario).unwrap_or_default().end().as_secs();
        let lower_bound =
            uniform_lower_bound(run.plan(), clusters, 1000).unwrap_or_default().as_secs();
        let ratios = sorted(run.times_left());
        let (low, high) = (percentile(&ratios, 0), percentile(&ratios, 100));
        let processes = processes.map_or("auto".to_owned(), |count| count.to_string());
        println!(
            "| {clusters} × {processes} | {plan} s | {lower_bound} s | {low:.2} to {high:.2} |"
        );
    }
    println!("\n| the cluster | auto | 4 processes | 25 processes |\n|---|---|---|---|");
    for (name, world) in WORLDS {
        let [auto, four, many] = [None, Some(4), Some(25)].map(|processes| {
            let run = World { processes, ..world }.run(1);
            format!("{} s, {} failed", run.seconds.len(), run.failed)
        });
        println!("| {name} | {auto} | {four} | {many} |");
    }
    println!();
}

fn goals(plan: &TargetPlan) {
    println!("| K × N | limit | schedule | ratio | bound | longest first | first in, first out |");
    println!("|---|---|---|---|---|---|---|");
    for (clusters, slots, goal) in GOALS {
        let (took, lower_bound) = measure(plan, plan, clusters, slots);
        let simple = |order| {
            let (k, n) = (clusters as usize, slots as usize);
            makespan(plan, &expected_durations(plan), k, n, order, ProcessOverheads::default())
                .as_secs_f64()
                / lower_bound
        };
        println!(
            "| {clusters} × {slots} | {lower_bound:.1} s | {took:.1} s | {:.3} | {goal:.2} | {:.3} | {:.3} |",
            took / lower_bound,
            simple(Order::LongestFirst),
            simple(Order::FirstInFirstOut),
        );
    }
}

fn optimum() {
    let ratio = |seed| {
        let small = SmallInstance::draw(seed);
        small.scheduled().as_secs_f64() / small.optimum().as_secs_f64()
    };
    let ratios = sorted((0..SAMPLES).map(ratio).collect());
    let exact = ratios.iter().filter(|ratio| **ratio < 1.000_1).count();
    println!("\n| instances | optimal | median | 95 % | worst |\n|---|---|---|---|---|");
    println!(
        "| {SAMPLES} | {exact} | {:.3} | {:.3} | {:.3} |",
        percentile(&ratios, 50),
        percentile(&ratios, 95),
        percentile(&ratios, 100)
    );
}

fn robustness(plan: &TargetPlan, pictures: Option<&Path>) -> Result<(), Box<dyn Error>> {
    /// The configuration in the plot.
    const DRAWN: (u32, u32) = (3, 8);
    println!("\n| K × N | schedule | median | 90 % | worst |\n|---|---|---|---|---|");
    let mut lines: Vec<Line> = Vec::new();
    for (clusters, slots) in [(1, 8), (3, 8), (4, 16)] {
        let (mut multibeam, mut longest, mut fifo) = (Vec::new(), Vec::new(), Vec::new());
        for seed in 0..SAMPLES {
            let durations = perturb::noisy(plan, seed);
            let (took, lower_bound) =
                measure(plan, &perturb::with_actual_durations(plan, &durations), clusters, slots);
            let simple = |order| {
                let (k, n) = (clusters as usize, slots as usize);
                makespan(plan, &durations, k, n, order, ProcessOverheads::default()).as_secs_f64()
                    / lower_bound
            };
            multibeam.push(took / lower_bound);
            longest.push(simple(Order::LongestFirst));
            fifo.push(simple(Order::FirstInFirstOut));
        }
        let rows =
            [("Multibeam", multibeam), ("longest first", longest), ("first in, first out", fifo)];
        for (name, ratios) in rows {
            let ratios = sorted(ratios);
            println!(
                "| {clusters} × {slots} | {name} | {:.3} | {:.3} | {:.3} |",
                percentile(&ratios, 50),
                percentile(&ratios, 90),
                percentile(&ratios, 100)
            );
            if (clusters, slots) == DRAWN {
                let part = |index: usize| (index + 1) as f64 / ratios.len() as f64;
                lines.push((
                    name,
                    ratios.iter().enumerate().map(|(n, ratio)| (*ratio, part(n))).collect(),
                ));
            }
        }
    }
    let labels = Words {
        title: "Durations that differ from the expected ones, 3 × 8 processes",
        x: "makespan ÷ limit",
        y: "share of 200 runs that are finished",
    };
    match pictures {
        Some(dir) => plot::linear(&dir.join("robustness.svg"), labels, &lines),
        None => Ok(()),
    }
}

fn wrong_estimates(plan: &TargetPlan) {
    println!(
        "\n| K × N | all × 3 | each off by up to 3, median of 50 | nothing known |\n|---|---|---|---|"
    );
    for (clusters, slots, _) in GOALS {
        let ratio = |estimated: &TargetPlan| {
            let (took, lower_bound) = measure(estimated, plan, clusters, slots);
            took / lower_bound
        };
        let each = (0..50).map(|seed| ratio(&perturb::misjudged(plan, 3.0, seed))).collect();
        println!(
            "| {clusters} × {slots} | {:.3} | {:.3} | {:.3} |",
            ratio(&perturb::scaled(plan, 3.0)),
            percentile(&sorted(each), 50),
            ratio(&perturb::unknown(plan, Duration::from_secs(6))),
        );
    }
}

fn allocations() {
    println!(
        "\n| processes | groups | inputs | allocations per input | bytes per input |\n|---|---|---|---|---|"
    );
    for (slots, groups) in SIZES {
        let inputs = cost::inputs(1, slots, groups);
        let count = u64::try_from(inputs.len()).unwrap_or(u64::MAX).max(1);
        let used = allocation_counter::measure(|| {
            cost::replay(1, slots, groups, &inputs);
        });
        println!(
            "| {slots} | {groups} | {count} | {} | {} |",
            used.count_total / count,
            used.bytes_total / count
        );
    }
}

/// 1,000 workers with eight processes each on ten clusters, and 100,000 specs of 1 to 20 s.
fn large_run() {
    let (clusters, slots, groups) = (10, 800, 100_000);
    let scenario = cost::instance(clusters, slots, groups);
    let started = Instant::now();
    let simulated = simulate(&scenario, &ActualDurations::new());
    let took = started.elapsed();
    let end = simulated.map_or(f64::NAN, |simulated| simulated.end().as_secs_f64());
    let lower_bound = uniform_lower_bound(&scenario.targets[0].plan, clusters, slots);
    let lower_bound = lower_bound.map_or(f64::NAN, |lower_bound| lower_bound.as_secs_f64());
    println!(
        "\n| K × N | specs | limit | schedule | ratio | simulated in |\n|---|---|---|---|---|---|"
    );
    println!(
        "| {clusters} × {slots} | {groups} | {lower_bound:.1} s | {end:.1} s | {:.3} | {:.1} s |",
        end / lower_bound,
        took.as_secs_f64()
    );
}

/// The cost of an input, by the number of processes, on one cluster and on ten.
fn inputs(pictures: Option<&Path>) -> Result<(), Box<dyn Error>> {
    println!("\n| processes | groups | µs per input, 1 cluster | 10 clusters |\n|---|---|---|---|");
    let (mut one, mut ten) = (Vec::new(), Vec::new());
    for (processes, groups) in SIZES {
        let cost = |clusters: u32| {
            let slots = processes.div_ceil(clusters);
            let inputs = cost::inputs(clusters, slots, groups);
            let started = Instant::now();
            cost::replay(clusters, slots, groups, &inputs);
            started.elapsed().as_secs_f64() * 1e6 / inputs.len() as f64
        };
        let (alone, shared) = (cost(1), cost(10));
        println!("| {processes} | {groups} | {alone:.1} | {shared:.1} |");
        one.push((f64::from(processes), alone));
        ten.push((f64::from(processes), shared));
    }
    let labels =
        Words { title: "Cost of an input of the scheduler", x: "processes", y: "microseconds" };
    match pictures {
        Some(dir) => plot::log_log(
            &dir.join("cost.svg"),
            labels,
            &[("1 cluster", one), ("10 clusters", ten)],
        ),
        None => Ok(()),
    }
}

fn sorted(mut ratios: Vec<f64>) -> Vec<f64> {
    ratios.sort_by(f64::total_cmp);
    ratios
}

/// The percentile of sorted values.
fn percentile(sorted: &[f64], percent: usize) -> f64 {
    let index = (sorted.len() * percent).div_ceil(100).saturating_sub(1);
    sorted.get(index).copied().unwrap_or(f64::NAN)
}
