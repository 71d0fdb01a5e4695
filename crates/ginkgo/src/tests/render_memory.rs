//! A target with 2 GB of captured output is rendered in a fraction of that memory.

use std::convert::Infallible;
use std::io::{self, Write};

use multibeam_fixtures::process::{peak_kib, ran_in_child};

use crate::render::{ReportDialect, ReportSource, console, json, junit};
use crate::report::{SpecSummary, SuiteHeader};
use crate::version::Version;

const SPECS: usize = 2000;
const OUTPUT_BYTES_PER_SPEC: usize = 1 << 20;
const LIMIT_KIB: u64 = 150 * 1024;

/// Generates each report on demand.
struct SyntheticSource {
    suite: SuiteHeader,
    summaries: Vec<SpecSummary>,
}

impl SyntheticSource {
    fn new() -> Self {
        let summaries =
            (0..SPECS).map(|index| SpecSummary::parse(&report(index, "")).unwrap()).collect();
        Self { suite: SuiteHeader::default(), summaries }
    }
}

fn report(index: usize, output: &str) -> Vec<u8> {
    let (state, failure) = match index % 20 {
        0 => ("failed", r#","Failure":{"Message":"no","Location":{"FileName":"f.go"}}"#),
        _ => ("passed", ""),
    };
    format!(
        r#"{{"LeafNodeType":"It","LeafNodeText":"spec {index}","State":"{state}"{failure},
            "StartTime":"2026-01-01T00:00:00Z","EndTime":"2026-01-01T00:00:{:02}Z",
            "CapturedStdOutErr":"{output}","CapturedGinkgoWriterOutput":"written"}}"#,
        index % 60
    )
    .into_bytes()
}

impl ReportSource for SyntheticSource {
    type Error = Infallible;

    fn suite(&self) -> &SuiteHeader {
        &self.suite
    }

    fn len(&self) -> usize {
        self.summaries.len()
    }

    fn summary(&self, index: usize) -> &SpecSummary {
        &self.summaries[index]
    }

    fn load(&self, index: usize) -> Result<Vec<u8>, Self::Error> {
        let line = format!("{}<{index}>\\n", "x".repeat(4000));
        Ok(report(index, &line.repeat(OUTPUT_BYTES_PER_SPEC / line.len() + 1)))
    }
}

/// Counts the written bytes and discards them.
#[derive(Default)]
struct ByteCounter(u64);

impl Write for ByteCounter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += u64::try_from(bytes.len()).unwrap();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn slow_two_gigabytes_are_rendered_in_little_memory() {
    if ran_in_child() {
        return;
    }
    let source = SyntheticSource::new();
    let dialect = ReportDialect::new(Version::new(2, 34, 0));
    let written = std::thread::scope(|scope| {
        let run = |render: fn(&SyntheticSource, ReportDialect, &mut ByteCounter)| {
            let source = &source;
            scope.spawn(move || {
                let mut counter = ByteCounter::default();
                render(source, dialect, &mut counter);
                counter.0
            })
        };
        [
            run(|source, dialect, out| junit::write(source, dialect, out).unwrap()),
            run(|source, dialect, out| console::write(source, dialect, out).unwrap()),
            run(|source, _, out| json::write(source, out).unwrap()),
        ]
        .map(|thread| thread.join().unwrap())
    });
    let total_output = u64::try_from(SPECS * OUTPUT_BYTES_PER_SPEC).unwrap();
    assert!(written.iter().all(|&bytes| bytes >= total_output), "{written:?}");
    let peak = peak_kib();
    assert!(peak < LIMIT_KIB, "the peak was {peak} KiB");
}
