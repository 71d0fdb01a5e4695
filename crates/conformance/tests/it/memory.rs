//! Reading a file of 500 MB takes less than a tenth of that memory, which does not grow with the size of
//! the file. The files have pieces that are larger than any buffer, and are never completely on disk or in
//! memory.

use std::io::{self, Read};

use multibeam_conformance::junit::Junit;
use multibeam_conformance::log::Log;
use multibeam_fixtures::process::{peak_kib, ran_in_child};

const SPECS: usize = 500;
/// Bytes that each spec writes.
const OUTPUT: usize = 1_000_000;
/// Bytes that a file has at least.
const BYTES: usize = SPECS * OUTPUT;
const LIMIT_KIB: u64 = 48 * 1024;

/// Returns one piece after the other, and makes each when it is needed.
struct Pieces<F> {
    make: F,
    next: usize,
    piece: Vec<u8>,
    at: usize,
    given: usize,
}

impl<F: Fn(usize) -> Option<String>> Pieces<F> {
    fn new(make: F) -> Self {
        Self { make, next: 0, piece: Vec::new(), at: 0, given: 0 }
    }
}

impl<F: Fn(usize) -> Option<String>> Read for Pieces<F> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.at == self.piece.len() {
            let Some(piece) = (self.make)(self.next) else { return Ok(0) };
            (self.piece, self.at, self.next) = (piece.into_bytes(), 0, self.next + 1);
        }
        let count = out.len().min(self.piece.len() - self.at);
        out[..count].copy_from_slice(&self.piece[self.at..self.at + count]);
        self.at += count;
        self.given += count;
        Ok(count)
    }
}

fn junit(index: usize) -> Option<String> {
    let line =
        "x &lt;text&gt; of 100 bytes or so, as a spec writes it to its standard output &#34;&#xA;";
    Some(match index {
        0 => "<testsuites><testsuite>\n".to_owned(),
        index if index <= SPECS => format!(
            "<testcase name=\"[It] [sig-a] {index} [Conformance]\"><failure/><system-out>{}</system-out></testcase>\n",
            line.repeat(OUTPUT / line.len() + 1)
        ),
        index if index == SPECS + 1 => "</testsuite></testsuites>".to_owned(),
        _ => return None,
    })
}

fn log(index: usize) -> Option<String> {
    let line = "  I0101 00:00:00.000000 21 e2e.go:122] a line that some spec has written, and a version: 3\n";
    match index {
        index if index < SPECS => {
            // Some specs print a single line that is very long.
            let lines = if index % 50 == 7 {
                "x".repeat(OUTPUT)
            } else {
                line.repeat(OUTPUT / line.len() + 1)
            };
            Some(format!("• [0.1 seconds]\n[sig-a] {index} [Conformance]\n{lines}\n"))
        }
        index if index == SPECS => {
            Some(format!("SUCCESS! -- {SPECS} Passed | 0 Failed | 0 Pending | 0 Skipped\n"))
        }
        _ => None,
    }
}

#[test]
fn slow_large_files_are_read_in_little_memory() {
    if ran_in_child() {
        return;
    }
    let mut input = Pieces::new(junit);
    let read = Junit::read(&mut input).unwrap();
    assert_eq!(read.cases.len(), SPECS);
    assert!(input.given > BYTES, "{} bytes", input.given);
    let mut input = Pieces::new(log);
    let read = Log::read(&mut input).unwrap();
    assert_eq!(read.specs.len(), SPECS);
    assert_eq!(read.summary.unwrap().counts.unwrap().passed, SPECS as u64);
    assert!(input.given > BYTES, "{} bytes", input.given);
    let peak = peak_kib();
    assert!(peak < LIMIT_KIB, "the peak was {peak} KiB");
}
