//! Writes JUnit reports in two flavors: Ginkgo's complete report, and the abridged `junit_01.xml` of Kubernetes' test
//! framework. The abridged report omits timelines of passed and skipped specs, failure messages in attributes, and
//! labels in names. Its cases are sorted by full text and start time.

use std::io::{BufWriter, Write};

use super::location::format_component_constraints;
use super::printer::Printer;
use super::timeline::{self, TimelineDetail};
use super::xml::{XML_HEADER, XmlWriter};
use super::{RenderError, ReportDialect, ReportSource, failure, go_text, go_value, order, source};
use crate::report::{SpecReport, SuiteHeader, duration};
use crate::spec::{SpecState, full_text};

/// Writes Kubernetes' abridged JUnit report, one spec at a time. `dialect` is the Ginkgo version whose output is
/// reproduced.
///
/// # Errors
/// If a report cannot be loaded or read, or the output cannot be written.
pub fn write<S: ReportSource + ?Sized>(
    source: &S,
    dialect: ReportDialect,
    out: &mut impl Write,
) -> Result<(), RenderError> {
    write_as(JunitFlavor::Kubernetes, source, dialect, out)
}

/// Writes the file of Ginkgo's `--junit-report`, which leaves nothing out and keeps the order of the report.
///
/// # Errors
/// As [`write()`].
pub fn write_complete<S: ReportSource + ?Sized>(
    source: &S,
    dialect: ReportDialect,
    out: &mut impl Write,
) -> Result<(), RenderError> {
    write_as(JunitFlavor::Complete, source, dialect, out)
}

/// Which variant of the JUnit report to write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum JunitFlavor {
    /// Kubernetes' abridged JUnit report.
    Kubernetes,
    /// Ginkgo's full JUnit report.
    Complete,
}

fn write_as<S: ReportSource + ?Sized>(
    flavor: JunitFlavor,
    source: &S,
    dialect: ReportDialect,
    out: &mut impl Write,
) -> Result<(), RenderError> {
    let mut out = BufWriter::new(out);
    out.write_all(XML_HEADER.as_bytes())?;
    let mut xml = XmlWriter::new(&mut out);
    let counts = CaseCounts::new(source);
    open_testsuites_element(&mut xml, &counts, duration::seconds(source.suite().run_time))?;
    write_suite(&mut xml, source, dialect, "", flavor)?;
    xml.close("testsuites")?;
    out.flush()?;
    Ok(())
}

/// How many cases of each kind a suite has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct CaseCounts {
    pub(super) tests: usize,
    pub(super) pending: usize,
    pub(super) skipped: usize,
    pub(super) errors: usize,
    pub(super) failures: usize,
}

/// Opens the root element of a file; `seconds` is the sum of the times of all suites.
pub(super) fn open_testsuites_element<W: Write>(
    xml: &mut XmlWriter<W>,
    counts: &CaseCounts,
    seconds: f64,
) -> Result<(), RenderError> {
    let attributes = [
        ("tests", counts.tests.to_string()),
        ("disabled", (counts.pending + counts.skipped).to_string()),
        ("errors", counts.errors.to_string()),
        ("failures", counts.failures.to_string()),
        ("time", go_text::format_float(seconds)),
    ];
    Ok(xml.open("testsuites", &as_str_pairs(&attributes))?)
}

/// Writes a `<testsuite>`, with `prefix` before the name of the suite.
pub(super) fn write_suite<W: Write, S: ReportSource + ?Sized>(
    xml: &mut XmlWriter<W>,
    source: &S,
    dialect: ReportDialect,
    prefix: &str,
    flavor: JunitFlavor,
) -> Result<(), RenderError> {
    let suite = source.suite();
    let counts = CaseCounts::new(source);
    let attributes = [
        ("name", format!("{prefix}{}", suite.suite_description)),
        ("package", suite.suite_path.clone()),
        ("tests", counts.tests.to_string()),
        ("disabled", counts.pending.to_string()),
        ("skipped", counts.skipped.to_string()),
        ("errors", counts.errors.to_string()),
        ("failures", counts.failures.to_string()),
        ("time", go_text::format_float(duration::seconds(suite.run_time))),
        ("timestamp", suite.start_time.format_for_junit()),
    ];
    xml.open("testsuite", &as_str_pairs(&attributes))?;
    write_properties(xml, &suite_properties(suite, dialect))?;
    let order = match flavor {
        JunitFlavor::Kubernetes => order::junit_order(source, dialect),
        JunitFlavor::Complete => (0..source.len()).collect(),
    };
    for index in order {
        let spec = source::load_spec_report(source, index)?;
        write_case(xml, &suite.suite_description, &spec, dialect, flavor)?;
    }
    Ok(xml.close("testsuite")?)
}

fn as_str_pairs<'a>(pairs: &'a [(&'a str, String)]) -> Vec<(&'a str, &'a str)> {
    pairs.iter().map(|(name, value)| (*name, value.as_str())).collect()
}

fn write_properties<W: Write, N: AsRef<str>>(
    xml: &mut XmlWriter<W>,
    properties: &[(N, String)],
) -> Result<(), RenderError> {
    xml.open("properties", &[])?;
    for (name, value) in properties {
        xml.text_element("property", &[("name", name.as_ref()), ("value", value)], b"")?;
    }
    Ok(xml.close("properties")?)
}

fn suite_properties(suite: &SuiteHeader, dialect: ReportDialect) -> Vec<(&'static str, String)> {
    let config = &suite.suite_config;
    let bracketed = |items: &[String]| format!("[{}]", items.join(","));
    let mut properties = vec![
        ("SuiteSucceeded", suite.suite_succeeded.to_string()),
        ("SuiteHasProgrammaticFocus", suite.suite_has_programmatic_focus.to_string()),
        ("SpecialSuiteFailureReason", suite.special_suite_failure_reasons.join(",")),
        ("SuiteLabels", bracketed(&suite.suite_labels)),
    ];
    if dialect.has_semver_constraints() {
        properties.push(("SuiteSemVerConstraints", bracketed(&suite.suite_sem_ver_constraints)));
    }
    if dialect.has_component_constraints() {
        let components = format_component_constraints(suite.component_constraints());
        properties.push(("SuiteComponentSemVerConstraints", format!("[{components}]")));
    }
    properties.push(("RandomSeed", config.random_seed.to_string()));
    properties.push(("RandomizeAllSpecs", config.randomize_all_specs.to_string()));
    properties.push(("LabelFilter", config.label_filter.clone()));
    if dialect.has_semver_constraints() {
        properties.push(("SemVerFilter", config.sem_ver_filter.clone()));
    }
    properties.push(("FocusStrings", config.focus_strings.join(",")));
    properties.push(("SkipStrings", config.skip_strings.join(",")));
    properties.push(("FocusFiles", config.focus_files.join(";")));
    properties.push(("SkipFiles", config.skip_files.join(";")));
    properties.push(("FailOnPending", config.fail_on_pending.to_string()));
    if dialect.has_fail_on_empty() {
        properties.push(("FailOnEmpty", config.fail_on_empty.to_string()));
    }
    properties.push(("FailFast", config.fail_fast.to_string()));
    properties.push(("FlakeAttempts", config.flake_attempts.to_string()));
    properties.push(("DryRun", config.dry_run.to_string()));
    properties.push(("ParallelTotal", config.parallel_total.to_string()));
    properties.push(("OutputInterceptorMode", config.output_interceptor_mode.clone()));
    properties
}

fn write_case<W: Write>(
    xml: &mut XmlWriter<W>,
    classname: &str,
    spec: &SpecReport,
    dialect: ReportDialect,
    flavor: JunitFlavor,
) -> Result<(), RenderError> {
    let name = case_name(spec, dialect, flavor);
    let time = go_text::format_float(duration::seconds(spec.run_time));
    let state = spec.state.as_str();
    let mut attributes =
        vec![("name", name.as_str()), ("classname", classname), ("status", state), ("time", &time)];
    let owner = owner(spec);
    if !owner.is_empty() {
        attributes.push(("owner", owner));
    }
    xml.open("testcase", &attributes)?;
    write_outcome(xml, spec, flavor)?;
    if !spec.captured_std_out_err.is_empty() {
        xml.text_element("system-out", &[], spec.captured_std_out_err.as_bytes())?;
    }
    if flavor == JunitFlavor::Complete
        || !matches!(spec.state, SpecState::Passed | SpecState::Skipped)
    {
        let text = timeline_text(spec, dialect)?;
        if !text.is_empty() {
            xml.text_element("system-err", &[], &text)?;
        }
    }
    if dialect.has_entry_properties() && !spec.report_entries.is_empty() {
        let entries: Vec<_> = spec
            .report_entries
            .iter()
            .map(|entry| (&entry.name, go_value::as_json(&entry.value)))
            .collect();
        write_properties(xml, &entries)?;
    }
    Ok(xml.close("testcase")?)
}

/// The test case's name: `[It] full text`, followed by the labels (in the complete flavor only), and by any semantic
/// version constraints if the Ginkgo version supports them.
fn case_name(spec: &SpecReport, dialect: ReportDialect, flavor: JunitFlavor) -> String {
    let mut name = format!("[{}]", spec.leaf_node_type);
    let text = full_text(&spec.container_hierarchy_texts, &spec.leaf_node_text, dialect.version());
    if !text.is_empty() {
        name.push(' ');
        name.push_str(&text);
    }
    let labels = spec.labels();
    if flavor == JunitFlavor::Complete && !labels.is_empty() {
        name.push_str(&format!(" [{}]", labels.join(", ")));
    }
    let constraints = spec.sem_ver_constraints();
    if dialect.has_semver_constraints() && !constraints.is_empty() {
        name.push_str(&format!(" [{}]", constraints.join(", ")));
    }
    let components = spec.component_sem_ver_constraints();
    if dialect.has_component_constraints() && !components.is_empty() {
        name.push_str(&format!(" [{}]", format_component_constraints(components)));
    }
    name.trim().to_owned()
}

/// The value of the last `owner:` label that has no newline.
fn owner(spec: &SpecReport) -> &str {
    let mut owner = "";
    for label in spec.labels() {
        if let Some((prefix, name)) = label.split_at_checked("owner:".len())
            && prefix.eq_ignore_ascii_case("owner:")
            && !name.contains('\n')
        {
            owner = name;
        }
    }
    owner
}

fn write_outcome<W: Write>(
    xml: &mut XmlWriter<W>,
    spec: &SpecReport,
    flavor: JunitFlavor,
) -> Result<(), RenderError> {
    let message = match (flavor, spec.state) {
        (JunitFlavor::Kubernetes, _) => "",
        (JunitFlavor::Complete, SpecState::Panicked) => &spec.failure.forwarded_panic,
        (JunitFlavor::Complete, _) => &spec.failure.message,
    };
    match outcome(spec)? {
        Outcome::Passed => Ok(()),
        Outcome::Skipped(message) => {
            Ok(xml.text_element("skipped", &[("message", &message)], b"")?)
        }
        Outcome::Failed { element, kind, text } => {
            Ok(xml.text_element(element, &[("message", message), ("type", kind)], &text)?)
        }
    }
}

/// The outcome of a case in a JUnit file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// No `<skipped>`, `<failure>`, or `<error>` element.
    Passed,
    /// `<skipped>` with this message.
    Skipped(String),
    /// `<failure>` or `<error>`.
    Failed {
        /// The element's name.
        element: &'static str,
        /// The XML element's `type`.
        kind: &'static str,
        /// The XML element's text.
        text: Vec<u8>,
    },
}

/// The text of a case's `<system-err>`.
///
/// # Errors
/// If the timeline cannot be printed.
pub fn timeline_text(spec: &SpecReport, dialect: ReportDialect) -> Result<Vec<u8>, RenderError> {
    let mut printer = Printer::new(Vec::new());
    let items = timeline::items(spec, TimelineDetail::VeryVerbose);
    timeline::print(&mut printer, 0, spec, &items, TimelineDetail::VeryVerbose, dialect)?;
    Ok(printer.into_inner())
}

/// The name and outcome of a case, as [`write()`] writes them.
///
/// # Errors
/// If the failure cannot be printed.
pub fn case_name_and_outcome(
    spec: &SpecReport,
    dialect: ReportDialect,
) -> Result<(String, Outcome), RenderError> {
    Ok((case_name(spec, dialect, JunitFlavor::Kubernetes), outcome(spec)?))
}

fn outcome(spec: &SpecReport) -> Result<Outcome, RenderError> {
    // As in Ginkgo, "aborted" is counted as an error, but written as a failure.
    let (element, kind) = match spec.state {
        SpecState::Invalid | SpecState::Passed => return Ok(Outcome::Passed),
        SpecState::Pending => return Ok(Outcome::Skipped("pending".to_owned())),
        SpecState::Skipped => {
            let mut message = "skipped".to_owned();
            if !spec.failure.message.is_empty() {
                message.push_str(" - ");
                message.push_str(&spec.failure.message);
            }
            return Ok(Outcome::Skipped(message));
        }
        SpecState::Failed => ("failure", "failed"),
        SpecState::Timedout => ("failure", "timedout"),
        SpecState::Aborted => ("failure", "aborted"),
        SpecState::Interrupted => ("error", "interrupted"),
        SpecState::Panicked => ("error", "panicked"),
    };
    let mut printer = Printer::new(Vec::new());
    failure::print_full(&mut printer, 0, spec.state, &spec.failure, true)?;
    let mut text = printer.into_inner();
    if !spec.additional_failures.is_empty() {
        text.extend_from_slice(
            b"\nThere were additional failures detected after the initial failure. \
              These are visible in the timeline\n",
        );
    }
    Ok(Outcome::Failed { element, kind, text })
}

impl CaseCounts {
    pub(super) fn new<S: ReportSource + ?Sized>(source: &S) -> Self {
        let mut counts = Self { tests: source.len(), ..Self::default() };
        for index in 0..source.len() {
            match source.summary(index).state {
                SpecState::Skipped => counts.skipped += 1,
                SpecState::Pending => counts.pending += 1,
                SpecState::Failed | SpecState::Timedout => counts.failures += 1,
                SpecState::Interrupted | SpecState::Aborted | SpecState::Panicked => {
                    counts.errors += 1;
                }
                SpecState::Invalid | SpecState::Passed => {}
            }
        }
        counts
    }

    pub(super) fn add(&mut self, other: Self) {
        self.tests += other.tests;
        self.pending += other.pending;
        self.skipped += other.skipped;
        self.errors += other.errors;
        self.failures += other.failures;
    }
}
