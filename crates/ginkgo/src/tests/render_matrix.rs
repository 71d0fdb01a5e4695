//! The JUnit file for several targets has the same content as their own files.

use crate::render::{MatrixTarget, MemorySource, ReportDialect, junit, matrix_junit};
use crate::report::parse_reports;
use crate::tests::render_support::generate::report;
use crate::version::Version;

#[test]
fn a_matrix_file_has_the_suite_of_every_target_with_its_name() {
    let dialect = ReportDialect::new(Version::new(2, 34, 0));
    let sources: Vec<MemorySource> = (1..4)
        .map(|seed| report(seed, dialect.version()).to_string())
        .map(|json| parse_reports(json.as_bytes()).unwrap().remove(0))
        .map(|report| MemorySource::try_from(report).unwrap())
        .collect();
    let names = ["v1.36 / cilium", "v1.35 / <calico>", "v1.34"];
    let targets: Vec<_> = sources
        .iter()
        .zip(names)
        .map(|(source, name)| MatrixTarget { name, source, dialect })
        .collect();
    let mut matrix = Vec::new();
    matrix_junit(&targets, &mut matrix).unwrap();
    let matrix = String::from_utf8(matrix).unwrap();

    let mut suites = String::new();
    let mut tests = 0;
    for (source, name) in sources.iter().zip(["v1.36 / cilium", "v1.35 / &lt;calico&gt;", "v1.34"])
    {
        let mut target_junit = Vec::new();
        junit::write(source, dialect, &mut target_junit).unwrap();
        let target_junit = String::from_utf8(target_junit).unwrap();
        let start = target_junit.find("\n      <testsuite ").unwrap();
        let end = target_junit.find("\n  </testsuites>").unwrap();
        let prefix = format!("<testsuite name=\"[{name}] ");
        suites += &target_junit[start..end].replacen("<testsuite name=\"", &prefix, 1);
        tests += target_junit.matches("<testcase ").count();
    }
    let (head, rest) = matrix.split_once("\n      <testsuite ").unwrap();
    assert_eq!(format!("\n      <testsuite {rest}"), format!("{suites}\n  </testsuites>"));
    assert!(head.contains(&format!("<testsuites tests=\"{tests}\" ")), "{head}");
}
