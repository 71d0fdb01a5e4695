//! The options of a generated case, and how they are passed to `ginkgo` and to Multibeam.

use std::path::Path;

use fastrand::Rng;
use multibeam_e2e::RunFile;

use super::generate::Names;
use super::{one_in, pick};

const FILTERS: [&str; 12] = [
    "focus=reads",
    "focus=writes|twice",
    r"focus=\[Slow\]|reads",
    "skip=writes",
    "skip=reads",
    r"skip=a\+b|größe",
    "label-filter=!red",
    "label-filter=!red",
    "label-filter=red || blue",
    "label-filter=!Serial",
    "focus-file=generated.go:1-6",
    "skip-file=generated.go:2",
];

/// The flags that `multibeam run` has under Ginkgo's names. It passes the others on to the suite.
const FLAGS_OF_RUN: [&str; 6] =
    ["focus", "skip", "label-filter", "flake-attempts", "fail-fast", "timeout"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LaunchMode {
    /// `multibeam ginkgo`, which runs the suite directly unless it is a shard.
    Ginkgo,
    /// `multibeam ginkgo` with `MULTIBEAM_RESULTS`.
    GinkgoWithResults,
    /// `multibeam run --suite`.
    Run,
    /// `multibeam run --file`, with two clusters that share the specs.
    RunOnTwoClusters,
}

impl LaunchMode {
    pub(super) fn is_run(self) -> bool {
        matches!(self, Self::Run | Self::RunOnTwoClusters)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Options {
    pub(super) mode: LaunchMode,
    /// The number of shards, if there are any. Their results are merged.
    pub(super) shards: Option<u32>,
    /// Whether the last shard has a cache of its own, as on another machine.
    pub(super) has_second_cache: bool,
    pub(super) processes: u32,
    pub(super) seed: Option<u32>,
    /// Ginkgo's flags, without dashes.
    pub(super) flags: Vec<&'static str>,
}

impl Options {
    pub(super) fn new(rng: &mut Rng, names: Names) -> Self {
        let has_one_order = names != Names::RandomOrder;
        let shards = (has_one_order && one_in(rng, 4)).then(|| pick(rng, &[1, 2, 2, 2, 3]));
        let mode = match pick(
            rng,
            &[LaunchMode::Ginkgo, LaunchMode::GinkgoWithResults, LaunchMode::Run],
        ) {
            LaunchMode::Run if has_one_order && one_in(rng, 3) => LaunchMode::RunOnTwoClusters,
            mode => mode,
        };
        let mut flags =
            Vec::from_iter((0..pick(rng, &[0, 0, 0, 1, 1, 2])).map(|_| pick(rng, &FILTERS)));
        // A second label filter would replace the first.
        flags.dedup_by_key(|flag| name(flag));
        for (flag, count) in [
            ("randomize-all", 2),
            ("fail-fast", 7),
            ("flake-attempts=2", 10),
            ("fail-on-pending", 12),
            ("fail-on-empty", 12),
            ("output-interceptor-mode=none", 12),
        ] {
            flags.extend(one_in(rng, count).then_some(flag));
        }
        if !mode.is_run() && shards.is_none() && one_in(rng, 12) {
            flags.push("repeat=1");
        }
        Self {
            mode,
            shards,
            has_second_cache: one_in(rng, 3),
            processes: if has_one_order { pick(rng, &[1, 1, 2, 3]) } else { 1 },
            seed: (!one_in(rng, 4)).then(|| rng.u32(1..100)),
            flags,
        }
    }

    /// Takes another seed, other flags, or another way to run with the same flags.
    pub(super) fn change(&mut self, rng: &mut Rng, names: Names) {
        let mut new = Self::new(rng, names);
        match rng.u32(..3) {
            0 => self.seed = new.seed,
            1 => *self = Self { seed: self.seed, ..new },
            _ => {
                new.flags = Vec::from_iter(self.flags.drain(..).filter(|flag| *flag != "repeat=1"));
                *self = Self { seed: self.seed, ..new };
            }
        }
    }

    /// The same selection in one process, which does not stop at a failure.
    pub(super) fn baseline(&self) -> Self {
        let mut baseline = Self { processes: 1, ..self.clone() };
        baseline.flags.retain(|flag| *flag != "fail-fast");
        baseline
    }

    /// Whether the suite runs without the engine.
    pub(super) fn is_direct(&self) -> bool {
        self.mode == LaunchMode::Ginkgo && self.shards.is_none()
    }

    pub(super) fn has(&self, flag_name: &str) -> bool {
        self.flags.iter().any(|flag| name(flag) == flag_name)
    }

    /// The flags of `ginkgo` and `multibeam ginkgo`, for a shell.
    pub(super) fn for_ginkgo(&self) -> String {
        let flags = self.flags.iter().map(|flag| shell_argument("--", flag));
        format!("--procs={}{}{}", self.processes, self.seed_flag(), String::from_iter(flags))
    }

    /// The flags of `multibeam run`, for a shell. They end with the arguments of the suite.
    pub(super) fn for_run(&self) -> String {
        let (mut run_flags, mut suite_args) = (String::new(), String::new());
        for flag in &self.flags {
            if FLAGS_OF_RUN.contains(&name(flag)) {
                run_flags += &shell_argument("--", flag);
            } else {
                suite_args += &shell_argument("--ginkgo.", flag);
            }
        }
        format!("--processes={}{}{run_flags} --{suite_args}", self.processes, self.seed_flag())
    }

    /// These options as a run file with two clusters.
    pub(super) fn run_file(&self) -> String {
        let mut file = RunFile::new(Path::new("./generated.test")).processes(self.processes);
        file = file.target("generated", &["east", "west"]);
        if let Some(seed) = self.seed {
            file = file.set(&["seed"], seed);
        }
        let mut args = Vec::new();
        for flag in &self.flags {
            file = match flag.split_once('=').unwrap_or((flag, "")) {
                (key @ ("focus" | "skip"), value) => file.set(&["suite", key], [value]),
                ("label-filter", value) => file.set(&["suite", "labelFilter"], value),
                ("timeout", value) => file.set(&["suite", "timeout"], value),
                ("fail-fast", _) => file.set(&["failFast"], true),
                _ => {
                    args.push(format!("--ginkgo.{flag}"));
                    file
                }
            };
        }
        file.set(&["suite", "args"], args).text()
    }

    /// Whether one session runs all specs, so that the suite starts and finishes once.
    pub(super) fn has_one_session(&self) -> bool {
        self.shards.is_none() && self.mode != LaunchMode::RunOnTwoClusters
    }

    pub(super) fn use_one_session(&mut self) {
        self.shards = None;
        if self.mode == LaunchMode::RunOnTwoClusters {
            self.mode = LaunchMode::Run;
        }
    }

    fn seed_flag(&self) -> String {
        self.seed.map(|seed| format!(" --seed={seed}")).unwrap_or_default()
    }
}

fn name(flag: &'static str) -> &'static str {
    flag.split('=').next().unwrap()
}

fn shell_argument(prefix: &str, flag: &str) -> String {
    match flag.split_once('=') {
        Some((name, value)) => format!(" {prefix}{name}='{value}'"),
        None => format!(" {prefix}{flag}"),
    }
}
