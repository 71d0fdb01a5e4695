//! What a suite process reports: read, and rendered into the files of a target.

use bytes::Bytes;
use multibeam_ginkgo::protocol;
use multibeam_ginkgo::render::{Dialect, MemorySource, console, json, junit};
use multibeam_ginkgo::report::cut::Cutter;
use multibeam_ginkgo::report::{Report, SpecReport, SpecSummary, SuiteHeader, parse_reports};
use multibeam_ginkgo::version::Version;

pub(crate) fn check(data: &[u8]) -> bool {
    let mut is_read = false;
    for path in ["/did-run", "/suite-did-end", "/before-suite-completed"] {
        let request = protocol::Request::parse("POST", path, Bytes::copy_from_slice(data));
        is_read |= matches!(request, Ok(protocol::Request::BeforeSuiteCompleted(_)));
        if let Ok(protocol::Request::SuiteDidEnd(report)) = request {
            let _ = report.spec_reports();
        }
    }
    for mut cutter in [Cutter::of_spec(1 << 16), Cutter::of_suite(1 << 16)] {
        let _ = cutter.push(data);
    }
    let begin = Bytes::copy_from_slice(data);
    let _ = protocol::Peer::default().read("POST", "/suite-will-begin", begin);
    let _ = multibeam_ginkgo::cover::merge(&[&String::from_utf8_lossy(data)]);
    if let Ok(report) = SpecReport::parse(data) {
        let _ = (report.labels(), report.component_sem_ver_constraints());
        assert!(SpecSummary::parse(data).is_ok());
        is_read |= render(MemorySource::new(SuiteHeader::default(), [data.to_vec()]));
    }
    if let Ok(report) = Report::parse(data) {
        is_read |= render(MemorySource::try_from(report));
    }
    for report in parse_reports(data).into_iter().flatten() {
        is_read |= render(MemorySource::try_from(report));
    }
    is_read
}

fn render<E>(source: Result<MemorySource, E>) -> bool {
    let Ok(source) = source else { return false };
    let mut out = Vec::new();
    for dialect in [Dialect::OLDEST, Version::new(2, 99, 0)].map(Dialect::new) {
        let _ = junit::write(&source, dialect, &mut out);
        let _ = console::write(&source, dialect, &mut out);
    }
    let _ = json::write(&source, &mut out);
    true
}
