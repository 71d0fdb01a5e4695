//! The table of *needs*: the requirements that conformance specs have of a cluster. It drives `doctor`, a run's
//! warnings, and the explanations of failures.
//!
//! Each need defines how to check it, and which failures it explains. The table is in the YAML files in `needs/`. The
//! network checks are not in it, because they depend on each other: see [`CheckTracker`](crate::CheckTracker).

mod step;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{LazyLock, OnceLock};

use multibeam_text::{sanitize_line, shorten};
use regex::Regex;
use serde::{Deserialize, Serialize};
use serde_json::Value;
pub use step::{Request, STATUS_TRUNCATED, Step, StepVerdict, Variables};

/// The maximum length of [`UnmetNeed::proof`].
const MAX_PROOF_CHARS: usize = 400;

/// The order matters: if a failure matches several unmet needs equally well, the first one wins.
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

/// The id of the table row for failures that happened while Multibeam's own pods used up pod capacity.
pub const OWN_PODS_NEED_ID: &str = "own-pods";

/// All needs.
pub static NEEDS: LazyLock<Vec<Need>> = LazyLock::new(|| {
    let rows = TABLES.iter().flat_map(|table| parse::<Vec<Value>>(table)).flat_map(expand);
    rows.map(|row| serde_json::from_value(row).expect("a test reads the table")).collect()
});

/// The steps that must run before needs are checked.
pub static SETUP_STEPS: LazyLock<Setup> = LazyLock::new(|| parse(include_str!("needs/setup.yaml")));

/// A requirement that specs have of a cluster.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Need {
    /// The name of the need in stored evidence. A name never changes its meaning.
    pub id: String,
    /// The description of the problem if the need is unmet.
    #[serde(rename = "fault")]
    pub fault_description: String,
    /// How to fix the problem.
    pub advice: String,

    /// Matches the names of the specs that cannot pass if the need is unmet.
    pub specs: Pattern,
    /// Matches the failure message or wait reason that this fault produces in specs that `specs` does not list.
    pub symptom: Pattern,
    /// Whether the fault can explain any spec that timed out.
    #[serde(rename = "holds-up")]
    pub explains_timeouts: bool,
    /// Matches the names of the specs that cause the fault on purpose.
    #[serde(rename = "unless")]
    pub exempt_specs: Pattern,
    /// Whether this fault takes precedence over other faults with a similar symptom, because it causes them.
    #[serde(rename = "is-root")]
    pub is_root_cause: bool,
    /// Whether a run warns of the fault even if `specs` matches none of its specs.
    pub always_warns: bool,
    /// Whether the fault is only used to explain failures after the fact, because a slow or unusual cluster may show it
    /// and still pass. A run does not warn about such a fault, and `doctor` only prints a note. `specs` must be set.
    pub only_explains: bool,
    /// Whether the fault is a cause only for Kubernetes' suite. In other suites, it may be a bug in the software under
    /// test.
    pub kubernetes_only: bool,

    /// Matches the fields that admission must not change.
    #[serde(rename = "fields")]
    pub protected_fields: Pattern,
    /// Matches a log line of a spec's failed container that shows the fault.
    #[serde(rename = "output")]
    pub log_pattern: Pattern,
    /// When a run trusts the `doctor` check that has this id.
    #[serde(rename = "doctor")]
    pub doctor_trust: Option<DoctorTrust>,
    /// Whether a warning of the `doctor` check counts, and not only an error.
    #[serde(rename = "with-warnings")]
    pub counts_doctor_warnings: bool,

    /// The first minor release of Kubernetes whose specs have the need.
    #[serde(rename = "since")]
    pub min_minor_version: u32,
    /// Where the need is checked.
    pub scope: Scope,
    /// Steps that prepare the check, or verify its prerequisites. If one fails, the need stays unchecked.
    #[serde(rename = "given")]
    pub setup_steps: Vec<Step>,
    /// Steps that fail if the need is unmet.
    #[serde(rename = "expect")]
    pub check_steps: Vec<Step>,
}

/// When a run trusts the result of a `doctor` check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DoctorTrust {
    /// Only before the first spec, because specs cause the same condition on purpose.
    AtStart,
    /// At any time.
    Always,
}

/// Where a need is checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Scope {
    /// At the API server.
    #[default]
    Api,
    /// In a test pod on a single node, whose outcome stands for the whole cluster.
    OneNode,
    /// In a test pod on each node.
    EachNode,
}

/// The steps that prepare the checks.
#[derive(Debug, Deserialize)]
pub struct Setup {
    /// The steps before all checks.
    pub namespace: Vec<Step>,
    /// The steps before the checks on a node.
    pub node: Vec<Step>,
}

/// A regular expression that is compiled when it is first used. An empty one matches nothing.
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
    #[serde(rename = "kind")]
    pub need_id: String,
    /// The evidence that the need is unmet.
    pub proof: String,
    /// The affected nodes; empty if the fault is not specific to nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// The names of containers, labels, and the like that admission control injected into a spec's objects. A failure
    /// is attributed to this need if its message contains one of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "names")]
    pub injected_names: Vec<String>,
}

/// A checkup: the result of checking a cluster against the table of needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Checkup {
    /// When the checkup ended, in milliseconds since 1970.
    pub at: u64,
    /// The ids of the needs that were met.
    pub met: BTreeSet<String>,
    /// The needs that were not met.
    pub unmet: Vec<UnmetNeed>,
    /// Why other needs could not be checked, by their ids.
    #[serde(rename = "untried")]
    pub unchecked: BTreeMap<String, String>,
}

impl Pattern {
    /// Whether the table gives no pattern.
    pub fn is_empty(&self) -> bool {
        self.source.is_empty()
    }

    /// Whether the pattern is found in a text.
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
    pub fn is_needed_by(&self, spec: &str) -> bool {
        !self.only_explains && self.specs.is_match(spec) && !self.exempt_specs.is_match(spec)
    }

    /// Whether this fault is the root of what `text` describes, and so ranks above the fault that the text names.
    /// `doctor`, the live view, and the summary all decide that here.
    pub fn is_root_of(&self, text: &str) -> bool {
        self.is_root_cause && self.symptom.is_match(text)
    }
}

/// The first of these unmet needs that [is the root](Need::is_root_of) of what `text` describes.
pub fn find_root<'a>(
    unmet: impl IntoIterator<Item = &'a UnmetNeed>,
    text: &str,
) -> Option<(&'static Need, &'a UnmetNeed)> {
    unmet
        .into_iter()
        .find_map(|unmet| Some((unmet.need().filter(|need| need.is_root_of(text))?, unmet)))
}

impl UnmetNeed {
    /// Creates an entry for the need `id`, with the proof shortened to one line.
    pub fn new(id: &str, proof: &str) -> Self {
        let line = proof.split_whitespace().collect::<Vec<_>>().join(" ");
        let proof = shorten(&sanitize_line(&line), MAX_PROOF_CHARS).into_owned();
        Self { need_id: id.to_owned(), proof, ..Self::default() }
    }

    /// The need's row of the table; `None` if only a newer version has it.
    pub fn need(&self) -> Option<&'static Need> {
        NEEDS.iter().find(|need| need.id == self.need_id)
    }
}

fn parse<T: serde::de::DeserializeOwned>(yaml: &str) -> T {
    serde_saphyr::from_str(yaml).expect("a test reads the table")
}

/// Expands a template row into one row per entry of its `each` map. In each copy, `$EACH` is replaced by the entry's
/// key, and the entry's value supplies additional fields. Other rows are returned unchanged.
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
