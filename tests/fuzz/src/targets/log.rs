//! Fuzzes parsing logs from any tool, both whole and byte by byte, and the output of probe pods.

use std::io::{self, Read};
use std::time::Duration;

use multibeam_conformance::log::Log;
use multibeam_probe::{CheckTracker, Node, ProbeTopology, diagnose, doubts};
use serde_json::json;

/// Gives one byte at a time.
struct OneByteReader<'a>(&'a [u8]);

impl Read for OneByteReader<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = out.len().min(1);
        (&mut self.0).read(&mut out[..count])
    }
}

/// Takes the data as the output of a probe's pod, and as the events of its other one.
fn probe(data: &[u8]) {
    let node = Node { name: "a".to_owned(), addresses: Vec::new(), service: Err(String::new()) };
    let api = ([10, 0, 0, 1], 443).into();
    let site = ProbeTopology { nodes: vec![node], api, dns: None, domain: "d".to_owned() };
    let mut board = CheckTracker::new(site, Duration::from_secs(1));
    let status =
        json!({"podIPs": [{"ip": "10.1.0.1"}], "containerStatuses": [{"state": {"running": {}}}]});
    let pods =
        ["client-0", "server-0"].map(|name| json!({"metadata": {"name": name}, "status": status}));
    let events = serde_json::from_slice(data).unwrap_or_default();
    board.see_pods(&json!({"items": pods}), &events, &[]);
    let round = board.round(0).expect("both pods run");
    board.record_round_output(round, &String::from_utf8_lossy(data), Duration::from_secs(2));
    let seen = board.observations();
    let _ = (diagnose(&seen), doubts(&seen));
}

pub(crate) fn check(data: &[u8]) -> bool {
    probe(data);
    let whole = Log::read(data);
    let dripped = Log::read(OneByteReader(data));
    let Ok(log) = whole else { return false };
    assert!(log.specs.values().all(|mention| (1..=log.lines).contains(&mention.line)));
    // What a log begins with may come in pieces, too; only its first bytes tell the encoding.
    if let Ok(dripped) = dripped {
        assert_eq!(log, dripped);
    }
    !log.specs.is_empty()
}
