//! Real suites of every Ginkgo version speak RPC with the codec. Their own JSON report is the oracle.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::Stdio;

use bytes::BytesMut;

use crate::protocol::Answer;
use crate::protocol::rpc::{CONNECT_REQUEST, CONNECT_RESPONSE, Codec, NewerFieldsPolicy};
use crate::report::{SpecReport, parse_reports};
use crate::tests::render_support::{command, fixture, versions};

/// JSON without the indentation of a report file.
fn compact(json: &str) -> String {
    let line = |line: &str| match line.trim_start().split_once("\": ") {
        Some((key, value)) if !key.ends_with('\\') => format!("{key}\":{value}"),
        _ => line.trim_start().to_owned(),
    };
    json.lines().map(line).collect()
}

#[test]
fn slow_reports_match_ginkgos_json_and_round_trip() {
    for version in versions() {
        let directory = tempfile::tempdir().unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut suite = command(&fixture(version, "zoo.test"))
            .args([
                "-ginkgo.parallel.process=1",
                "-ginkgo.parallel.total=2",
                "-ginkgo.json-report=r.json",
            ])
            .arg(format!("-ginkgo.parallel.host={}", listener.local_addr().unwrap()))
            .envs([("ZOO_SLOW_MS", "1"), ("TZ", "America/St_Johns")])
            .current_dir(&directory)
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        let (mut stream, _) = listener.accept().unwrap();
        stream.set_nodelay(true).unwrap();
        stream.read_exact(&mut [0; CONNECT_REQUEST.len()]).unwrap();
        stream.write_all(CONNECT_RESPONSE).unwrap();
        // A worker learns this from the binary.
        let has_old_json = ["2.32.0", "2.33.0"].contains(&&*version.to_string());
        let fields =
            if has_old_json { NewerFieldsPolicy::Never } else { NewerFieldsPolicy::IfRecent };
        let mut codec = Codec::new(1 << 30, fields);
        let (mut input, mut chunk, mut groups, mut specs) =
            (BytesMut::new(), [0; 999], 0.., Vec::new());
        while let Ok(length @ 1..) = stream.read(&mut chunk) {
            input.extend_from_slice(&chunk[..length]);
            while let Some((call, body)) = codec.decode_call(&mut input).unwrap() {
                if call.path == "/did-run" {
                    specs.push(String::from_utf8(body.bytes.into()).unwrap());
                }
                let answer = match call.path {
                    "/counter" => Answer::counter(groups.next().unwrap()),
                    // The process gets its own reports as those of the others.
                    "/aggregated-nonprimary-procs-report" => {
                        Answer::Json(format!(r#"{{"SpecReports":[{}]}}"#, specs.join(",")).into())
                    }
                    _ => Answer::Ok,
                };
                let _ = stream.write_all(&codec.encode_answer(call, answer).unwrap());
            }
        }
        suite.wait().unwrap();
        let file = std::fs::read(directory.path().join("r.json")).unwrap();
        let written = parse_reports(&file).unwrap().remove(0).specs;
        let (original, returned) = written.split_at(written.len() / 2);
        assert!(original.len() > 100 && original.len() + 1 == specs.len(), "{version}");
        for ((original, returned), ours) in original.iter().zip(returned).zip(&specs) {
            assert_eq!(*ours, compact(original.get()), "{version}");
            // Go itself turns empty lists into none, and sorts the keys in the values of entries.
            let [original, returned] = [original, returned].map(|json| {
                let mut report = SpecReport::parse(json.get().as_bytes()).unwrap();
                report.report_entries.iter_mut().for_each(|entry| entry.value.as_json.clear());
                format!("{report:?}").replace("Some([])", "None")
            });
            assert_eq!(returned, original, "{version}");
        }
    }
}
