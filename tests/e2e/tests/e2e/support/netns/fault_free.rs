//! Compares the results of a run with those of the same run without faults.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use multibeam_e2e::{
    Outcome, Results, RunFile, Scratch, assert_plain_zoo, assert_rendered_as_by_ginkgo,
    assert_same, suites, trace,
};
use serde_json::{Value, json};

use crate::support::quarter;

/// The Ginkgo version of both suites.
const VERSION: &str = suites::KUBERNETES;
/// The only target of a run.
const TARGET: &str = "t";
/// The clusters of the target.
pub(super) const CLUSTERS: [&str; 2] = ["a", "b"];

/// The suite of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Suite {
    /// A quarter of the conformance-shaped suite, in which everything passes.
    Shaped,
    /// All Serial specs of that suite.
    Serial,
    /// The zoo, in which many specs fail intentionally.
    Zoo,
}

impl Suite {
    /// A run file for it. With `slow`, the parallel phase is long enough for all faults.
    pub(super) fn run_file(self, slow: bool) -> RunFile {
        let file = match self {
            Self::Shaped => quarter::run_file(if slow { 11 } else { 6000 }),
            // The longest of these specs takes as long as a short lease.
            Self::Serial => RunFile::new(&suites::shaped(VERSION))
                .env("SHAPED_SCALE", if slow { "30" } else { "6000" })
                .set(&["suite", "focus"], json!([r"\[Serial\]"])),
            Self::Zoo => RunFile::new(&suites::zoo(VERSION))
                .env("ZOO_SLOW_MS", if slow { "2000" } else { "20" }),
        };
        file.set(&["seed"], 5).target(TARGET, &CLUSTERS)
    }

    /// The exit status of a run.
    pub(super) fn code(self) -> i32 {
        match self {
            Self::Shaped | Self::Serial => 0,
            Self::Zoo => 1,
        }
    }

    fn fault_free_results(self) -> &'static FaultFreeResults {
        static RUNS: [OnceLock<FaultFreeResults>; 3] = [const { OnceLock::new() }; 3];
        RUNS[self as usize].get_or_init(|| {
            let scratch = Scratch::new();
            let (output, results) = scratch.run_to_end(self.run_file(false));
            let _ = output.expect(self.code());
            let executions = count_by_spec(&executions(&scratch));
            FaultFreeResults { outcomes: Outcome::all(&results.report(TARGET)), executions }
        })
    }

    /// Panics unless a run has the same results as one without faults, and the traces show that every spec ran equally
    /// often. There may be one more execution for each attempt that was lost with one of the `dead` workers, and one
    /// for a spec that each of these may have started without reporting it.
    pub(super) fn assert_same_as_fault_free(
        self,
        scratch: &Scratch,
        results: &Results,
        dead: &[String],
    ) {
        let (want, report) = (self.fault_free_results(), results.report(TARGET));
        assert_same("outcomes", want.outcomes.clone(), Outcome::all(&report));
        assert_rendered_as_by_ginkgo(VERSION, &results.target_dir(TARGET));
        let executions = executions(scratch);
        match self {
            Self::Shaped => assert_eq!(report.count("passed"), quarter::SPECS),
            Self::Serial => assert_eq!(report.count("passed"), 25),
            Self::Zoo if dead.is_empty() => {
                assert_plain_zoo(&report, &trace::target_executions(scratch, &CLUSTERS));
            }
            Self::Zoo => {}
        }
        let lost_counts = lost_attempts(results, dead);
        let started = count_by_spec(&executions);
        let ended: Vec<_> =
            executions.into_iter().filter(|execution| execution.end.is_some()).collect();
        let ended = count_by_spec(&ended);
        let count_of = |times: &ExecutionCounts, spec| times.get(spec).copied().unwrap_or_default();
        // A worker that died may have started another spec while a report was in flight.
        let mut unreported = 0;
        for (spec, times) in &want.executions {
            let (min, max) = (*times, times + count_of(&lost_counts, spec));
            let (started, ended) = (count_of(&started, spec), count_of(&ended, spec));
            assert!(ended >= min, "{spec:?} ended {ended} times, expected {min}");
            assert!(started <= max + 1, "{spec:?} began {started} times, expected {max} at most");
            unreported += usize::from(started > max);
        }
        assert!(
            unreported <= dead.len(),
            "{unreported} specs began without a report, but only {} workers died",
            dead.len()
        );
        let unexpected = started.keys().find(|spec| !want.executions.contains_key(*spec));
        assert_eq!(unexpected, None, "a spec ran that should not have");
        for cluster in CLUSTERS {
            trace::assert_serial_alone(cluster, &trace::executions(&scratch.trace(cluster)));
        }
    }
}

/// How often specs ran, by their texts.
type ExecutionCounts = BTreeMap<String, usize>;

/// The results of a run in one process, without faults.
struct FaultFreeResults {
    outcomes: Vec<Outcome>,
    executions: ExecutionCounts,
}

fn count_by_spec(executions: &[trace::Execution]) -> ExecutionCounts {
    let mut times = ExecutionCounts::new();
    for execution in executions {
        *times.entry(execution.start.text.clone()).or_default() += 1;
    }
    times
}

/// The executions on all clusters, according to the traces.
fn executions(scratch: &Scratch) -> Vec<trace::Execution> {
    let on_cluster = |cluster: &&str| trace::executions(&scratch.trace(cluster));
    CLUSTERS.iter().flat_map(on_cluster).collect()
}

/// How many attempts of each spec were lost. Panics if one was lost although its worker had not died.
fn lost_attempts(results: &Results, dead: &[String]) -> ExecutionCounts {
    let target = results.target(TARGET);
    let mut lost = ExecutionCounts::new();
    for attempt in target["lostAttempts"].as_array().unwrap() {
        let worker = attempt["worker"].as_str().unwrap();
        let died = dead.iter().any(|id| id == worker);
        assert!(died, "this was lost although its worker was alive: {attempt:#}");
        for spec in attempt["specs"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            *lost.entry(spec.to_owned()).or_default() += 1;
        }
    }
    lost
}
