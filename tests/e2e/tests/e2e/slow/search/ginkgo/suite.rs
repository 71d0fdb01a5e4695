//! The description from which tests/suites/generated builds its specs.

use serde::Serialize;

#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Suite {
    pub(super) main: Main,
    /// The options that the suite's code sets.
    pub(super) config: Vec<&'static str>,
    /// The number of extra specs, which are all pending.
    pub(super) padding: u32,
    pub(super) nodes: Vec<Node>,
}

/// What `TestMain` does before and after the tests, and what a plain Go test does beside the suite.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Main {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) before: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) beside: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) after: Option<&'static str>,
}

#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Node {
    /// From 1.
    pub(super) id: u32,
    /// The name of Ginkgo's function.
    pub(super) kind: &'static str,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) text: String,
    /// Only specs and containers have one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) line: Option<u32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) marks: Vec<&'static str>,
    /// The node's action at its first run, its second, and so on. The last entry repeats.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) does: Vec<&'static str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) children: Vec<Node>,
}

/// Whether an action ends its process.
pub(super) fn is_crash(action: &str) -> bool {
    action == "goroutine" || action.starts_with("exit=")
}

/// Whether an action ends its suite.
pub(super) fn is_stop(action: &str) -> bool {
    matches!(action, "abort" | "hang-suite")
}

/// How traces and reports name a spec. Several specs can have the same key.
pub(super) fn key(texts: &[&str], line: u32) -> String {
    let without_random_part = texts.iter().map(|text| text.split('#').next().unwrap());
    format!("{}@{line}", Vec::from_iter(without_random_part).join("/"))
}

impl Node {
    pub(super) fn has(&self, mark: &str) -> bool {
        self.marks.contains(&mark)
    }

    /// Whether it has a mark, or a node in it has.
    fn contains(&self, mark: &str) -> bool {
        self.has(mark) || self.children.iter().any(|child| child.contains(mark))
    }

    /// Whether it runs for a whole suite, and not for a spec.
    fn is_suite_node(&self) -> bool {
        self.kind.contains("Suite")
    }

    /// The keys of its specs, by the units that Ginkgo runs in one process.
    fn groups(&self, outer: &[&str]) -> Vec<Vec<String>> {
        let texts = [outer, &[self.text.as_str()]].concat();
        if self.kind == "It" {
            return vec![vec![key(&texts, self.line.unwrap())]];
        }
        let groups = self.children.iter().flat_map(|child| child.groups(&texts));
        if self.has("Ordered") { vec![groups.flatten().collect()] } else { groups.collect() }
    }
}

impl Suite {
    pub(super) fn all(&self) -> Vec<&Node> {
        let mut all = Vec::from_iter(&self.nodes);
        let mut next = 0;
        while let Some(&node) = all.get(next) {
            all.extend(&node.children);
            next += 1;
        }
        all
    }

    pub(super) fn visit(&mut self, mut visit: impl FnMut(&mut Node)) {
        let mut pending = Vec::from_iter(&mut self.nodes);
        while let Some(node) = pending.pop() {
            visit(node);
            pending.extend(&mut node.children);
        }
    }

    pub(super) fn node(&self, id: u32) -> Option<&Node> {
        self.all().into_iter().find(|node| node.id == id)
    }

    pub(super) fn has_mark(&self, mark: &str) -> bool {
        self.nodes.iter().any(|node| node.contains(mark))
    }

    pub(super) fn has_serial_spec_with_random_name(&self) -> bool {
        let has_both = |node: &Node, outer, inner| node.has(outer) && node.contains(inner);
        self.all().iter().any(|node| {
            has_both(node, "Serial", "RandomName") || has_both(node, "RandomName", "Serial")
        })
    }

    pub(super) fn groups(&self) -> Vec<Vec<String>> {
        self.nodes.iter().flat_map(|node| node.groups(&[])).collect()
    }

    /// Whether this node waits for the time limit of the suite.
    pub(super) fn hangs_in(&self, id: u32) -> bool {
        self.node(id).is_some_and(|node| node.does == ["hang-suite"])
    }

    /// Whether this node fails in one process only. Which one that is depends on timing.
    pub(super) fn fails_in_one_process(&self, id: u32) -> bool {
        self.node(id).is_some_and(|node| node.is_suite_node() && node.does.len() > 1)
    }

    /// Whether something in it can keep selected specs from running.
    pub(super) fn can_end_early(&self) -> bool {
        let ends = |node: &&Node| {
            self.fails_in_one_process(node.id)
                || node.does.iter().any(|action| is_crash(action) || is_stop(action))
        };
        self.main.before.is_some() || self.all().iter().any(ends)
    }

    /// The same suite, but what would end a process or the suite only fails its spec. No run of the original can
    /// do more than a run of this one.
    pub(super) fn baseline(&self) -> Self {
        let mut baseline = Self { main: Main::default(), ..self.clone() };
        baseline.visit(|node| {
            if node.is_suite_node() || node.kind == "Describe" {
                node.does.retain(|action| *action == "skip");
            }
            for action in node.does.iter_mut().filter(|action| is_crash(action) || is_stop(action))
            {
                *action = "fail";
            }
        });
        baseline
    }

    /// JSON with one line for each top-level node.
    pub(super) fn text(&self) -> String {
        let nodes = self.nodes.iter().map(|node| serde_json::to_string(node).unwrap());
        format!(
            "{{\"main\":{},\"config\":{},\"padding\":{},\"nodes\":[\n{}\n]}}",
            serde_json::to_string(&self.main).unwrap(),
            serde_json::to_string(&self.config).unwrap(),
            self.padding,
            Vec::from_iter(nodes).join(",\n")
        )
    }
}
