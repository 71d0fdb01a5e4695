//! Tests that reading a 500 MB file takes less than 50 MB of memory. The files are generated on the fly, in pieces
//! larger than any buffer.

use std::io::{self, Read};

use multibeam_conformance::junit::Junit;
use multibeam_conformance::log::Log;
use multibeam_fixtures::process::{peak_kib, ran_in_child};

const SPECS: usize = 500;
/// Bytes that each spec writes.
const OUTPUT: usize = 1_000_000;
/// The minimum size of each file.
const BYTES: usize = SPECS * OUTPUT;
const LIMIT_KIB: u64 = 48 * 1024;

/// A reader that generates its content piece by piece, on demand.
struct GeneratedReader<F> {
    make: F,
    next: usize,
    piece: Vec<u8>,
    offset: usize,
    bytes_read: usize,
}

impl<F: Fn(usize) -> Option<String>> GeneratedReader<F> {
    fn new(make: F) -> Self {
        Self { make, next: 0, piece: Vec::new(), offset: 0, bytes_read: 0 }
    }
}

impl<F: Fn(usize) -> Option<String>> Read for GeneratedReader<F> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.offset == self.piece.len() {
            let Some(piece) = (self.make)(self.next) else { return Ok(0) };
            (self.piece, self.offset, self.next) = (piece.into_bytes(), 0, self.next + 1);
        }
        let count = out.len().min(self.piece.len() - self.offset);
        out[..count].copy_from_slice(&self.piece[self.offset..self.offset + count]);
        self.offset += count;
        self.bytes_read += count;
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
    let mut input = GeneratedReader::new(junit);
    let read = Junit::read(&mut input).unwrap();
    assert_eq!(read.cases.len(), SPECS);
    assert!(input.bytes_read > BYTES, "{} bytes", input.bytes_read);
    let mut input = GeneratedReader::new(log);
    let read = Log::read(&mut input).unwrap();
    assert_eq!(read.specs.len(), SPECS);
    assert_eq!(read.summary.unwrap().counts.unwrap().passed, SPECS as u64);
    assert!(input.bytes_read > BYTES, "{} bytes", input.bytes_read);
    let peak = peak_kib();
    assert!(peak < LIMIT_KIB, "the peak was {peak} KiB");
}
