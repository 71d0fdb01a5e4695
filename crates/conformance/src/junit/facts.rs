//! Summarizes a JUnit file for verification: counts all cases, and keeps those that ran or are conformance tests.

use std::io::Read;

use super::{Case, CaseState, Header, JunitError, JunitItem, JunitReader};
use crate::catalog::CONFORMANCE_TAG;
use crate::limits::{MAX_SUITES, MAX_TOTAL_NAME_BYTES};

/// The parts of a JUnit file that the verification rules need.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Junit {
    /// The root's counters.
    pub root: Header,
    /// The suites.
    pub suites: Vec<SuiteFacts>,
    /// The cases that ran or are conformance tests, in the order of the file.
    pub cases: Vec<Case>,
}

/// The summary of a `<testsuite>`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SuiteFacts {
    /// The counters in its header.
    pub header: Header,
    /// The actual counts of its cases, which may differ from the header.
    pub counted: JunitCaseCounts,
    /// Properties: name, value, and line.
    pub properties: Vec<(String, String, u64)>,
}

/// How many cases there are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct JunitCaseCounts {
    /// All cases.
    pub tests: u64,
    /// Cases with a failure.
    pub failures: u64,
    /// Cases with an error.
    pub errors: u64,
    /// Cases marked as pending.
    pub pending: u64,
    /// Cases that were skipped.
    pub skipped: u64,
}

impl Junit {
    /// Reads a file to its end.
    ///
    /// # Errors
    /// If the CNCF's bot could not parse the file.
    pub fn read(input: impl Read) -> Result<Self, JunitError> {
        let mut reader = JunitReader::new(input);
        let mut junit = Self::default();
        let mut kept_bytes = 0;
        while let Some(item) = reader.next_item()? {
            match item {
                JunitItem::Root(header) => junit.root = header,
                JunitItem::Suite(header) => {
                    if junit.suites.len() >= MAX_SUITES {
                        let description = format!("more than {MAX_SUITES} suites");
                        return Err(JunitError::Limit { line: header.line, what: description });
                    }
                    junit.suites.push(SuiteFacts { header, ..SuiteFacts::default() });
                }
                JunitItem::Property { name, value, line } => {
                    kept_bytes += name.len() + value.len();
                    check_byte_limit(kept_bytes, line)?;
                    if let Some(suite) = junit.suites.last_mut()
                        && suite.properties.len() < MAX_SUITES
                    {
                        suite.properties.push((name, value, line));
                    }
                }
                JunitItem::Case(case) => {
                    if let Some(suite) = junit.suites.last_mut() {
                        suite.count(&case);
                    }
                    if case.state.ran() || case.is_conformance() {
                        kept_bytes += case.name.len();
                        check_byte_limit(kept_bytes, case.line)?;
                        junit.cases.push(case);
                    }
                }
            }
        }
        Ok(junit)
    }

    /// The first property with this name in any suite, with its line.
    pub fn property(&self, name: &str) -> Option<(&str, u64)> {
        let properties = self.suites.iter().flat_map(|suite| &suite.properties);
        let mut matching = properties.filter(|(key, ..)| key == name);
        matching.next().map(|(_, value, line)| (value.as_str(), *line))
    }
}

fn check_byte_limit(kept_bytes: usize, line: u64) -> Result<(), JunitError> {
    if kept_bytes <= MAX_TOTAL_NAME_BYTES {
        return Ok(());
    }
    Err(JunitError::Limit {
        line,
        what: format!("more than {MAX_TOTAL_NAME_BYTES} bytes of names"),
    })
}

impl SuiteFacts {
    fn count(&mut self, case: &Case) {
        let counts = &mut self.counted;
        counts.tests += 1;
        match case.state {
            CaseState::Passed => {}
            CaseState::Failed => counts.failures += 1,
            CaseState::Error => counts.errors += 1,
            CaseState::Pending => counts.pending += 1,
            CaseState::Skipped => counts.skipped += 1,
        }
    }
}

impl Case {
    /// Whether the CNCF's bot regards the case as a conformance test.
    pub fn is_conformance(&self) -> bool {
        self.name.contains(CONFORMANCE_TAG)
    }

    /// Whether the case is a spec, and not a suite node such as `BeforeSuite`.
    pub fn is_spec(&self) -> bool {
        is_spec(&self.name)
    }

    /// The name that the CNCF's bot looks up in the list of required tests. The `[It] ` prefix is removed. Some tools
    /// escape names twice, so leftover entities such as `&#39;` are decoded.
    pub fn conformance_name(&self) -> String {
        conformance_name(&self.name)
    }
}

/// Whether a case with this name is a spec, and not a suite node such as `BeforeSuite`.
pub fn is_spec(name: &str) -> bool {
    let tag = name.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    !tag.is_some_and(|(tag, _)| multibeam_ginkgo::report::NodeType::from_word(tag).is_suite_level())
}

/// Converts the name of a JUnit case to the form that the list of required tests uses.
pub fn conformance_name(name: &str) -> String {
    let name = name.strip_prefix("[It] ").unwrap_or(name);
    if !name.contains(['&', '\'']) {
        return name.to_owned();
    }
    let name = name.replace("&#39;", "'").replace("&#34;", "\"").replace("&gt;", ">");
    name.replace("'cat /tmp/health'", "\"cat /tmp/health\"")
}
