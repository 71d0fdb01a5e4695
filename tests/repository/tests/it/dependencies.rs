//! Checks which crates depend on which, with `cargo metadata`. crates/README.md has the same table. A
//! crate that is not in the table fails here.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::cargo::{host, metadata};

/// The crates of this workspace, and what each may use outside of its tests. All may use `text` and `files`.
const ALLOWED_DEPENDENCIES: &[(&str, &[&str])] = &[
    ("multibeam-text", &["text-derive"]),
    ("multibeam-text-derive", &[]),
    ("multibeam-files", &[]),
    ("multibeam-model", &[]),
    ("multibeam-proto", &["model"]),
    ("multibeam-ginkgo", &["model"]),
    ("multibeam-sched", &["model"]),
    ("multibeam-forecast", &["model", "sched"]),
    ("multibeam-durations", &["model"]),
    ("multibeam-ledger", &["model", "durations"]),
    ("multibeam-document", &["model"]),
    ("multibeam-runfile", &["model", "document", "ginkgo"]),
    ("multibeam-run-format", &["model", "ginkgo"]),
    ("multibeam-shards", &["model", "ginkgo", "run-format"]),
    ("multibeam-html", &[]),
    ("multibeam-run-dir", &["run-format"]),
    ("multibeam-reader", &["model", "ginkgo", "run-format", "conformance", "run-dir", "evidence"]),
    ("multibeam-compare", &["model", "text", "reader", "html", "run-format"]),
    ("multibeam-grid", &["model", "text", "reader", "compare", "html", "run-format"]),
    (
        "multibeam-html-report",
        &["model", "ginkgo", "run-format", "text", "reader", "html", "compare", "evidence"],
    ),
    ("multibeam-conformance", &["model", "ginkgo"]),
    ("multibeam-coverage", &["html", "conformance"]),
    (
        "multibeam-submission",
        &[
            "conformance",
            "document",
            "ginkgo",
            "images",
            "model",
            "reader",
            "run-format",
            "runner",
            "runs",
            "support",
            "trust",
        ],
    ),
    ("multibeam-rt", &[]),
    ("multibeam-trust", &[]),
    ("multibeam-redact", &["model"]),
    ("multibeam-probe", &[]),
    ("multibeam-evidence", &["model", "probe"]),
    ("multibeam-kubernetes", &["model", "trust", "probe", "redact"]),
    ("multibeam-images", &["trust"]),
    (
        "multibeam-worker",
        &[
            "model",
            "proto",
            "rt",
            "ginkgo",
            "conformance",
            "kubernetes",
            "probe",
            "evidence",
            "redact",
        ],
    ),
    (
        "multibeam-coordinator",
        &["model", "proto", "rt", "ginkgo", "sched", "forecast", "durations", "ledger"],
    ),
    ("multibeam-aggregator", &["model", "proto", "rt", "ginkgo", "ledger", "run-format", "shards"]),
    (
        "multibeam-support",
        &[
            "conformance",
            "coverage",
            "ginkgo",
            "images",
            "kubernetes",
            "model",
            "reader",
            "rt",
            "run-format",
            "runfile",
        ],
    ),
    (
        "multibeam-runs",
        &[
            "aggregator",
            "conformance",
            "coordinator",
            "coverage",
            "durations",
            "evidence",
            "ginkgo",
            "grid",
            "html",
            "html-report",
            "kubernetes",
            "model",
            "probe",
            "proto",
            "reader",
            "rt",
            "run-dir",
            "run-format",
            "runfile",
            "shards",
            "support",
        ],
    ),
    (
        "multibeam-runner",
        &[
            "aggregator",
            "conformance",
            "coordinator",
            "coverage",
            "durations",
            "evidence",
            "ginkgo",
            "html",
            "images",
            "kubernetes",
            "model",
            "probe",
            "proto",
            "reader",
            "redact",
            "rt",
            "run-dir",
            "run-format",
            "runfile",
            "runs",
            "shards",
            "support",
            "worker",
        ],
    ),
    (
        "multibeam-services",
        &[
            "aggregator",
            "coordinator",
            "images",
            "kubernetes",
            "model",
            "proto",
            "rt",
            "runfile",
            "runner",
            "runs",
            "support",
            "trust",
            "worker",
        ],
    ),
    (
        "multibeam-live-view",
        &["compare", "ginkgo", "html", "html-report", "model", "reader", "run-format", "shards"],
    ),
    (
        "multibeam-web",
        &[
            "grid",
            "html",
            "live-view",
            "model",
            "proto",
            "reader",
            "rt",
            "run-dir",
            "run-format",
            "runs",
            "support",
        ],
    ),
    (
        "multibeam-ginkgo-cli",
        &[
            "ginkgo",
            "html-report",
            "kubernetes",
            "model",
            "reader",
            "redact",
            "rt",
            "run-dir",
            "run-format",
            "runfile",
            "runner",
            "runs",
            "support",
            "worker",
        ],
    ),
    (
        "multibeam-switching",
        &[
            "ginkgo",
            "images",
            "kubernetes",
            "model",
            "probe",
            "reader",
            "run-format",
            "runner",
            "runs",
            "support",
        ],
    ),
    (
        "multibeam",
        &[
            "aggregator",
            "compare",
            "conformance",
            "coordinator",
            "coverage",
            "durations",
            "forecast",
            "ginkgo",
            "ginkgo-cli",
            "grid",
            "html",
            "images",
            "kubernetes",
            "live-view",
            "model",
            "probe",
            "proto",
            "reader",
            "rt",
            "run-dir",
            "run-format",
            "runfile",
            "runner",
            "runs",
            "services",
            "submission",
            "support",
            "switching",
            "web",
        ],
    ),
];

/// Cores, which only make decisions. They must not contain an async runtime, sockets, or randomness.
const CORES: &[&str] = &[
    "multibeam-text",
    "multibeam-model",
    "multibeam-ginkgo",
    "multibeam-sched",
    "multibeam-forecast",
    "multibeam-durations",
    "multibeam-probe",
    "multibeam-evidence",
    "multibeam-ledger",
    "multibeam-document",
    "multibeam-runfile",
    "multibeam-run-format",
    "multibeam-shards",
    "multibeam-html",
    "multibeam-compare",
    "multibeam-grid",
    "multibeam-html-report",
];

/// Crates that a core must not depend on, even indirectly. All randomness needs `getrandom`.
const NOT_IN_CORES: &[&str] = &[
    "tokio",
    "futures-executor",
    "mio",
    "hyper",
    "tonic",
    "socket2",
    "nix",
    "rustix",
    "getrandom",
    "rand",
];

/// Exceptions to `NOT_IN_CORES`: the core, the dependency, and the reason.
const EXCEPTIONS: &[(&str, &str, &str)] = &[
    ("multibeam-ledger", "rand", "raft randomises its election timeouts, and nothing else"),
    ("multibeam-ledger", "getrandom", "below rand"),
    ("multibeam-compare", "getrandom", "below zip, whose archives it only reads"),
    ("multibeam-grid", "getrandom", "below zip, whose archives it only reads"),
    ("multibeam-html-report", "getrandom", "below zip, whose archives it only reads"),
];

#[test]
fn crates_use_only_what_the_table_allows() {
    let graph = Graph::read();
    let table: BTreeMap<&str, &[&str]> = ALLOWED_DEPENDENCIES.iter().copied().collect();
    let shipped: BTreeSet<&str> = graph.shipped.iter().map(|id| graph.name(id)).collect();
    let listed: BTreeSet<&str> = table.keys().copied().collect();
    assert_eq!(shipped, listed, "add new crates here and in the architecture page");
    for id in &graph.shipped {
        let allowed = table[graph.name(id)].iter().chain(&["text", "files"]);
        let allowed: BTreeSet<String> = allowed.map(|name| format!("multibeam-{name}")).collect();
        let used = graph.uses[id].iter().filter(|used| graph.members.contains(*used));
        for used in used.map(|used| graph.name(used)) {
            assert!(allowed.contains(used), "{} must not depend on {used}", graph.name(id));
        }
    }
}

#[test]
fn only_the_cli_parses_a_command_line() {
    let graph = Graph::read();
    let has_clap =
        |id: &&String| graph.tree(id, &[]).into_iter().any(|used| graph.name(used) == "clap");
    let clap_users: Vec<&str> =
        graph.shipped.iter().filter(has_clap).map(|id| graph.name(id)).collect();
    assert_eq!(clap_users, ["multibeam"]);
}

#[test]
fn cores_have_no_runtime_no_sockets_and_no_randomness() {
    let graph = Graph::read();
    let mut checked = 0;
    for core in graph.shipped.iter().filter(|id| CORES.contains(&graph.name(id))) {
        checked += 1;
        // `files` does the I/O of those that read results, and names temporary files by chance.
        for id in graph.tree(core, &["tempfile"]) {
            let name = graph.name(id);
            let excused = EXCEPTIONS.iter().any(|(c, n, _)| (*c, *n) == (graph.name(core), name));
            let refused = NOT_IN_CORES.contains(&name) && !excused;
            assert!(!refused, "{} contains {name}", graph.name(core));
        }
    }
    assert_eq!(checked, CORES.len());
}

/// The resolved dependencies on this platform, without those of tests and build scripts.
struct Graph {
    packages: BTreeMap<String, Value>,
    members: BTreeSet<String>,
    /// Members of the workspace outside of tests/ and tools/.
    shipped: BTreeSet<String>,
    uses: BTreeMap<String, BTreeSet<String>>,
}

impl Graph {
    fn read() -> Self {
        let metadata = metadata(&["--filter-platform", &host()]);
        let list = |value: &Value| value.as_array().unwrap().clone();
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let packages: BTreeMap<String, Value> =
            list(&metadata["packages"]).into_iter().map(|p| (text(&p["id"]), p)).collect();
        let members: BTreeSet<String> =
            list(&metadata["workspace_members"]).iter().map(text).collect();
        let root = text(&metadata["workspace_root"]);
        let is_shipped = |id: &&String| {
            let manifest = text(&packages[*id]["manifest_path"]);
            !["tests", "tools"]
                .iter()
                .any(|directory| manifest.starts_with(&format!("{root}/{directory}/")))
        };
        let shipped = members.iter().filter(is_shipped).cloned().collect();
        let is_normal = |dependency: &&Value| {
            list(&dependency["dep_kinds"]).iter().any(|kind| kind["kind"].is_null())
        };
        let uses_of = |node: &Value| {
            let uses = list(&node["deps"]);
            let uses = uses.iter().filter(is_normal).map(|used| text(&used["pkg"])).collect();
            (text(&node["id"]), uses)
        };
        let uses = list(&metadata["resolve"]["nodes"]).iter().map(uses_of).collect();
        Self { packages, members, shipped, uses }
    }

    fn name<'a>(&'a self, id: &str) -> &'a str {
        self.packages[id]["name"].as_str().unwrap()
    }

    /// A package and its transitive dependencies, without those of the `leaves`.
    fn tree<'a>(&'a self, root: &'a String, leaves: &[&str]) -> BTreeSet<&'a String> {
        let mut visited = BTreeSet::new();
        let mut pending = vec![root];
        while let Some(id) = pending.pop() {
            if visited.insert(id) && !leaves.contains(&self.name(id)) {
                pending.extend(&self.uses[id]);
            }
        }
        visited
    }
}
