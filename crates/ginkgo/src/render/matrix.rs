//! Writes one JUnit file for a test matrix. Each cell of the matrix is a target.

use std::io::{BufWriter, Write};

use super::junit::{CaseCounts, JunitFlavor, open_testsuites_element, write_suite};
use super::xml::{XML_HEADER, XmlWriter};
use super::{RenderError, ReportDialect, ReportSource};
use crate::report::duration;

/// A target in the file for the whole matrix.
#[derive(Debug)]
pub struct MatrixTarget<'a, S: ?Sized> {
    /// Name of the target, which is printed in brackets before the name of its suite.
    pub name: &'a str,
    /// The target's merged report.
    pub source: &'a S,
    /// The report format of the Ginkgo version that the target's suite was built with.
    pub dialect: ReportDialect,
}

/// Writes a JUnit file with a `<testsuite>` for each target, called `[target] suite`. The counts and times
/// of the root are the sums of all targets, as in files that Ginkgo merges.
///
/// # Errors
/// If a report cannot be loaded or read, or the output cannot be written.
pub fn matrix_junit<S: ReportSource + ?Sized>(
    targets: &[MatrixTarget<'_, S>],
    out: &mut impl Write,
) -> Result<(), RenderError> {
    let mut counts = CaseCounts::default();
    let mut seconds = 0.0;
    for target in targets {
        counts.add(CaseCounts::new(target.source));
        seconds += duration::seconds(target.source.suite().run_time);
    }
    let mut out = BufWriter::new(out);
    out.write_all(XML_HEADER.as_bytes())?;
    let mut xml = XmlWriter::new(&mut out);
    open_testsuites_element(&mut xml, &counts, seconds)?;
    for target in targets {
        let prefix = format!("[{}] ", target.name);
        write_suite(&mut xml, target.source, target.dialect, &prefix, JunitFlavor::Kubernetes)?;
    }
    xml.close("testsuites")?;
    out.flush()?;
    Ok(())
}
