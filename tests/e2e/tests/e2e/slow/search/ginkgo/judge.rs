//! Compares Multibeam's behavior with that of `ginkgo`.
//!
//! Most steps have one correct outcome. But after a crash `ginkgo` has no report, and when several processes stop
//! early, timing decides which specs have run. Such a step is compared with a baseline: a variant of the suite that
//! never crashes or stops early, and so runs everything that the original could.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use multibeam_e2e::assert_same;

use super::artifacts::{CommandArtifacts, Event, Report, Spec};
use super::generate::Names;
use super::options::{LaunchMode, Options};
use super::suite::{Suite, is_stop};

/// The exit status of a suite that has passed with focus in its source.
const FOCUSED: i32 = 197;

/// The kinds of nodes that run once in a suite, however many processes it has.
const RUN_ONCE: [&str; 4] =
    ["FirstBeforeSuite", "LastAfterSuite", "ReportBeforeSuite", "ReportAfterSuite"];

pub(super) struct Step<'a> {
    pub(super) suite: &'a Suite,
    pub(super) names: Names,
    pub(super) options: &'a Options,
    pub(super) ginkgo: CommandArtifacts,
    /// The `ginkgo` run of the baseline suite, if the original can end early.
    pub(super) baseline: Option<CommandArtifacts>,
    pub(super) multibeam: CommandArtifacts,
    /// The numbers of selected and of all specs in earlier spec lists that Multibeam may have cached.
    pub(super) cached_counts: &'a [(usize, usize)],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Passed,
    Focused,
    Failed,
}

impl Step<'_> {
    pub(super) fn judge(&self) {
        let has_passed = self.multibeam.statuses.iter().all(|status| [0, FOCUSED].contains(status));
        if has_passed || self.multibeam.merged == Some(0) || !self.may_give_up() {
            self.check_outcome();
        }
        self.check_effects();
        self.check_discovery();
    }

    /// Whether only the run can show that the list of specs is wrong: each process has its own order, or the list is a
    /// cached one with the right counts. Multibeam may fail then, but a pass has to be right.
    fn may_give_up(&self) -> bool {
        !self.options.is_direct() && (self.names == Names::RandomOrder || self.may_be_stale())
    }

    /// Whether a cached list has the right counts. Reports then take the specs that do not run from that list.
    fn may_be_stale(&self) -> bool {
        self.cached_counts.contains(&self.counts())
    }

    /// The numbers of selected and of all specs.
    pub(super) fn counts(&self) -> (usize, usize) {
        (self.full_report().selected, self.full_report().total)
    }

    fn check_outcome(&self) {
        if let Some(verdict) = self.verdict() {
            self.check_statuses(verdict);
            self.check_stored_verdicts(verdict);
        }
        if self.is_deterministic() {
            self.check_same_trace();
            self.check_same_reports();
        } else if !self.options.has("repeat") && !self.may_repeat_serial_specs() {
            let baseline = self.baseline.as_ref().unwrap();
            self.check_no_more_than(baseline);
            // Without the engine, as under `ginkgo`, no process takes the place of one that has crashed.
            if self.options.is_direct() {
                return;
            }
            self.check_crashed_specs();
            if !self.has_stopped() && self.crashes().all(|crash| !crash.spec.is_empty()) {
                self.check_specs_unaffected_by_crashes(baseline);
            }
        }
    }

    fn events(&self) -> impl Iterator<Item = &Event> {
        self.ginkgo.trace.iter().chain(&self.multibeam.trace)
    }

    fn crashes(&self) -> impl Iterator<Item = &Event> {
        self.events().filter(|event| event.is_crash())
    }

    /// `None` if a process has exited with 0 or 197 outside of a spec. `ginkgo` does not notice that, but we may.
    fn verdict(&self) -> Option<Verdict> {
        let has_crashed_in_spec = self.crashes().any(|crash| !crash.spec.is_empty());
        // An older `ginkgo` waits one second for such a process, and then has no time to repeat.
        let is_out_of_time = self.options.has("timeout")
            && self.options.has("repeat")
            && self.crashes().next().is_some()
            && self.crashes().all(|crash| crash.spec.is_empty() && crash.is_quiet_exit());
        match self.ginkgo.statuses[0] {
            0 | FOCUSED if has_crashed_in_spec => Some(Verdict::Failed),
            0 | FOCUSED if self.crashes().next().is_some() => None,
            _ if is_out_of_time => None,
            0 => Some(Verdict::Passed),
            FOCUSED => Some(Verdict::Focused),
            _ => Some(Verdict::Failed),
        }
    }

    /// Whether the suite, or a process of it, was told to stop before its end.
    fn has_stopped(&self) -> bool {
        let is_stop =
            |event: &Event| is_stop(&event.does) || self.suite.fails_in_one_process(event.node);
        (self.options.has("fail-fast") && self.verdict() == Some(Verdict::Failed))
            || self.options.has("timeout")
            || self.events().any(is_stop)
    }

    /// Whether both programs have to run the specs in the same order, but for the serial ones.
    fn has_same_order(&self) -> bool {
        let Options { mode, shards, processes, seed, .. } = *self.options;
        let has_own_order = self.names == Names::RandomOrder || self.may_need_second_process();
        !mode.is_run() && shards.is_none() && processes == 1 && seed.is_some() && !has_own_order
    }

    /// No filter can keep a new process 1 from a serial spec whose name changes, or is that of another (docs/internals/suite-processes.md).
    fn may_repeat_serial_specs(&self) -> bool {
        (self.names == Names::Equal || self.suite.has_serial_spec_with_random_name())
            && self.crashes().any(|crash| crash.is_serial)
            || self.may_run_serial_spec_on_each_cluster()
    }

    /// If all specs have the text of a serial one, each cluster runs a serial one (docs/internals/suite-processes.md).
    fn may_run_serial_spec_on_each_cluster(&self) -> bool {
        let runs = || {
            self.baseline.as_ref().unwrap_or(&self.ginkgo).runs().filter(|run| !run.spec.is_empty())
        };
        let serial_texts: BTreeSet<_> =
            runs().filter(|run| run.is_serial).map(Event::text).collect();
        self.options.mode == LaunchMode::RunOnTwoClusters
            && runs().any(|run| !run.is_serial)
            && runs().all(|run| serial_texts.contains(&run.text()))
    }

    /// A parallel spec with the text of a serial one runs late, and not in process 1 (docs/internals/suite-processes.md).
    fn may_need_second_process(&self) -> bool {
        self.names == Names::Equal && self.suite.has_mark("Serial")
    }

    fn is_deterministic(&self) -> bool {
        let stops_alike =
            self.has_same_order() && !self.suite.has_mark("Serial") && !self.options.has("timeout");
        self.crashes().next().is_none()
            && !self.may_run_serial_spec_on_each_cluster()
            && (!self.has_stopped() || stops_alike)
    }

    /// The report of `ginkgo` that has all specs.
    fn full_report(&self) -> &Report {
        let reports = &self.baseline.as_ref().unwrap_or(&self.ginkgo).reports;
        reports.first().expect("ginkgo has written no report (hint: is the suite valid?)")
    }

    fn check_statuses(&self, verdict: Verdict) {
        let CommandArtifacts { statuses, merged, .. } = &self.multibeam;
        let all = |allowed: &[i32]| statuses.iter().all(|status| allowed.contains(status));
        let is_empty = self.full_report().selected == 0;
        // `run` distinguishes a failed run from one that is incomplete or could not start.
        let is_complete =
            !self.has_stopped() && !self.events().any(Event::keeps_specs_from_running);
        let is_right = match (self.options.mode.is_run(), verdict) {
            (true, _) if is_empty => all(&[3]) || verdict == Verdict::Failed && !all(&[0]),
            (true, Verdict::Passed | Verdict::Focused) => all(&[0]),
            (true, Verdict::Failed) => !all(&[0]) && (all(&[0, 1]) || !is_complete),
            (false, Verdict::Passed) => all(&[0]),
            (false, Verdict::Focused) => all(&[0, FOCUSED]) && statuses.contains(&FOCUSED),
            (false, Verdict::Failed) => all(&[0, 1, FOCUSED]) && statuses.contains(&1),
        };
        assert!(is_right, "wrong exit status: {statuses:?}, but the suite has {verdict:?}");
        let Some(merged) = *merged else { return };
        let is_right = match verdict {
            _ if !all(&[0]) && merged == 0 => false,
            // A shard with focus has left specs out, so the merged run is incomplete.
            Verdict::Failed => {
                merged == 1 || !is_complete || is_empty || statuses.contains(&FOCUSED)
            }
            Verdict::Passed => merged == 0 || is_empty,
            Verdict::Focused => true,
        };
        assert!(is_right, "wrong exit status of merge: {merged} for {statuses:?}, {verdict:?}");
    }

    fn check_stored_verdicts(&self, verdict: Verdict) {
        // A report does not know what happens after it, such as a failure in `TestMain`.
        let ginkgo_has_succeeded = self.ginkgo.reports.iter().any(|report| report.has_succeeded);
        for report in &self.multibeam.reports {
            let is_right = match verdict {
                Verdict::Passed => report.has_succeeded,
                Verdict::Focused => report.has_succeeded || self.options.shards.is_some(),
                Verdict::Failed => !report.has_succeeded || ginkgo_has_succeeded,
            };
            assert!(is_right, "wrong verdict in a report: the suite has {verdict:?}");
        }
        if let Some(stored) =
            self.multibeam.verdict.as_deref().filter(|_| verdict != Verdict::Focused)
        {
            let is_right = (stored == "passed") == (verdict == Verdict::Passed);
            assert!(is_right, "wrong verdict in run.json: {stored}, but the suite has {verdict:?}");
        }
    }

    fn check_same_trace(&self) {
        let both = [&self.ginkgo, &self.multibeam];
        let [expected, actual] = both.map(|artifacts| {
            let in_specs = artifacts.runs().filter(|event| !event.spec.is_empty());
            Vec::from_iter(
                in_specs.map(|event| (&event.spec, &event.kind, event.node, &event.does)),
            )
        });
        assert_same("other nodes of specs have run", expected, actual);
        if self.has_same_order() {
            let [expected, actual] = both.map(|artifacts| {
                let mut bodies = Vec::from_iter(artifacts.bodies());
                bodies.sort_by_key(|event| event.is_serial && !self.options.is_direct());
                Vec::from_iter(bodies.iter().map(|event| event.node))
            });
            assert_eq!(actual, expected, "one process has run the specs in another order");
        }
        if self.options.mode.is_run() && self.full_report().selected == 0 {
            return;
        }
        let [expected, actual] = both.map(|artifacts| {
            let nodes = artifacts.runs().filter(|event| event.spec.is_empty());
            BTreeSet::from_iter(nodes.map(|event| (&event.kind, event.node)))
        });
        assert_eq!(actual, expected, "other suite nodes have run");
        if self.options.has_one_session() {
            let [expected, actual] = both.map(|artifacts| {
                let nodes =
                    artifacts.runs().filter(|event| RUN_ONCE.contains(&event.kind.as_str()));
                Vec::from_iter(nodes.map(|event| (&event.kind, &event.note)))
            });
            assert_same(
                "suite nodes have run more often, or have seen other specs",
                expected,
                actual,
            );
        }
    }

    fn check_same_reports(&self) {
        let expected = self.ginkgo.reports.first().expect("ginkgo has written no report");
        assert!(!self.multibeam.reports.is_empty() || expected.selected == 0, "there is no report");
        // After a failed before-suite, the report of `ginkgo` has no specs. Ours may list them as not run.
        let has_all = expected.specs.len() == expected.total;
        let is_listed = |spec: &&Spec| has_all && !self.may_be_stale() || spec.attempts > 0;
        for actual in &self.multibeam.reports {
            let [want, mut got]: [Vec<Spec>; 2] = [expected, actual]
                .map(|report| report.specs.iter().filter(is_listed).cloned().collect());
            // The engine says why it did not get to a spec (docs/internals/suite-processes.md).
            if self.has_stopped() && !self.options.is_direct() {
                got.iter_mut().for_each(Spec::forget_why_not_run);
            }
            assert_same("a report has other outcomes", want, got);
            let [want, got] = [expected, actual].map(|report| (report.selected, report.total));
            assert_eq!(got, want, "a report has other numbers of selected and of all specs");
            let states = actual.specs.iter().map(|spec| &spec.state).collect();
            assert_same("JUnit has other states", states, actual.junit_states.iter().collect());
        }
    }

    fn check_no_more_than(&self, baseline: &CommandArtifacts) {
        let [upper_bound, actual] =
            [baseline, &self.multibeam].map(|artifacts| artifacts.bodies().map(|event| event.node));
        assert_within("a spec has run too often", actual, upper_bound);
        for report in &self.multibeam.reports {
            let passed = |report: &Report| {
                let specs = report.specs.iter().filter(|spec| spec.state == "passed");
                Vec::from_iter(specs.map(|spec| spec.key.clone()))
            };
            assert_within("a spec cannot have passed", passed(report), passed(self.full_report()));
            let ran = self.multibeam.bodies().map(|event| event.spec.clone());
            assert_within("a spec has passed without a run", passed(report), ran);
        }
    }

    /// Each crash in a spec is one failed spec. A retry of that spec would be one crash or one pass too many.
    fn check_crashed_specs(&self) {
        let crashes =
            self.multibeam.runs().filter(|event| event.is_crash() && !event.spec.is_empty());
        let crashes = Vec::from_iter(crashes);
        assert!(crashes.is_empty() || !self.multibeam.reports.is_empty(), "there is no report");
        for report in &self.multibeam.reports {
            let failed = report.specs.iter().filter(|spec| spec.has_failed()).map(|spec| &spec.key);
            let crashed = crashes.iter().map(|crash| &crash.spec);
            assert_within("a crash has not failed its spec", crashed, failed);
            for crash in crashes.iter().filter(|crash| crash.does == "goroutine") {
                let panic = format!("a goroutine of node {} panics", crash.node);
                assert!(report.text.contains(&panic), "a report lacks the panic: {panic}");
            }
        }
    }

    /// A crash changes nothing for the specs outside of its Ordered container.
    fn check_specs_unaffected_by_crashes(&self, baseline: &CommandArtifacts) {
        let crashed = BTreeSet::from_iter(self.crashes().map(|crash| &crash.spec));
        let mut groups = self.suite.groups();
        groups.retain(|group| group.iter().any(|key| crashed.contains(key)));
        let is_unaffected = |key: &String| !groups.iter().any(|group| group.contains(key));
        let [want, got] = [baseline, &self.multibeam].map(|artifacts| {
            let bodies = artifacts.bodies().filter(|event| is_unaffected(&event.spec));
            Vec::from_iter(bodies.map(|event| (&event.spec, event.node)))
        });
        assert_same("other specs have run beside a crash", want, got);
        for actual in &self.multibeam.reports {
            let [want, got] = [self.full_report(), actual].map(|report| {
                let is_listed = |spec: &&Spec| !self.may_be_stale() || spec.attempts > 0;
                Vec::from_iter(
                    report.specs.iter().filter(is_listed).filter(|spec| is_unaffected(&spec.key)),
                )
            });
            assert_same("a report has other outcomes beside a crash", want, got);
        }
    }

    /// Checks that the suite has detected no fault, and has torn down all that it set up.
    fn check_effects(&self) {
        let all = || self.multibeam.trace.iter().chain(&self.multibeam.discovery);
        if let Some(fault) = all().find(|event| event.event == "fault") {
            panic!("the suite has found a fault: {fault:?}");
        }
        // Kubernetes' `TestMain` sets nothing up. So its discovery is cut short, and may overlap with the run.
        let checks_test_main = self.suite.padding == 0;
        let is_single =
            self.options.processes == 1 && self.options.mode != LaunchMode::RunOnTwoClusters;
        if checks_test_main && is_single && !self.may_need_second_process() {
            let busy = all().find(|event| event.event == "busy");
            assert!(busy.is_none(), "two starts of the suite overlap: {busy:?}");
        }
        let crashed = all().filter(|event| event.is_crash()).map(|event| event.pid);
        let crashed = BTreeSet::from_iter(crashed);
        let survivors =
            || self.multibeam.trace.iter().filter(|event| !crashed.contains(&event.pid));
        // Ginkgo itself leaves out clean-up nodes of an Ordered container after a failure in a reporting node.
        let left_by_ginkgo = self
            .baseline
            .iter()
            .chain([&self.ginkgo])
            .flat_map(|artifacts| not_torn_down(&artifacts.trace));
        let left_by_ginkgo = left_by_ginkgo.filter(|event| !event.spec.is_empty());
        let left_by_ginkgo = BTreeSet::from_iter(left_by_ginkgo.map(|event| event.node));
        // With focus in the source, Ginkgo ends the process before `TestMain` can tear down.
        let has_focus = self.suite.has_mark("Focus");
        let mut left = not_torn_down(&self.multibeam.trace);
        left.retain(|event| !left_by_ginkgo.contains(&event.node));
        left.retain(|event| event.kind != "TestMain" || !has_focus);
        left.extend(
            not_torn_down(&self.multibeam.discovery).into_iter().filter(|_| checks_test_main),
        );
        left.retain(|event| !crashed.contains(&event.pid));
        assert!(left.is_empty(), "something is set up and not torn down: {left:?}");
        if self.suite.all().iter().any(|node| node.kind == "AfterSuite") {
            let pids = |kinds: &[&str]| {
                let events = survivors().filter(|event| kinds.contains(&event.kind.as_str()));
                BTreeSet::from_iter(events.map(|event| event.pid))
            };
            let (started, ended) = (pids(&["BeforeSuite", "It"]), pids(&["AfterSuite"]));
            assert_within("a process has left out the after-suite", started, ended);
        }
    }

    fn check_discovery(&self) {
        assert!(
            self.multibeam.discovery.is_empty() || !self.options.is_direct(),
            "a direct run has a discovery"
        );
        // docs/own-suite.md warns of reporting nodes in a suite that sets options in its code.
        let may_run = |kind: &str| {
            matches!(kind, "TestMain" | "Describe")
                || (kind.starts_with("Report") && !self.suite.config.is_empty())
        };
        let node = self.multibeam.discovery.iter().find(|event| !may_run(&event.kind));
        assert!(node.is_none(), "a discovery has run a node: {node:?}");
    }
}

/// The set-up events without a matching teardown.
fn not_torn_down(trace: &[Event]) -> Vec<&Event> {
    let mut left = Vec::new();
    for event in trace {
        let is_same = |set_up: &&Event| (set_up.pid, set_up.node) == (event.pid, event.node);
        match (event.event.as_str(), left.iter().rposition(is_same)) {
            ("set-up", _) => left.push(event),
            ("torn-down", Some(index)) => {
                left.remove(index);
            }
            _ => {}
        }
    }
    left
}

/// Panics if an item is in `part` more often than in `whole`.
fn assert_within<T: Ord + Debug>(
    message: &str,
    part: impl IntoIterator<Item = T>,
    whole: impl IntoIterator<Item = T>,
) {
    let mut excess = BTreeMap::<T, i32>::new();
    part.into_iter().for_each(|item| *excess.entry(item).or_default() += 1);
    whole.into_iter().for_each(|item| *excess.entry(item).or_default() -= 1);
    excess.retain(|_, count| *count > 0);
    assert!(excess.is_empty(), "{message}: {excess:?}");
}
