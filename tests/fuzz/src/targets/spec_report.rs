//! Fuzzes parsing the spec reports of a suite process, and rendering them into a target's result files.

use bytes::Bytes;
use multibeam_ginkgo::protocol;
use multibeam_ginkgo::render::{MemorySource, ReportDialect, console, json, junit};
use multibeam_ginkgo::report::cut::ReportTruncator;
use multibeam_ginkgo::report::{
    NodeType, Report, SpecReport, SpecSummary, SuiteHeader, parse_reports,
};
use multibeam_ginkgo::spec::SpecState;
use multibeam_ginkgo::version::Version;

pub(crate) fn check(data: &[u8]) -> bool {
    let text = String::from_utf8_lossy(data);
    let mut is_accepted =
        multibeam_ginkgo::cover::merge(&[&text]).is_ok_and(|sum| sum.lines().count() > 1);
    for path in ["/did-run", "/suite-did-end", "/before-suite-completed"] {
        let request = protocol::Request::parse("POST", path, Bytes::copy_from_slice(data));
        match request {
            Ok(protocol::Request::SuiteDidEnd(report)) => _ = report.spec_reports(),
            // Any report has a state, but only this message has data.
            Ok(protocol::Request::BeforeSuiteCompleted(before)) => {
                is_accepted |= before.state == SpecState::Passed && text.contains(r#""Data":"#);
            }
            _ => {}
        }
    }
    for mut truncator in [ReportTruncator::of_spec(1 << 16), ReportTruncator::of_suite(1 << 16)] {
        let _ = truncator.push(data);
    }
    let body = Bytes::copy_from_slice(data);
    let _ = protocol::PeerProtocol::default().read("POST", "/suite-will-begin", body);
    if let Ok(report) = SpecReport::parse(data) {
        let _ = (report.labels(), report.component_sem_ver_constraints());
        assert!(SpecSummary::parse(data).is_ok());
        let is_rendered = render(MemorySource::new(SuiteHeader::default(), [data.to_vec()]));
        is_accepted |= is_rendered && report.leaf_node_type != NodeType::default();
    }
    for report in Report::parse(data).into_iter().chain(parse_reports(data).into_iter().flatten()) {
        let has_specs = !report.specs.is_empty();
        is_accepted |= render(MemorySource::try_from(report)) && has_specs;
    }
    is_accepted
}

fn render<E>(source: Result<MemorySource, E>) -> bool {
    let Ok(source) = source else { return false };
    let mut out = Vec::new();
    let mut is_written = json::write(&source, &mut out).is_ok();
    for dialect in [ReportDialect::OLDEST, Version::new(2, 99, 0)].map(ReportDialect::new) {
        is_written &= junit::write(&source, dialect, &mut out).is_ok();
        is_written &= console::write(&source, dialect, &mut out).is_ok();
    }
    is_written
}
