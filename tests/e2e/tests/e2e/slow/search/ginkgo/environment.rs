//! A suite sees the same environment under `ginkgo` and `multibeam ginkgo`, and a script finds the same files and
//! numbers afterwards.

use std::collections::BTreeSet;
use std::fs;

use multibeam_e2e::suites;

use crate::support::witness::Witness;

/// The facts that may differ, each with the reason.
const ALLOWED_DIFFERENCES: [(&str, &str); 4] = [
    ("parent", "it is another program"),
    ("argument --ginkgo.timeout", "its value is the time that is left after the build"),
    ("argument --ginkgo.parallel.host", "the system chooses the port"),
    ("output and errors are one file", "both pass the filter for secrets, and keep their order"),
];

/// Further facts that may differ if Multibeam's engine runs the suite.
const ALLOWED_ENGINE_DIFFERENCES: [(&str, &str); 13] = [
    ("order of arguments", "the engine makes its own command line"),
    ("argument --test.timeout", "its value is the default"),
    ("argument --ginkgo.grace-period", "its value is the default"),
    ("argument --ginkgo.no-color", "the output is stored"),
    ("variable MULTIBEAM_TARGET", "it names the target"),
    ("variable MULTIBEAM_CLUSTER", "it names the cluster"),
    ("variable GINKGO_PARALLEL_PROTOCOL", "the worker chooses the protocol"),
    ("variable GODEBUG", "it keeps the first lines of a panic"),
    ("/dev/stdout", "the output is stored"),
    ("/dev/stderr", "the output is stored"),
    ("in the process group of its parent", "a guard ends the process with all its children"),
    ("variable MULTIBEAM_PROBE", "it turns the probe off"),
    ("oom_score_adj", "without memory, the suite has to end before the ledger"),
];

const COMMAND_LINES: [&str; 4] = [
    "ginkgo --seed=0 unit",
    "ginkgo -v --skip b --focus its --skip=a$ --timeout=0 --grace-period=90s --seed=010 -succinct=false \
     --randomize-all=1 --json-report=r.json --cover ./... -- -test.short word",
    "ginkgo --procs=2 --seed=1 --output-dir=./out/ --junit-report=r.xml --coverprofile=c.out unit",
    "ginkgo build unit; ginkgo --procs=2 --seed=1 unit/unit.test",
];

#[test]
fn the_oldest_ginkgo_gives_the_same_environment() {
    compare(suites::VERSIONS[0]);
}

#[test]
fn the_newest_ginkgo_gives_the_same_environment() {
    compare(suites::NEWEST);
}

fn compare(version: &str) {
    let module = Witness::new(version);
    let _ = module
        .run("ln -s . link; go build -ldflags='-s -w' -o bin/real github.com/onsi/ginkgo/v2/ginkgo")
        .expect(0);
    let with_engine =
        "MULTIBEAM_RESULTS=cache/kept ginkgo --procs=2 --seed=1 --junit-report=r.xml unit";
    for line in COMMAND_LINES.into_iter().chain([with_engine]) {
        let is_engine = line == with_engine;
        let [theirs, ours] = ["real", "multibeam"].map(|program| record(&module, program, line));
        let may_differ = |(process, fact): &&(u32, String)| {
            let mut allowed = ALLOWED_DIFFERENCES
                .iter()
                .chain(ALLOWED_ENGINE_DIFFERENCES.iter().filter(|_| is_engine));
            // The engine may be done before it needs a second process.
            is_engine && *process == 2
                || allowed.any(|(name, _)| fact.starts_with(&format!("{name}: ")))
        };
        let [missing, added] = [&theirs - &ours, &ours - &theirs].map(|facts| {
            facts.iter().filter(|fact| !may_differ(fact)).cloned().collect::<Vec<_>>()
        });
        assert!(
            missing.is_empty() && added.is_empty(),
            "{line}\nginkgo: {missing:?}\nmultibeam: {added:?}"
        );
        let hosts: BTreeSet<_> =
            ours.iter().filter_map(|(_, fact)| fact.split_once("parallel.host=")).collect();
        assert!(is_engine || hosts.len() <= 1, "{hosts:?}");
    }
}

/// The facts that each process has recorded, with its number. The script itself has the number 0.
fn record(module: &Witness, program: &str, line: &str) -> BTreeSet<(u32, String)> {
    let script = format!(
        "ln -sf {program} bin/ginkgo; cd link; rm -rf records out r.* *.out unit/*.test; mkdir -p records out
         export WITNESS_RECORDS=$PWD/records
         {{ {line}; }} | grep -E 'coverage|^Compiled|SUCCESS|^Test Suite' > records/0
         find . unit out -maxdepth 1 -type f -printf '%p %m\\n' >> records/0"
    );
    let _ = module.run(&script).expect(0);
    let mut facts = BTreeSet::new();
    for process in 0..=2 {
        let text = fs::read_to_string(module.scratch.path().join(format!("records/{process}")));
        assert!(text.is_ok() || process == 2, "{line}");
        facts.extend(text.unwrap_or_default().lines().map(|fact| (process, fact.to_owned())));
    }
    facts
}
