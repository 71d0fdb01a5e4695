//! Reports which API operations a running test uses, from a stream of audit events.

use std::collections::BTreeSet;

use crate::answers::OperationCoverage;
use crate::events::{LineError, summarize_block};
use crate::matching::Router;
use crate::operations::{Method, Operation, all_built_in};

/// Tracks the operations that one user agent uses.
#[derive(Debug)]
pub struct LiveCoverage {
    router: Router,
    coverage: Vec<OperationCoverage>,
    /// Deprecated operations. A router index of `coverage.len() + i` refers to `deprecated[i]`.
    deprecated: Vec<Operation>,
    agent: String,
    events: u64,
    /// The router indices of the operations that have been reported.
    used: BTreeSet<usize>,
    unmatched: BTreeSet<String>,
}

/// An operation or unmatched request that is seen for the first time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CoverageUpdate {
    /// The agent uses this operation. The value is its coverage before this test.
    Uses(Box<OperationCoverage>),
    /// The agent uses this deprecated operation, which does not count as coverage.
    Deprecated(String),
    /// A request that matches no operation, and the reason.
    Unmatched(String, &'static str),
}

impl LiveCoverage {
    /// Watches user agents that contain `agent`. `coverage` is the existing coverage by other tests.
    pub fn new(coverage: Vec<OperationCoverage>, agent: &str) -> Self {
        let routes = coverage.iter().map(|row| {
            let method = Method::named(&row.method.to_lowercase()).unwrap_or(Method::Get);
            (method, row.path.as_str())
        });
        let built_in_operations = all_built_in().into_iter().map(|built_in| built_in.operation);
        let deprecated: Vec<Operation> =
            built_in_operations.filter(|operation| operation.deprecated).collect();
        let router =
            Router::from_routes(routes.chain(
                deprecated.iter().map(|operation| (operation.method, operation.path.as_str())),
            ));
        let used = BTreeSet::new();
        let unmatched = BTreeSet::new();
        Self { router, coverage, deprecated, agent: agent.to_owned(), events: 0, used, unmatched }
    }

    /// Reads whole log lines, or event lists from an audit webhook.
    ///
    /// # Errors
    /// If the input has invalid lines and no audit event.
    pub fn read(&mut self, lines: &[u8]) -> Result<Vec<CoverageUpdate>, LineError> {
        let summary = summarize_block(&self.router, None, lines, 0);
        if let (0, Some((_, problem))) = (summary.events, summary.problems.first()) {
            return Err(*problem);
        }
        self.events += summary.events;
        let mut updates = Vec::new();
        for (key, _) in &summary.keys {
            if !summary.interner.text(key.agent).contains(&self.agent) {
                continue;
            }
            match key.operation {
                Ok(index) if self.used.insert(index) => {
                    updates.push(match index.checked_sub(self.coverage.len()) {
                        Some(index) => {
                            CoverageUpdate::Deprecated(self.deprecated[index].name.clone())
                        }
                        None => CoverageUpdate::Uses(Box::new(self.coverage[index].clone())),
                    });
                }
                Err((miss, request)) => {
                    let request = summary.interner.text(request);
                    if self.unmatched.insert(request.to_owned()) {
                        updates.push(CoverageUpdate::Unmatched(request.to_owned(), miss.reason()));
                    }
                }
                Ok(_) => {}
            }
        }
        Ok(updates)
    }

    /// How many events were read, of all user agents.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Whether the user agent has sent any request.
    pub fn has_seen_agent(&self) -> bool {
        !self.used.is_empty() || !self.unmatched.is_empty()
    }

    /// Counts stable operations: `[covered before, newly covered by this test, total]`.
    pub fn stable_operation_counts(&self) -> [usize; 3] {
        let stable = || self.coverage.iter().enumerate().filter(|(_, row)| row.is_stable());
        let before = stable().filter(|(_, row)| row.tested).count();
        let newly_covered =
            stable().filter(|(index, row)| !row.tested && self.used.contains(index)).count();
        [before, newly_covered, stable().count()]
    }
}
