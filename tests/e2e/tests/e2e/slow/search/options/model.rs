//! Small suites with notes, and the oracle that says whether their job passes.

use fastrand::Rng;
use serde_json::{Value, json};

use super::pick;
use crate::support::generated::{check_after, it, node, ordered};

/// Spec texts and labels. Some have another one as a prefix, or differ from it only in a tag or a label.
const NAMES: [(&str, &str); 6] = [
    ("keeps an item [Slow]", ""),
    ("keeps an item after a restart [Slow]", ""),
    ("keeps an item [Fast]", ""),
    ("keeps", "4k"),
    ("is mounted", "red"),
    ("is mounted", "blue"),
];

/// The spec that the last check looks for.
const MARKER: &str = "asks for the last check";

pub(super) const FLAKE: &str = "flake";

#[derive(Debug)]
pub(super) struct Spec {
    text: &'static str,
    label: &'static str,
    /// An action of the generated suite, or [`FLAKE`] to fail only the first time.
    pub(super) action: &'static str,
    is_known_failure: bool,
    is_serial: bool,
}

/// A failure that belongs to no spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NonSpecFailure {
    Node(&'static str),
    GoTest,
    TestMain(&'static str),
    /// A `ReportAfterSuite` fails on the cluster `east`, if it sees the [`MARKER`].
    LastCheck,
}

#[derive(Debug)]
pub(super) struct Model {
    pub(super) specs: Vec<Spec>,
    /// The number of leading specs that are in an Ordered container.
    ordered: usize,
    pub(super) non_spec_failure: Option<NonSpecFailure>,
}

/// Facts about the run that the oracle needs besides the suite.
#[derive(Clone, Copy)]
pub(super) struct Conditions {
    /// Whether failed specs got a second run.
    pub(super) forgives_flakes: bool,
    /// A small suite may finish before its second cluster starts.
    pub(super) has_used_east: bool,
}

impl Model {
    /// The oracle: whether the job must pass.
    pub(super) fn passes(&self, conditions: Conditions) -> bool {
        let mut is_container_broken = false;
        for (index, spec) in self.specs.iter().enumerate() {
            let is_ordered = index < self.ordered;
            let needs_note = match spec.action {
                _ if is_ordered && is_container_broken => true,
                "pass" => false,
                FLAKE => !conditions.forgives_flakes,
                "race" | "leak" | "goroutine" | "exit=0" => return false,
                _ => true,
            };
            if needs_note && !spec.is_known_failure {
                return false;
            }
            is_container_broken |= needs_note;
        }
        match self.non_spec_failure {
            None => true,
            Some(NonSpecFailure::LastCheck) => !conditions.has_used_east,
            Some(_) => false,
        }
    }

    /// A suite with at most one fault, so that no other makes up for one that is missed. Beside it, a spec may have a
    /// failure that is forgiven: a known one, or a flake.
    pub(super) fn new(
        rng: &mut Rng,
        faults: &[&'static str],
        non_spec_failures: &[NonSpecFailure],
        has_flake: bool,
    ) -> Self {
        let mut names = NAMES;
        let count = rng.usize(2..=4);
        // Similar names are adjacent.
        names.rotate_left(pick(rng, &[0, 0, 0, 3, 4]));
        rng.shuffle(&mut names[..count]);
        let spec = |&(text, label)| Spec {
            text,
            label,
            action: "pass",
            is_known_failure: rng.bool(),
            is_serial: rng.u8(..4) == 0,
        };
        let specs = names[..count].iter().map(spec).collect();
        let mut model =
            Self { specs, ordered: pick(rng, &[0, 0, 0, 2, count]), non_spec_failure: None };
        let forgiven = rng.usize(..count);
        if has_flake || rng.u8(..3) == 0 {
            model.specs[forgiven].action = if has_flake { FLAKE } else { "fail" };
            model.specs[forgiven].is_known_failure = !has_flake;
        }
        let faulty = (forgiven + rng.usize(1..count)) % count;
        match rng.u8(..8) {
            0 => {}
            1..3 => model.non_spec_failure = Some(pick(rng, non_spec_failures)),
            _ => model.specs[faulty].action = pick(rng, faults),
        }
        model
    }

    /// The notes file, with the full names of the known failures as Ginkgo prints them.
    pub(super) fn notes(&self) -> String {
        let line = |(index, spec): (usize, &Spec)| {
            let container = if index < self.ordered { "A basket " } else { "" };
            let label = match (spec.label, spec.is_serial && index >= self.ordered) {
                ("", _) => String::new(),
                (label, false) => format!(" [{label}]"),
                (label, true) => format!(" [{label}, Serial]"),
            };
            format!("known {container}{}{label}\n", spec.text)
        };
        self.specs.iter().enumerate().filter(|(_, spec)| spec.is_known_failure).map(line).collect()
    }

    /// The description for the generated suite. `pause` chooses a spec or a suite node that waits before it acts.
    pub(super) fn description(&self, pause: Option<usize>) -> Value {
        let spec = |(index, spec): (usize, &Spec)| {
            let action =
                if spec.action == FLAKE { vec!["fail", "pass"] } else { vec![spec.action] };
            let label = (!spec.label.is_empty()).then(|| format!("Label={}", spec.label));
            let serial = (spec.is_serial && index >= self.ordered).then(|| "Serial".to_owned());
            let mut node = it(spec.text, &action);
            node["marks"] = label.into_iter().chain(serial).collect();
            node
        };
        let mut nodes: Vec<Value> = self.specs.iter().enumerate().map(spec).collect();
        for kind in ["BeforeSuite", "AfterSuite", "ReportAfterSuite"] {
            nodes.push(node(
                kind,
                &[if self.non_spec_failure == Some(NonSpecFailure::Node(kind)) {
                    "fail"
                } else {
                    "pass"
                }],
            ));
        }
        if let Some(index) = pause.map(|pause| pause % nodes.len()) {
            let action = nodes[index]["does"][0].as_str().unwrap().to_owned();
            // A stop interrupts a spec, but waits for the last suite nodes.
            let then = if index < self.specs.len() { "hang" } else { &action };
            nodes[index]["does"] = json!([format!("pause+{then}"), action]);
        }
        let container: Vec<_> = nodes.drain(..self.ordered).collect();
        nodes.push(ordered("A basket", &container));
        let mut main = json!({});
        match self.non_spec_failure {
            Some(NonSpecFailure::GoTest) => main["beside"] = json!("fail"),
            Some(NonSpecFailure::TestMain(how)) => main["after"] = json!(how),
            Some(NonSpecFailure::LastCheck) => nodes.extend([
                it(MARKER, &["pass"]),
                node("BeforeEach", &["slow"]),
                check_after(MARKER, "fail-on=east"),
            ]),
            Some(NonSpecFailure::Node(_)) | None => {}
        }
        json!({"main": main, "nodes": nodes})
    }
}
