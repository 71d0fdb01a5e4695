//! The guarantees of docs/clusters.md hold for suites that behave differently on each cluster.
//!
//! The suite's trace records what ran where, and the real `ginkgo` gives the results of each cluster alone. Which
//! cluster gets a spec is a matter of chance, so a seed reproduces the suite, but not always its failure.

mod case;

use std::collections::BTreeSet;

use multibeam_e2e::{Program, Report, SpecLine, search, suites};
use serde_json::Value;

use self::case::{Case, Spec};
use crate::support::generated::GeneratedSuite;

const CASES: u64 = 8;

/// The actions that end a process before its after-suite.
const FATAL_ACTIONS: [&str; 3] = ["exit=7", "kill", "stall"];

/// Returns from a check with a message, unless a condition holds.
macro_rules! require {
    ($condition:expr, $($message:tt)+) => {
        if !$condition {
            return Err(format!($($message)+));
        }
    };
}

#[test]
fn several_clusters_keep_their_guarantees() {
    search("clusters", CASES, |rng| Run::new(&Case::new(rng)).check());
}

/// A line of the trace: a spec or suite node has started.
struct Step<'a> {
    cluster: usize,
    pid: u64,
    kind: StepKind<'a>,
    action: &'static str,
}

#[derive(Clone, Copy)]
enum StepKind<'a> {
    /// A before-suite, and whether its cluster has had one before.
    Before {
        is_repeat: bool,
    },
    After,
    /// The parts of synchronized nodes that all processes run.
    BeforeOnAll,
    AfterOnAll,
    Spec(&'a Spec),
}

/// The results of running a case under Multibeam.
struct Run<'a> {
    case: &'a Case,
    suite: GeneratedSuite,
    status: i32,
    /// The output of `--json`.
    events: String,
    conclusion: Value,
    report: Report,
    steps: Vec<Step<'a>>,
}

impl<'a> Run<'a> {
    fn new(case: &'a Case) -> Self {
        let suite = case.write();
        let has_notes = case.specs.iter().any(|spec| spec.is_known);
        let notes = if has_notes { "--notes known.txt" } else { "" };
        let output = suite.start(&format!("run -f run.yaml --json {notes}")).wait();
        suite.scratch.write("events.json", &output.stdout);
        assert!(output.code() <= 2, "{output:?}");
        let last: Value = serde_json::from_str(output.stdout.lines().last().unwrap()).unwrap();

        let mut prepared = BTreeSet::new();
        let steps = suite.events("run").into_iter().map(|line| {
            let cluster = case.clusters.iter().position(|name| line["cluster"] == *name).unwrap();
            let matches_line = |spec: &&Spec| line["spec"].as_str().unwrap().contains(&spec.name);
            // The ids of the suite nodes follow from `Case::write`.
            let (kind, action) = match (line["kind"].as_str().unwrap(), line["node"].as_u64()) {
                ("BeforeSuite", _) | ("First", Some(2)) => {
                    let is_repeat = !prepared.insert(cluster);
                    let fails = is_repeat && case.repeated_before != "pass";
                    (
                        StepKind::Before { is_repeat },
                        if fails { case.repeated_before } else { case.before[cluster] },
                    )
                }
                ("AfterSuite" | "First", _) => (StepKind::After, case.after[cluster]),
                ("All", Some(3)) => (StepKind::BeforeOnAll, "pass"),
                ("All", _) => (StepKind::AfterOnAll, "pass"),
                _ => {
                    let spec = case.specs.iter().find(matches_line).unwrap();
                    (StepKind::Spec(spec), spec.actions[cluster])
                }
            };
            Step { cluster, pid: line["pid"].as_u64().unwrap(), kind, action }
        });
        Self {
            case,
            steps: steps.collect(),
            status: output.code(),
            events: output.stdout,
            conclusion: last["conclusion"].clone(),
            report: suite.results().report("t"),
            suite,
        }
    }

    fn check(&self) {
        let spec_checks = self.case.specs.iter().flat_map(|spec| {
            let checks = [
                self.check_failure_is_kept(spec),
                self.check_combined_result(spec),
                self.check_skipped_everywhere(spec),
            ];
            checks.map(|check| check.map_err(|error| format!("{}: {error}", spec.name)))
        });
        let run_checks = [
            self.check_teardown(),
            self.check_exit_status(),
            self.check_cluster_blame(),
            self.check_against_ginkgo(),
        ];
        let errors = Vec::from_iter(spec_checks.chain(run_checks).filter_map(Result::err));
        assert!(errors.is_empty(), "\n{}\n\n{}", errors.join("\n"), self.describe());
    }

    /// Guarantee 1: a failure that was reported is never dropped.
    fn check_failure_is_kept(&self, spec: &Spec) -> Result<(), String> {
        let result = self.result(spec);
        if self.performed_any(spec, &["fail", "exit=7"]) {
            require!(has_failed(result), "it has failed, but counts as {}", result.state);
        }
        // With a short grace period, it may be killed before it reports.
        if self.performed_any(spec, &["hang"]) && !self.case.has_action("stall") {
            require!(has_failed(result), "it has timed out, but counts as {}", result.state);
        }
        Ok(())
    }

    /// Guarantee 2: nothing that has finished runs twice on a cluster, and the result is the best that there is.
    fn check_combined_result(&self, spec: &Spec) -> Result<(), String> {
        let state = self.result(spec).state.as_str();
        require!(state != "passed" || self.performed_any(spec, &["pass"]), "it has passed nowhere");
        if self.may_be_lost(spec) {
            return Ok(());
        }
        let mut clusters = BTreeSet::new();
        let is_once = self.steps_of(spec).all(|step| clusters.insert(step.cluster));
        require!(is_once, "it has run twice on one cluster");
        if !self.performed_any(spec, &["fail", "exit=7"]) {
            let expected = if self.performed_any(spec, &["pass"]) { "passed" } else { "skipped" };
            require!(state == expected, "it has {expected}, but counts as {state}");
        }
        Ok(())
    }

    /// Guarantee 3: a spec counts as skipped only if every cluster has skipped it, or the conclusion says otherwise.
    fn check_skipped_everywhere(&self, spec: &Spec) -> Result<(), String> {
        if self.result(spec).state != "skipped" {
            return Ok(());
        }
        let is_held_back = self.group_of(spec).any(|other| has_failed(self.result(other)));
        require!(
            is_held_back || !self.performed_any(spec, &["kill", "stall"]),
            "it was lost, but counts as skipped"
        );
        // The job fails if the spec has no result, or if a failure has held it back.
        if self.status != 0 && (!self.performed_any(spec, &["skip"]) || self.may_be_lost(spec)) {
            return Ok(());
        }
        for (index, cluster) in self.case.clusters.iter().enumerate() {
            let is_asked = self.steps.iter().filter(|step| step.cluster == index).any(|step| {
                match step.kind {
                    StepKind::Spec(other) => other.group == spec.group,
                    StepKind::Before { .. } => step.action == "skip",
                    _ => false,
                }
            });
            let is_excused =
                self.unchecked_clusters().contains(&index) || !self.performed_any(spec, &["skip"]);
            require!(is_asked || is_excused, "it counts as skipped, but {cluster} was not asked");
        }
        Ok(())
    }

    /// Guarantee 4: every before-suite that starts gets its after-suite.
    fn check_teardown(&self) -> Result<(), String> {
        let cleaned = self.suite.events("torn-down");
        for step in &self.steps {
            let process_steps = || self.steps.iter().filter(|other| other.pid == step.pid);
            let may_be_killed = |step: &Step| {
                self.case.has_action("stall")
                    && matches!(step.kind, StepKind::Spec(spec) if has_timeout(spec))
            };
            let is_torn_down = match step.kind {
                _ if process_steps()
                    .any(|step| FATAL_ACTIONS.contains(&step.action) || may_be_killed(step)) =>
                {
                    true
                }
                StepKind::Before { .. } => {
                    let is_deferred = |line: &Value| line["pid"] == step.pid && line["node"] == 1;
                    process_steps().any(|step| matches!(step.kind, StepKind::After))
                        && (self.case.is_synchronized || cleaned.iter().any(is_deferred))
                }
                StepKind::BeforeOnAll => {
                    process_steps().any(|step| matches!(step.kind, StepKind::AfterOnAll))
                }
                _ => true,
            };
            require!(is_torn_down, "process {} has not undone its before-suite", step.pid);
        }
        Ok(())
    }

    /// The job fails if something has failed that is not known, and passes if nothing has gone wrong.
    fn check_exit_status(&self) -> Result<(), String> {
        let faults = self.suite.events("fault");
        require!(faults.is_empty(), "the suite has found faults: {faults:?}");
        let must_fail = self.steps.iter().any(|step| match step.kind {
            StepKind::Spec(spec) => {
                step.action == "exit=7" || step.action == "fail" && !spec.is_known
            }
            StepKind::Before { is_repeat: true } => false,
            _ => matches!(step.action, "fail" | "exit=7"),
        });
        require!(!must_fail || self.status != 0, "the job passes in spite of a failure");
        let is_harmless = |step: &Step| match step.kind {
            // A known failure does not cover the steps that it holds back.
            StepKind::Spec(spec) if step.action == "fail" => {
                spec.is_known && !self.case.groups[spec.group].contains(&"Ordered")
            }
            StepKind::Spec(spec) if self.may_be_lost(spec) => false,
            StepKind::Before { is_repeat } if is_repeat || step.action == "hang" => true,
            _ => matches!(step.action, "pass" | "skip"),
        };
        if self.steps.iter().all(is_harmless) && !self.may_lack_set_up() {
            require!(self.status == 0, "nothing has gone wrong, but the job fails");
        }
        let may_leave_gap = |step: &Step| match step.kind {
            StepKind::Spec(_) if step.action == "exit=7" && self.case.repeated_before != "pass" => {
                true
            }
            StepKind::Spec(spec) => self.may_be_lost(spec),
            _ => step.action == "kill",
        };
        if !self.steps.iter().any(may_leave_gap) && !self.may_lack_set_up() {
            require!(self.status != 2, "nothing was lost, but the run is incomplete");
        }
        Ok(())
    }

    /// Neither known failures nor skips are held against a cluster.
    fn check_cluster_blame(&self) -> Result<(), String> {
        let is_evidence = |step: &Step| match step.kind {
            StepKind::Spec(spec) if has_timeout(spec) => true,
            StepKind::Spec(spec) if step.action == "fail" => !spec.is_known,
            _ => !matches!(step.action, "pass" | "skip"),
        };
        let is_set_aside = self.events.contains("is set aside");
        require!(
            !is_set_aside || self.steps.iter().any(is_evidence),
            "a healthy cluster is set aside"
        );
        let html = self.suite.results().read("index.html");
        require!(!html.contains("skips were on cluster"), "a cluster is blamed for skips");
        for index in self.unchecked_clusters() {
            let cannot_start = |step: &Step| {
                step.cluster == index
                    && matches!(step.kind, StepKind::Before { .. })
                    && step.action != "pass"
            };
            let cluster = self.case.clusters[index];
            require!(self.steps.iter().any(cannot_start), "{cluster} could have been asked");
        }
        Ok(())
    }

    /// Each result is one that `ginkgo` gives on some cluster, and the job passes if `ginkgo` passes on all of them.
    fn check_against_ginkgo(&self) -> Result<(), String> {
        let case = self.case;
        // `ginkgo` would hang, or write no report. A time limit can always expire.
        let specs = case.specs.iter().flat_map(|spec| &spec.actions);
        let mut actions = specs.chain(&case.before).chain(&case.after);
        if actions.any(|action| FATAL_ACTIONS.contains(action) || *action == "hang") {
            return Ok(());
        }
        let alone = Vec::from_iter(case.clusters.iter().map(|cluster| run_alone(case, cluster)));
        if alone.iter().all(|report| report.suite_succeeded) && !self.may_lack_set_up() {
            require!(self.status == 0, "the suite passes on each cluster, but not on all together");
        }
        for spec in case.specs.iter().filter(|spec| self.steps_of(spec).next().is_some()) {
            let state = &self.result(spec).state;
            let mut ginkgo_results = alone.iter().flat_map(Report::specs);
            let is_possible =
                ginkgo_results.any(|result| result.leaf() == spec.name && result.state == *state);
            require!(is_possible, "{}: under ginkgo, it has {state} nowhere", spec.name);
        }
        Ok(())
    }

    fn result(&self, spec: &Spec) -> &SpecLine {
        self.report.spec(&spec.name)
    }

    fn group_of(&self, spec: &Spec) -> impl Iterator<Item = &Spec> {
        self.case.specs.iter().filter(|other| other.group == spec.group)
    }

    fn steps_of(&self, spec: &Spec) -> impl Iterator<Item = &Step<'a>> {
        self.steps
            .iter()
            .filter(|step| matches!(step.kind, StepKind::Spec(other) if other.name == spec.name))
    }

    fn performed_any(&self, spec: &Spec, actions: &[&str]) -> bool {
        self.steps_of(spec).any(|step| actions.contains(&step.action))
    }

    /// Whether an attempt of its group may have been lost. On a busy machine, any time limit can expire.
    fn may_be_lost(&self, spec: &Spec) -> bool {
        has_timeout(spec) || self.group_of(spec).any(|other| self.performed_any(other, &["kill"]))
    }

    /// Whether a serial spec was left without a cluster, because moving it took a set-up that works only once.
    fn may_lack_set_up(&self) -> bool {
        let is_left = |spec: &Spec| {
            self.case.groups[spec.group].contains(&"Serial") && self.steps_of(spec).next().is_none()
        };
        self.case.repeated_before != "pass" && self.case.specs.iter().any(is_left)
    }

    /// The clusters that could not be asked about skipped specs, according to the conclusion.
    fn unchecked_clusters(&self) -> Vec<usize> {
        let entries = self.conclusion["skipsUnchecked"].as_array().into_iter().flatten();
        let index_of =
            |entry: &Value| self.case.clusters.iter().position(|name| entry["cluster"] == *name);
        entries.map(|entry| index_of(entry).unwrap()).collect()
    }

    fn describe(&self) -> String {
        let Case {
            clusters,
            processes,
            is_synchronized,
            before,
            after,
            repeated_before: again,
            ..
        } = self.case;
        let mut lines = vec![format!(
            "{processes} processes, synchronized: {is_synchronized}, before-suite: {before:?}, \
             again: {again}, after-suite: {after:?}"
        )];
        lines.extend(self.case.specs.iter().map(|spec| {
            let Spec { name, group, actions, is_known } = spec;
            let (marks, state) = (&self.case.groups[*group], &self.result(spec).state);
            let known = if *is_known { " known" } else { "" };
            format!("{name} in group {group} {marks:?}{known}: {actions:?} -> {state}")
        }));
        for pid in BTreeSet::from_iter(self.steps.iter().map(|step| step.pid)) {
            let steps = Vec::from_iter(self.steps.iter().filter(|step| step.pid == pid));
            let texts = steps.iter().map(|step| match step.kind {
                StepKind::Before { .. } => format!("before:{}", step.action),
                StepKind::After => format!("after:{}", step.action),
                StepKind::BeforeOnAll => "before-all".to_owned(),
                StepKind::AfterOnAll => "after-all".to_owned(),
                StepKind::Spec(spec) => format!("{}:{}", spec.name, step.action),
            });
            let cluster = clusters[steps[0].cluster];
            lines.push(format!("process {pid} on {cluster}: {}", Vec::from_iter(texts).join(" ")));
        }
        let warnings = self.events.lines().filter(|line| line.contains("\"warning\""));
        lines.extend(warnings.map(str::to_owned));
        format!("{}\nstatus {}: {}", lines.join("\n"), self.status, self.conclusion)
    }
}

fn has_failed(result: &SpecLine) -> bool {
    !matches!(result.state.as_str(), "passed" | "skipped")
}

/// Whether `specTimeout` applies to a spec.
fn has_timeout(spec: &Spec) -> bool {
    spec.name.ends_with("hangs")
}

fn run_alone(case: &Case, cluster: &str) -> Report {
    let suite = case.write();
    let ginkgo = suites::built(suites::KUBERNETES, "ginkgo");
    let mut command = suite.scratch.multibeam_at(&ginkgo, ["--json-report=report.json", "s.test"]);
    command.envs(suite.variables()).env("MULTIBEAM_CLUSTER", cluster);
    let _ = Program::start(command).wait();
    Report::read(&suite.scratch.path().join("report.json"))
}
