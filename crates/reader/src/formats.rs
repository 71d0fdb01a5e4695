//! Detects the format of a test result file.
//!
//! Formats are recognised mainly by content: XML with a `<testsuite>`, a Ginkgo JSON report, the events of
//! `go test -json`, and the JSON reports of a few other tools. A file with other content is skipped, unless its name promises results, as `junit_01.xml` does:
//! then it is an error. Files may be in UTF-8 or UTF-16.

pub(crate) mod counts;
pub(crate) mod ginkgo;
pub(crate) mod go;
pub(crate) mod junit;
pub(crate) mod manual;
pub(crate) mod message;
pub(crate) mod prow;

use std::io::{self, BufRead, BufReader, Cursor, Read};

use encoding_rs_io::DecodeReaderBytesBuilder;
use multibeam_files::{Gzip, read_head};
use multibeam_run_format::layout::{E2E_LOG, REPORT_JSON};

/// How many leading bytes are used to detect the format.
const HEAD_BYTES: u64 = 16 << 10;

/// How many leading bytes are used if Go prints module downloads before its first event.
const LONG_HEAD_BYTES: u64 = 1 << 20;

/// The detected format of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Junit,
    Ginkgo,
    Go,
    /// `e2e.log`
    Log,
    /// Prow's `started.json`
    ProwStarted,
    /// Prow's `finished.json`
    ProwFinished,
    /// Unsupported results: the name of their format, or their root element.
    Unsupported(String),
    /// The JSON report of a tool such as Jest.
    Counts(&'static counts::Tool),
    /// The record in an export of Multibeam.
    Export,
    Unrelated,
}

/// Whether a file with this name should be inspected.
pub(crate) fn may_be_results(name: &str) -> bool {
    let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
    let extensions = ["xml", "json", "jsonl", "ndjson", "out", "log", "txt", "trx", "tap"];
    extensions.iter().any(|candidate| candidate.eq_ignore_ascii_case(extension))
        || gzipped_report_name(name).is_some()
}

/// The name of a compressed file after unpacking, if that may be a report.
fn gzipped_report_name(name: &str) -> Option<&str> {
    name.strip_suffix(".gz").filter(|name| name.ends_with(".xml") || name.ends_with(".json"))
}

/// Whether only result files have this name, so that other content means corruption.
pub(crate) fn is_reserved_result_name(name: &str) -> bool {
    let is_junit = name == "junit.xml" || name.starts_with("junit_") || name.starts_with("TEST-");
    is_junit && name.ends_with(".xml") || name == E2E_LOG
}

/// Whether Kubernetes' CI jobs give this name to a result file.
pub(crate) fn is_kubernetes_result_name(name: &str) -> bool {
    name.starts_with("junit") && name.ends_with(".xml") || ["test.xml", E2E_LOG].contains(&name)
}

/// Detects a file's format, and returns its content as UTF-8. If the user named the file, its extension is trusted.
pub(crate) fn detect_and_decode<R: Read>(
    name: &str,
    is_named_by_user: bool,
    input: R,
) -> io::Result<(Format, impl BufRead + use<R>)> {
    let mut input =
        DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input);
    let mut head = read_head(&mut input, HEAD_BYTES)?;
    let is_download = |line: &str| line.starts_with("go: ");
    if String::from_utf8_lossy(&head).lines().nth_back(1).is_some_and(is_download) {
        head.extend(read_head(&mut input, LONG_HEAD_BYTES - HEAD_BYTES)?);
    }
    let detect = |name: &str, head: &[u8]| {
        let expects_results = is_named_by_user || is_reserved_result_name(name);
        detect_format(&name.to_ascii_lowercase(), expects_results, &String::from_utf8_lossy(head))
    };
    let format = match gzipped_report_name(name) {
        Some(name) => {
            // The stream ends early, because this is only its head.
            let mut unpacked = Vec::new();
            let _ = Gzip::new(&head[..]).take(HEAD_BYTES).read_to_end(&mut unpacked);
            match detect(name, &unpacked) {
                Format::Unrelated => Format::Unrelated,
                _ => Format::Unsupported("gzip".to_owned()),
            }
        }
        None => detect(name, &head),
    };
    // Blank out the XML declaration, whose encoding is wrong after transcoding.
    if head.starts_with(b"<?xml")
        && let Some(end) = head.iter().position(|byte| *byte == b'>')
    {
        head[..=end].iter_mut().filter(|byte| **byte != b'\n').for_each(|byte| *byte = b' ');
    }
    Ok((format, BufReader::new(Cursor::new(head).chain(input))))
}

/// Decides the format from a file's lower-case name and its first bytes. With `expects_results`, unrecognised XML is
/// treated as JUnit, and unrecognised JSON as a Ginkgo report, so that parsing reports the error.
fn detect_format(name: &str, expects_results: bool, head: &str) -> Format {
    let head = head.trim_start();
    let is_event = |line: &str| line.starts_with('{') && go::is_event(line);
    let is_report = head.starts_with('[')
        && ["\"SuitePath\"", "\"SuiteDescription\"", "\"SuiteSucceeded\"", "\"SpecReports\""]
            .iter()
            .any(|key| head.contains(key));
    let is_cucumber = head.starts_with('[')
        && ["\"elements\":", "\"keyword\":", "\"steps\":"].iter().all(|key| head.contains(key));
    match name {
        "started.json" => return Format::ProwStarted,
        "finished.json" => return Format::ProwFinished,
        crate::exported::FILE_NAME => return Format::Export,
        _ => {}
    }
    if name.ends_with(".trx") {
        Format::Unsupported("TRX".to_owned())
    } else if name.ends_with(".tap") {
        Format::Unsupported("TAP".to_owned())
    } else if name.ends_with(".xml") || expects_results && head.starts_with('<') {
        if expects_results {
            return Format::Junit;
        }
        match root_element(head) {
            Some("testsuites" | "testsuite") => Format::Junit,
            Some(root) if has_other_results(root, head) => Format::Unsupported(format!("<{root}>")),
            None if ["junit", "test", "result", "report"]
                .iter()
                .any(|word| name.contains(word)) =>
            {
                Format::Junit
            }
            _ => Format::Unrelated,
        }
    } else if is_report {
        Format::Ginkgo
    } else if head.lines().any(is_event) {
        Format::Go
    } else if name == E2E_LOG {
        Format::Log
    } else if name.ends_with(".json") && is_cucumber {
        Format::Unsupported("Cucumber".to_owned())
    } else if name.ends_with(".json")
        && let Some(tool) = counts::detect(head)
    {
        Format::Counts(tool)
    } else if name.ends_with(".json") && expects_results
        || name == REPORT_JSON && matches!(head.trim_end(), "" | "[" | "[{")
    {
        Format::Ginkgo
    } else {
        Format::Unrelated
    }
}

/// Whether XML with a non-JUnit root holds test results, rather than configuration that uses the same elements.
fn has_other_results(root: &str, head: &str) -> bool {
    match root {
        // NUnit 2 and 3, xUnit.net, Visual Studio, and TestNG
        "test-results" | "test-run" | "assemblies" | "TestRun" | "testng-results" => true,
        // Catch2, doctest, and Boost
        "Catch" | "Catch2TestRun" | "doctest" | "TestLog" => true,
        // xUnit.net 1. Maven's assembly descriptors have the same root, but no `total`.
        "assembly" => head.contains(" total="),
        // Robot Framework. Robot description (URDF) files have the same root, but no `generator`.
        "robot" => head.contains(" generator="),
        // CTest
        "Site" => head.contains("<Testing>"),
        // `<testsuite>` alone is not enough, because PHPUnit's configuration file has it too.
        _ => {
            head.contains("<testsuite") && (head.contains("<testcase") || head.contains(" tests="))
        }
    }
}

/// The name of the first element, without its prefix; `None` if the text has none, or ends within it.
fn root_element(mut text: &str) -> Option<&str> {
    loop {
        text = text.split_once('<')?.1;
        if let Some(comment) = text.strip_prefix("!--") {
            text = comment.split_once("-->")?.1;
        } else if !text.starts_with(['?', '!']) {
            let (name, _) = text.split_once(|c: char| c.is_whitespace() || c == '>' || c == '/')?;
            return name.rsplit(':').next();
        }
    }
}
