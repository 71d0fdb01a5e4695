use std::fs;
use std::io::Write as _;

use multibeam_conformance::MinorRelease;

use super::open::{decompress, open_decoded};
use super::*;
use crate::matching::Router;
use crate::operations::built_in;

fn event(number: usize) -> String {
    format!(
        "{{\"kind\":\"Event\",\"apiVersion\":\"audit.k8s.io/v1\",\"auditID\":\"{number}\",\"verb\":\"get\",\
         \"requestURI\":\"/api/v1/namespaces/a/pods/p{number}\",\"userAgent\":\"kubectl/v1.36.2\"}}\n"
    )
}

/// Parses a log. Returns its event count, its errors with their line numbers, and whether it was read to the end.
fn parse_bytes(bytes: &[u8]) -> (u64, Vec<(u64, LineError)>, bool) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    fs::write(&path, bytes).unwrap();
    let router = Router::new(&built_in(MinorRelease::new(1, 36)));
    let (mut events, mut lines, mut problems) = (0, 0, Vec::new());
    let Ok((_, input)) = open_decoded(Box::new(fs::File::open(&path).unwrap())) else {
        return (0, Vec::new(), false);
    };
    let summarize = |text: &[u8], too_long| summarize_block(&router, None, text, too_long);
    let ended = parse_log_in_parallel::<_, ()>(input, summarize, |digest| {
        events += digest.events;
        problems.extend(digest.problems.iter().map(|(line, problem)| (lines + line, *problem)));
        lines += digest.lines;
        Ok(())
    });
    (events, problems, ended.unwrap().is_ok())
}

fn gzip(text: &str) -> Vec<u8> {
    let mut out = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    out.write_all(text.as_bytes()).unwrap();
    out.finish().unwrap()
}

#[test]
fn all_log_formats_give_the_same_result() {
    let events: Vec<String> = (0..5000).map(event).collect();
    let lines = events.concat();
    let list = format!("{{\"kind\":\"EventList\",\"items\":[{}]}}", events.join(","));
    // As in the lists that API servers send.
    let list = list.replace("\"kind\":\"Event\",\"apiVersion\":\"audit.k8s.io/v1\",", "");
    let spread = list.replace(',', ",\n  ");
    let short = format!("{{\"items\":[{},{}]}}\n", event(1).trim_end(), event(2).trim_end());
    assert_eq!(parse_bytes(short.as_bytes()), (2, vec![], true));
    for text in [&lines, &list, &spread, &lines.replace(',', " ,\n ")] {
        assert_eq!(parse_bytes(text.as_bytes()), (5000, vec![], true), "{}", &text[..200]);
        assert_eq!(parse_bytes(&gzip(text)), (5000, vec![], true));
        assert_eq!(
            parse_bytes(&zstd::encode_all(text.as_bytes(), 1).unwrap()),
            (5000, vec![], true)
        );
    }
    let (first, second) = lines.split_at(lines.find("\n{").unwrap() + 1);
    assert_eq!(
        parse_bytes(&[gzip(first), gzip(second)].concat()),
        (5000, vec![], true),
        "two members"
    );
    assert_eq!(parse_bytes(b""), (0, vec![], true));
}

#[test]
fn logs_are_read_as_windows_and_pzstd_write_them() {
    let lines = [event(1), event(2)].concat();
    let list = format!("{{\"items\":[{},{}]}}", event(1), event(2));
    for text in [lines, list] {
        let marked = format!("\u{feff}{text}");
        let units = || marked.encode_utf16();
        let skipped = [0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 7];
        for bytes in [
            marked.clone().into_bytes(),
            gzip(&marked),
            units().flat_map(u16::to_le_bytes).collect(),
            units().flat_map(u16::to_be_bytes).collect(),
            [&skipped[..], &zstd::encode_all(text.as_bytes(), 1).unwrap()].concat(),
        ] {
            assert_eq!(parse_bytes(&bytes), (2, vec![], true), "{:?}", &bytes[..4]);
        }
    }
    let error = decompress(Box::new(&b"\xfd7zXZ\0"[..])).err().unwrap();
    assert!(error.to_string().contains("found xz"), "{error}");
}

#[test]
fn broken_lines_are_reported_and_the_rest_is_counted() {
    let other = "{\"kind\":\"Event\",\"apiVersion\":\"v1\"}\n";
    let [first, second, third] = [1, 2, 3].map(event);
    let text = format!("{first}I1218 a log line\n{other}{second}\n{}", &third[..50]);
    let problems = vec![(1, LineError::Syntax), (2, LineError::Other), (5, LineError::Cut)];
    assert_eq!(parse_bytes(text.as_bytes()), (2, problems, true));
    assert_eq!(parse_bytes(format!("[INFO] hello\n{first}").as_bytes()).0, 1);
    let large = second.replace("kubectl", &"x".repeat(6 << 20));
    assert_eq!(
        parse_bytes(format!("{first}{large}?\n{third}").as_bytes()),
        (3, vec![(2, LineError::Syntax)], true)
    );
    let truncated = format!("{}\n{second}", &first[..50]);
    assert_eq!(parse_bytes(truncated.as_bytes()), (1, vec![(0, LineError::Cut)], true));
}

#[test]
fn a_truncated_archive_yields_its_readable_events() {
    let text: String = (0..50_000).map(event).collect();
    let whole = gzip(&text);
    let (events, problems, ended) = parse_bytes(&whole[..whole.len() / 2]);
    assert!((10_000..50_000).contains(&events), "{events}");
    assert!(!ended && problems.len() <= 1, "{problems:?}");
    assert!(!parse_bytes(&whole[..7]).2, "not even its head");
}
