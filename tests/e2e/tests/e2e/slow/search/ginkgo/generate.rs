//! Generates small suites, and mutates them as an environment variable or a file would.
//!
//! Each case uses only a few kinds of misbehavior. With all of them at once nearly every suite would fail, which would
//! hide false passes.

use fastrand::Rng;

use super::suite::{Node, Suite};
use super::{one_in, pick};

const WORDS: [&str; 6] = ["reads", "reads twice", "writes", "[Slow] a+b (c)", "größe \"x\"", ""];

const DECORATORS: [&str; 13] = [
    "Label=red",
    "Label=red",
    "Label=blue",
    "Label=blue",
    "Serial",
    "Serial",
    "Serial",
    "Pending",
    "FlakeAttempts=2",
    "FlakeAttempts=3",
    "MustPassRepeatedly=2",
    "SpecPriority=1",
    "SpecPriority=-1",
];

const CONFIGS: [&str; 7] = [
    "skip=writes",
    "skip=reads",
    "default-focus=reads",
    "label-filter=!red",
    "label-filter=!blue",
    "randomize-all",
    "flake-attempts=2",
];

const CRASHES: [&str; 5] = ["goroutine", "goroutine", "exit=0", "exit=1", "exit=197"];

/// How specs and containers are named and placed. Ginkgo sorts them by line, and then by text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Names {
    Distinct,
    /// Few texts and lines, as when helpers declare specs.
    Equal,
    /// One line, and another order of declaration at each start, as in a loop over a map.
    Shuffled,
    /// Different texts at each start.
    Random,
    /// Different texts at each start and one line, so each process has its own order. Ginkgo can run that only in one
    /// process.
    RandomOrder,
}

pub(super) struct Generator {
    rng: Rng,
    last_id: u32,
    names: Names,
    has_failures: bool,
    has_crashes: bool,
    has_stops: bool,
    has_focus: bool,
    has_set_up: bool,
    /// Whether failures and crashes also happen outside of specs.
    has_suite_failures: bool,
}

impl Generator {
    pub(super) fn new(mut rng: Rng) -> Self {
        use Names::{Distinct, Equal, Random, RandomOrder, Shuffled};
        let names = [Distinct, Distinct, Distinct, Equal, Equal, Shuffled, Random, RandomOrder];
        let names = pick(&mut rng, &names);
        Self {
            last_id: 0,
            names,
            has_failures: one_in(&mut rng, 2),
            // The process that replaces a crashed one could not tell which specs are left.
            has_crashes: one_in(&mut rng, 3) && names != RandomOrder,
            has_stops: one_in(&mut rng, 8),
            has_focus: one_in(&mut rng, 7),
            has_set_up: one_in(&mut rng, 2),
            has_suite_failures: one_in(&mut rng, 4),
            rng,
        }
    }

    pub(super) fn names(&self) -> Names {
        self.names
    }

    pub(super) fn suite(&mut self) -> Suite {
        let mut suite = Suite { nodes: self.children(0), ..Suite::default() };
        if self.has_set_up || self.has_suite_failures {
            suite.nodes.extend(self.suite_nodes());
        }
        if self.one_in(5) {
            suite.config.push(self.pick(&CONFIGS));
        }
        if self.has_suite_failures {
            match self.rng.u32(..10) {
                0 => suite.main.before = Some(self.pick(&["exit=0", "exit=1", "goroutine"])),
                1 => suite.main.beside = Some("fail"),
                2 => suite.main.after = Some("fail"),
                3 => {
                    let actions = vec![self.pick(&CRASHES)];
                    suite.nodes.push(Node { does: actions, ..self.named_node("Describe") });
                }
                _ => {}
            }
        }
        make_valid(&mut suite.nodes, None);
        suite
    }

    /// Makes one or two small changes. Many keep the number of specs, and some that of the selected specs too.
    pub(super) fn change(&mut self, suite: &mut Suite) {
        for _ in 0..self.rng.u32(1..=2) {
            let ids = |predicate: fn(&Node) -> bool| {
                Vec::from_iter(
                    suite.all().into_iter().filter(|node| predicate(node)).map(|node| node.id),
                )
            };
            let (specs, named) = (ids(|node| node.kind == "It"), ids(|node| node.line.is_some()));
            if specs.is_empty() {
                suite.nodes.push(self.spec());
                continue;
            }
            let (spec, other, any_node) = (self.pick(&specs), self.pick(&specs), self.pick(&named));
            match self.rng.u32(..12) {
                0 => suite.nodes.push(self.spec()),
                1 => edit(suite, any_node, |node| match node.kind {
                    "It" => node.text = self.text(node.id),
                    _ => node.children.push(self.spec()),
                }),
                2 => {
                    suite.nodes.retain(|node| node.id != any_node);
                    suite.visit(|node| node.children.retain(|child| child.id != any_node));
                }
                3 => edit(suite, spec, |node| *node = self.spec()),
                4 => edit(suite, spec, |node| self.give_behaviour(node)),
                5 => {
                    let config = self.pick(&CONFIGS);
                    suite.config = if suite.config == [config] { vec![] } else { vec![config] };
                }
                6 | 7 => {
                    let marks = |id| suite.node(id).unwrap().marks.clone();
                    let (first, second) = (marks(spec), marks(other));
                    edit(suite, spec, |node| take_decorators(node, &second));
                    edit(suite, other, |node| take_decorators(node, &first));
                }
                8 => edit(suite, any_node, |node| toggle(node, "Ordered")),
                _ => {
                    let focus = if self.has_focus { "Focus" } else { "Pending" };
                    let marks = ["Pending", "Serial", "Label=red", "SpecPriority=1", focus];
                    let mark = self.pick(&marks);
                    // Taking a mark away brings a spec in, which a stale list would leave out.
                    let marked = suite.all().into_iter().find(|node| node.has(mark));
                    let id = marked.map_or(any_node, |node| node.id);
                    edit(suite, id, |node| toggle(node, mark));
                }
            }
        }
        make_valid(&mut suite.nodes, None);
    }

    fn children(&mut self, depth: u32) -> Vec<Node> {
        let count = if depth == 0 { self.rng.u32(2..=5) } else { self.rng.u32(1..=3) };
        let mut nodes = Vec::new();
        for _ in 0..count {
            let is_container = depth < 3 && self.one_in(2 + 2 * depth);
            nodes.push(if is_container { self.container(depth) } else { self.spec() });
        }
        for kind in [
            "BeforeAll",
            "AfterAll",
            "BeforeEach",
            "JustBeforeEach",
            "AfterEach",
            "ReportAfterEach",
        ] {
            if self.has_set_up && self.one_in(if kind.ends_with("All") { 2 } else { 5 }) {
                nodes.push(self.set_up(kind));
            }
        }
        nodes
    }

    fn container(&mut self, depth: u32) -> Node {
        let is_table = self.one_in(5);
        let mut node = self.named_node(if is_table { "DescribeTable" } else { "Describe" });
        if self.one_in(2) {
            node.marks.push("Ordered");
            node.marks.extend(self.one_in(3).then_some("ContinueOnFailure"));
        }
        node.marks.extend((self.names == Names::Shuffled).then_some("Shuffled"));
        node.children = if is_table {
            (0..self.rng.u32(1..=3)).map(|_| self.spec()).collect()
        } else {
            self.children(depth + 1)
        };
        node
    }

    fn spec(&mut self) -> Node {
        let mut node = self.named_node("It");
        self.give_behaviour(&mut node);
        node
    }

    fn give_behaviour(&mut self, node: &mut Node) {
        node.does = if self.has_crashes && self.one_in(3) {
            let crash = self.pick(&CRASHES);
            self.pick(&[&[crash, "pass"][..], &[crash, "pass"], &[crash], &["pass", crash]])
                .to_vec()
        } else if self.has_stops && self.one_in(4) {
            vec![self.pick(&["abort", "abort", "hang-suite"])]
        } else if self.has_failures && self.one_in(4) {
            let failures: [&[&str]; 8] = [
                &["fail"],
                &["fail"],
                &["panic"],
                &["fail", "pass"],
                &["panic", "fail", "pass"],
                &["pass", "fail"],
                &["hang"],
                &["ignore-timeout"],
            ];
            self.pick(&failures).to_vec()
        } else {
            self.pick(&[&[][..], &[], &[], &[], &["slow"], &["slow"], &["skip"]]).to_vec()
        };
        node.marks.retain(|mark| !is_time_limit(mark));
        match node.does[..] {
            ["hang"] => node.marks.push("NodeTimeout=20ms"),
            // Each flake attempt after the end of the suite's time lasts for the grace period.
            ["hang-suite"] => node.marks.push("GracePeriod=1s"),
            ["ignore-timeout"] => node.marks.extend(["NodeTimeout=20ms", "GracePeriod=20ms"]),
            _ => node.marks.extend(self.one_in(12).then_some("SpecTimeout=1h")),
        }
    }

    /// A spec or a container.
    fn named_node(&mut self, kind: &'static str) -> Node {
        let mut node = self.node(kind);
        node.text = self.text(node.id);
        node.line = Some(match self.names {
            Names::Distinct | Names::Random => node.id,
            Names::Equal => self.rng.u32(1..=2),
            Names::Shuffled | Names::RandomOrder => 1,
        });
        if self.names == Names::RandomOrder || (self.names == Names::Random && self.one_in(2)) {
            node.marks.push("RandomName");
        }
        for _ in 0..self.pick(&[0, 0, 1, 1, 2]) {
            node.marks.push(self.pick(&DECORATORS));
        }
        node.marks.extend((self.has_focus && self.one_in(4)).then_some("Focus"));
        node
    }

    fn text(&mut self, id: u32) -> String {
        match self.names {
            Names::Equal => self.pick(&["reads", "reads", "writes", ""]).to_owned(),
            Names::RandomOrder => self.pick(&["reads", "writes"]).to_owned(),
            _ => format!("{id} {}", self.pick(&WORDS)),
        }
    }

    /// A node that runs for each spec, or for each Ordered container.
    fn set_up(&mut self, kind: &'static str) -> Node {
        let mut node = self.node(kind);
        node.marks.extend((kind.contains("Before") && self.one_in(2)).then_some("Cleans"));
        let is_each = matches!(kind, "BeforeEach" | "AfterEach");
        node.marks.extend((is_each && self.one_in(4)).then_some("OncePerOrdered"));
        if self.has_crashes && self.one_in(8) {
            node.does.push(self.pick(&CRASHES));
        } else if self.has_failures && self.one_in(6) {
            node.does.push(self.pick(&["fail", "panic", "skip"]));
        }
        node
    }

    fn suite_nodes(&mut self) -> Vec<Node> {
        let mut nodes = Vec::new();
        for kinds in [
            ["BeforeSuite", "SynchronizedBeforeSuite", ""],
            ["AfterSuite", "SynchronizedAfterSuite", ""],
            ["ReportBeforeSuite", "", ""],
            ["ReportAfterSuite", "", ""],
        ] {
            let parts = match self.pick(&kinds) {
                "" => continue,
                kind @ "SynchronizedBeforeSuite" => (kind, ["FirstBeforeSuite", "BeforeSuite"]),
                kind @ "SynchronizedAfterSuite" => (kind, ["LastAfterSuite", "AfterSuite"]),
                kind => {
                    nodes.push(self.suite_node(kind));
                    continue;
                }
            };
            let children = parts.1.map(|kind| self.suite_node(kind)).to_vec();
            nodes.push(Node { children, ..self.node(parts.0) });
        }
        nodes
    }

    fn suite_node(&mut self, kind: &'static str) -> Node {
        let mut node = self.node(kind);
        let is_set_up = matches!(kind, "BeforeSuite" | "FirstBeforeSuite");
        node.marks.extend((is_set_up && self.one_in(2)).then_some("Cleans"));
        if self.has_suite_failures && self.one_in(3) {
            let (crash, skip) = (self.pick(&CRASHES), if is_set_up { "skip" } else { "panic" });
            let failures = [&["fail"][..], &[skip], &[crash], &["fail", "pass"], &[crash, "pass"]];
            node.does = self.pick(&failures).to_vec();
        }
        node
    }

    fn node(&mut self, kind: &'static str) -> Node {
        self.last_id += 1;
        Node { id: self.last_id, kind, ..Node::default() }
    }

    fn one_in(&mut self, count: u32) -> bool {
        one_in(&mut self.rng, count)
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        pick(&mut self.rng, choices)
    }
}

fn edit(suite: &mut Suite, id: u32, mut edit: impl FnMut(&mut Node)) {
    suite.visit(|node| {
        if node.id == id {
            edit(node);
        }
    });
}

fn toggle(node: &mut Node, mark: &'static str) {
    if node.has(mark) {
        node.marks.retain(|existing| *existing != mark);
    } else {
        node.marks.push(mark);
    }
}

fn is_time_limit(mark: &str) -> bool {
    mark.contains("Timeout=") || mark.starts_with("GracePeriod=")
}

/// Gives a spec the marks of another one. It keeps its time limits, which belong to what it does.
fn take_decorators(node: &mut Node, marks: &[&'static str]) {
    node.marks.retain(|mark| is_time_limit(mark));
    node.marks.extend(marks.iter().filter(|mark| !is_time_limit(mark)));
}

/// Removes what Ginkgo would refuse. `ordered_is_serial` describes the outermost Ordered container around the nodes.
fn make_valid(nodes: &mut Vec<Node>, ordered_is_serial: Option<bool>) {
    nodes.retain(|node| ordered_is_serial.is_some() || !node.kind.ends_with("All"));
    for node in nodes {
        let is_ordered = node.has("Ordered") && node.kind != "It";
        let is_pending = node.has("Pending");
        let is_flaky = node.marks.iter().any(|mark| mark.starts_with("FlakeAttempts"));
        node.marks.retain(|mark| match *mark {
            "Ordered" => is_ordered,
            "ContinueOnFailure" => is_ordered && ordered_is_serial.is_none(),
            "Serial" => ordered_is_serial != Some(false),
            "Focus" => !is_pending,
            "MustPassRepeatedly=2" => !is_flaky,
            _ => true,
        });
        let ordered_is_serial = ordered_is_serial.or(is_ordered.then(|| node.has("Serial")));
        // In an Ordered container, the order of declaration is the order of the run.
        node.marks.retain(|mark| *mark != "Shuffled" || ordered_is_serial.is_none());
        make_valid(&mut node.children, ordered_is_serial);
    }
}
