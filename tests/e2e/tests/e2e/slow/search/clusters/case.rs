//! Suites in which each spec and suite node has a fixed action on each cluster.

use fastrand::Rng;
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it, marked, node, synchronized};

const CLUSTERS: [&str; 4] = ["a", "b", "c", "d"];

/// Actions of the generated suite, one for each cluster.
pub(super) type Actions = Vec<&'static str>;

#[derive(Debug)]
pub(super) struct Case {
    pub(super) clusters: &'static [&'static str],
    pub(super) processes: u32,
    pub(super) seed: u32,
    pub(super) is_synchronized: bool,
    /// If the suite nodes are synchronized, these are the parts of process 1.
    pub(super) before: Actions,
    pub(super) after: Actions,
    /// What a synchronized before-suite does when it runs on a cluster again.
    pub(super) repeated_before: &'static str,
    /// The decorators of each container.
    pub(super) groups: Vec<Vec<&'static str>>,
    pub(super) specs: Vec<Spec>,
    /// After the first cluster, the first spec waits until it runs on all others.
    gathers: bool,
}

#[derive(Debug)]
pub(super) struct Spec {
    pub(super) name: String,
    pub(super) group: usize,
    pub(super) actions: Actions,
    pub(super) is_known: bool,
}

impl Case {
    pub(super) fn new(rng: &mut Rng) -> Self {
        let count = rng.usize(2..=CLUSTERS.len());
        let mut case = Self {
            clusters: &CLUSTERS[..count],
            processes: rng.u32(1..=3),
            seed: rng.u32(1..),
            is_synchronized: rng.bool(),
            before: vec!["pass"; count],
            after: vec!["pass"; count],
            repeated_before: "pass",
            groups: Vec::new(),
            specs: Vec::new(),
            gathers: false,
        };
        let outlier = rng.usize(..count);
        let only = |on_outlier, elsewhere| -> Actions {
            (0..count).map(|index| if index == outlier { on_outlier } else { elsewhere }).collect()
        };
        match rng.u8(..20) {
            // Known failures on the only cluster that can run them, and then a new one.
            0..2 => {
                for is_known in (0..=rng.u8(9..14)).rev().map(|remaining| remaining > 0) {
                    case.add(&[], [only("fail", "skip")]);
                    case.specs.last_mut().unwrap().is_known = is_known;
                }
                (0..12 * count).for_each(|_| case.add(&[], [only("pass", "pass")]));
            }
            // An unhealthy cluster, which is the only one that can run the last spec.
            2..4 => {
                let symptom = pick(rng, &["fail", "fail", "skip", "kill"]);
                let marks = pick(rng, &[&[][..], &["Serial"]]);
                (0..12 * count).for_each(|_| case.add(marks, [only(symptom, "pass")]));
                case.add(marks, [only(pick(rng, &["pass", "fail"]), "skip")]);
            }
            // A step that skips itself everywhere. The first spec waits for the other clusters, so none may be lost.
            4 => {
                case.add(&["Ordered"], [only("pass", "pass"), only("skip", "skip")]);
                case.add_groups(rng, &["pass"]);
                case.gathers = true;
                return case;
            }
            5..10 => case.add_groups(rng, &["pass", "skip"]),
            10..13 => case.add_groups(rng, &["pass", "skip", "fail"]),
            13..18 => {
                case.add_groups(rng, &["pass", "skip", "fail", "fail", "kill", "kill", "exit=7"])
            }
            _ => case.add_groups(rng, &["pass", "skip", "fail", "fail", "hang", "stall"]),
        }
        match rng.u8(..40) {
            0..10 => {
                (case.is_synchronized, case.repeated_before) =
                    (true, pick(rng, &["fail", "exit=7"]))
            }
            10..14 => case.before[outlier] = pick(rng, &["fail", "skip", "exit=7", "kill"]),
            14..16 => case.after[outlier] = pick(rng, &["fail", "exit=7", "kill"]),
            // The after-suite needs the full grace period.
            16 if !case.has_action("stall") => {
                case.before[outlier] = "hang";
                // With work for all clusters this takes 16 s. Otherwise it can take a minute.
                (0..3 * count).for_each(|_| case.add(&[], [only("pass", "pass")]));
            }
            _ => {}
        }
        // If process 1 is lost and all specs are serial, one of them runs again for the final suite nodes.
        let loses = ["kill", "stall", "hang"].iter().any(|action| case.has_action(action));
        if loses && case.groups.iter().all(|marks| marks.contains(&"Serial")) {
            case.add(&[], [only("pass", "pass")]);
        }
        case
    }

    /// Adds a few groups. A spec passes, does the same everywhere, differs on one cluster, or on all.
    fn add_groups(&mut self, rng: &mut Rng, actions: &[&'static str]) {
        let (count, first) = (self.clusters.len(), self.specs.len());
        for _ in 0..rng.u8(1..7) {
            let ordered = [&[][..], &[], &["Ordered"], &["Ordered", "ContinueOnFailure"]];
            let mut marks = pick(rng, &ordered).to_vec();
            let steps = if marks.is_empty() { 1 } else { rng.u8(2..4) };
            marks.extend((rng.u8(..4) == 0).then_some("Serial"));
            // The steps of a container tend to have trouble on the same cluster.
            let outlier = rng.usize(..count);
            let steps = (0..steps).map(|_| {
                let (shape, usual) = (rng.u8(..6), pick(rng, actions));
                let action = |index| match shape {
                    0 => usual,
                    1 => pick(rng, actions),
                    2..5 if index == outlier => pick(rng, actions),
                    4 => "skip",
                    _ => "pass",
                };
                (0..count).map(action).collect()
            });
            self.add(&marks, steps);
        }
        if rng.u8(..3) == 0 {
            let failing = self.specs[first..]
                .iter_mut()
                .filter(|candidate| candidate.actions.contains(&"fail"));
            failing.for_each(|spec| spec.is_known = rng.u8(..4) > 0);
        }
    }

    fn add(&mut self, marks: &[&'static str], steps: impl IntoIterator<Item = Actions>) {
        let steps = Vec::from_iter(steps);
        // A time limit applies only to a whole group.
        let hangs = steps.iter().flatten().any(|action| ["hang", "stall"].contains(action));
        for actions in steps {
            let name = format!("s{:02}{}", self.specs.len(), if hangs { " hangs" } else { "" });
            self.specs.push(Spec { name, group: self.groups.len(), actions, is_known: false });
        }
        self.groups.push(marks.to_vec());
    }

    /// Whether some spec has this action.
    pub(super) fn has_action(&self, action: &str) -> bool {
        self.specs.iter().any(|spec| spec.actions.contains(&action))
    }

    /// A directory with the suite, `run.yaml`, and `known.txt`.
    pub(super) fn write(&self) -> GeneratedSuite {
        let on_each = |actions: &Actions| {
            let each = self.clusters.iter().zip(actions);
            Vec::from_iter(each.map(|(cluster, action)| format!("on={cluster}:{action}"))).join("+")
        };
        let (before, after) = (on_each(&self.before), on_each(&self.after));
        let mut nodes = if self.is_synchronized {
            let before = format!("again={}+{before}", self.repeated_before);
            vec![
                synchronized("SynchronizedBeforeSuite", &[&before], &["pass"]),
                synchronized("SynchronizedAfterSuite", &[&after], &["pass"]),
            ]
        } else {
            vec![marked("Cleans", node("BeforeSuite", &[&before])), node("AfterSuite", &[&after])]
        };
        let groups = self.groups.iter().enumerate().map(|(group, marks)| {
            let specs = self.specs.iter().filter(|spec| spec.group == group);
            let specs = specs.map(|spec| it(&spec.name, &[&format!("slow+{}", on_each(&spec.actions))]));
            json!({"kind": "Describe", "text": "group", "marks": marks, "children": Vec::from_iter(specs)})
        });
        let mut groups = Value::from_iter(groups);
        if self.gathers {
            let gather = format!("gather={}", self.clusters.len() - 1);
            groups[0]["children"][0]["does"] = json!(["pass", gather]);
        }
        nodes.push(json!({"kind": "Describe", "text": "suite", "children": groups}));
        // With another title, known failures would make passed specs run again to check `TestMain`.
        let suite = GeneratedSuite::from_description(
            json!({"title": "Kubernetes e2e suite", "nodes": nodes}),
        );
        // A skipped spec waits this long for a before-suite.
        let give_up_after = if self.before.contains(&"hang") { "20s" } else { "10m" };
        suite.run_file(|file| {
            file.target("t", self.clusters)
                .processes(self.processes)
                .set(&["seed"], self.seed)
                .set(&["limits", "noWorkerGiveUp"], give_up_after)
                .set(&["specTimeout", "byTag"], json!([{"match": "hangs", "timeout": "1s"}]))
                .set(&["limits", "grace"], if self.has_action("stall") { "1s" } else { "30s" })
        });
        let known = self.specs.iter().filter(|spec| spec.is_known);
        let known = String::from_iter(known.map(|spec| format!("known {}\n", spec.name)));
        suite.scratch.write("known.txt", &known);
        suite
    }
}

fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}
