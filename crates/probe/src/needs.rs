//! What conformance specs need of a cluster: the one table from which `doctor`, the warnings of a run, and the causes
//! of failures are made.
//!
//! A need says how it is found to be unmet, and which failures fit it. The table is in the YAML files beside this one.
//! The checks of the network are not in it, because they depend on each other: see [`CheckTracker`](crate::Board).

mod step;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{LazyLock, OnceLock};

use multibeam_text::{sanitize_line, shorten};
use regex::Regex;
use serde::{Deserialize, Serialize};
use serde_json::Value;
pub use step::{Request, STATUS_TRUNCATED, Step, StepVerdict, Variables};

/// The most characters of a proof.
const MAX_PROOF_CHARS: usize = 400;

/// If a failure fits several unmet needs equally well, the first one counts.
const TABLES: [&str; 9] = [
    include_str!("needs/admission.yaml"),
    include_str!("needs/doctor.yaml"),
    include_str!("needs/control-plane.yaml"),
    include_str!("needs/requests.yaml"),
    include_str!("needs/pods.yaml"),
    include_str!("needs/services.yaml"),
    include_str!("needs/containers.yaml"),
    include_str!("needs/lifecycle.yaml"),
    include_str!("needs/objects.yaml"),
];

/// The id of the row that says that our own pods took places while a spec ran.
pub const OWN_PODS_NEED_ID: &str = "own-pods";

/// All needs.
pub static NEEDS: LazyLock<Vec<Need>> = LazyLock::new(|| {
    let rows = TABLES.iter().flat_map(|table| parse::<Vec<Value>>(table)).flat_map(expand);
    rows.map(|row| serde_json::from_value(row).expect("a test reads the table")).collect()
});

/// What has to be there before needs are tried.
pub static SETUP_STEPS: LazyLock<Setup> = LazyLock::new(|| parse(include_str!("needs/setup.yaml")));

/// Something that specs need of a cluster.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Need {
    /// The name of the need in stored evidence. A name never changes its meaning.
    pub id: String,
    /// What is wrong if the need is unmet.
    pub fault: String,
    /// What to do then.
    pub advice: String,

    /// Finds the names of the specs that cannot pass without it.
    pub specs: Pattern,
    /// Finds what any other spec says, or waits for, when it runs into the fault.
    pub symptom: Pattern,
    /// Whether every spec that has timed out fits.
    pub holds_up: bool,
    /// Finds the names of the specs that bring the fault about on purpose.
    pub unless: Pattern,
    /// Whether its symptom looks like another fault, of which this one is the root.
    pub is_root: bool,
    /// Whether a run warns of the fault even if `specs` finds none of its specs.
    pub always_warns: bool,
    /// Whether the fault is only offered as the cause of a failure, because a slow or unusual cluster may show it and
    /// still pass. `doctor` gives a note, and a run no warning. Such a need has to name its `specs`.
    pub only_explains: bool,
    /// Whether the fault is a cause only for Kubernetes' suite. In another one, it may be a bug of what that tests.
    pub kubernetes_only: bool,

    /// Finds the fields that admission has to leave alone.
    pub fields: Pattern,
    /// Finds the fault in a line that a failed container of a spec has printed.
    pub output: Pattern,
    /// When a run believes the check of `doctor` that has this id.
    pub doctor: Option<DoctorTrust>,
    /// Whether a warning of that check counts, and not only an error.
    pub with_warnings: bool,

    /// The first minor release of Kubernetes whose specs have the need.
    pub since: u32,
    /// Where the need is tried.
    pub scope: Scope,
    /// Steps that prepare the trial, or show that the layers below work. If one fails, the need stays untried.
    pub given: Vec<Step>,
    /// Steps that fail if the need is unmet.
    pub expect: Vec<Step>,
}

/// When a run believes a check of `doctor`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DoctorTrust {
    /// Only before the first spec, because specs bring the same about on purpose.
    AtStart,
    /// At any time.
    Always,
}

/// Where a need is tried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Scope {
    /// At the API server.
    #[default]
    Api,
    /// With the pod on one node. The outcome holds for the cluster.
    OneNode,
    /// With the pod on each node.
    EachNode,
}

/// The steps that prepare the trials.
#[derive(Debug, Deserialize)]
pub struct Setup {
    /// The steps before all trials.
    pub namespace: Vec<Step>,
    /// The steps before the trials on a node.
    pub node: Vec<Step>,
}

/// A regular expression that is compiled when it is first used. An empty one finds nothing.
#[derive(Debug, Default, Deserialize)]
#[serde(transparent)]
pub struct Pattern {
    source: String,
    #[serde(skip)]
    compiled: OnceLock<Regex>,
}

/// A need that a cluster does not meet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UnmetNeed {
    /// The [`Need::id`].
    pub kind: String,
    /// What shows that the need is unmet.
    pub proof: String,
    /// The nodes that have the fault; empty if it is not a matter of certain nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// Names that the fault has brought into a spec's objects. A failure that has one in its message fits.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
}

/// Which needs a cluster met at one time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Checkup {
    /// When the checkup ended, in milliseconds since 1970.
    pub at: u64,
    /// The ids of the needs that were met.
    pub met: BTreeSet<String>,
    /// The needs that were not met.
    pub unmet: Vec<UnmetNeed>,
    /// Why other needs could not be tried, by their ids.
    pub untried: BTreeMap<String, String>,
}

impl Pattern {
    /// Whether the table gives no pattern.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.source.is_empty()
    }

    /// Whether the pattern is found in a text.
    #[must_use]
    pub fn is_match(&self, text: &str) -> bool {
        !self.is_empty() && self.regex().is_match(text)
    }

    fn regex(&self) -> &Regex {
        self.compiled
            .get_or_init(|| Regex::new(&self.source).expect("a test compiles the patterns"))
    }
}

impl Need {
    /// Whether the spec with this name cannot pass without the need.
    #[must_use]
    pub fn is_needed_by(&self, spec: &str) -> bool {
        !self.only_explains && self.specs.is_match(spec) && !self.unless.is_match(spec)
    }
}

impl UnmetNeed {
    /// The proof is cut to one short line.
    #[must_use]
    pub fn new(id: &str, proof: &str) -> Self {
        let line = Vec::from_iter(proof.split_whitespace()).join(" ");
        let proof = shorten(&sanitize_line(&line), MAX_PROOF_CHARS).into_owned();
        Self { kind: id.to_owned(), proof, ..Self::default() }
    }

    /// The need's row of the table; `None` if only a newer version has it.
    #[must_use]
    pub fn need(&self) -> Option<&'static Need> {
        NEEDS.iter().find(|need| need.id == self.kind)
    }
}

fn parse<T: serde::de::DeserializeOwned>(yaml: &str) -> T {
    serde_saphyr::from_str(yaml).expect("a test reads the table")
}

/// A row with the key `each` stands for one need per entry. The entry's key replaces `$EACH`, and its value has more
/// keys for the row.
fn expand(mut row: Value) -> Vec<Value> {
    let Some(Value::Object(each)) = row.as_object_mut().and_then(|row| row.remove("each")) else {
        return vec![row];
    };
    let expand_entry = |(name, extra_keys): (String, Value)| {
        let mut row = row.clone();
        for (key, value) in extra_keys.as_object().into_iter().flatten() {
            row[key] = value.clone();
        }
        serde_json::from_str(&row.to_string().replace("$EACH", &name)).unwrap_or_default()
    };
    each.into_iter().map(expand_entry).collect()
}
