//! Fuzzes parsing logs from any tool, both whole and byte by byte, and the output of probe pods.

use std::io::{self, Read};
use std::time::Duration;

use multibeam_conformance::log::Log;
use multibeam_probe::{CheckTracker, Node, ProbeTopology, describe_inconclusive, diagnose};
use serde_json::json;

/// Yields one byte per read.
struct OneByteReader<'a>(&'a [u8]);

impl Read for OneByteReader<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = out.len().min(1);
        (&mut self.0).read(&mut out[..count])
    }
}

/// Parses the data as the output of the probe's client pod, and as pod events.
fn probe(data: &[u8]) {
    let node = Node { name: "a".to_owned(), addresses: Vec::new(), service: Err(String::new()) };
    let api = ([10, 0, 0, 1], 443).into();
    let topology = ProbeTopology { nodes: vec![node], api, dns: None, domain: "d".to_owned() };
    let mut tracker = CheckTracker::new(topology, Duration::from_secs(1));
    let status =
        json!({"podIPs": [{"ip": "10.1.0.1"}], "containerStatuses": [{"state": {"running": {}}}]});
    let pods =
        ["client-0", "server-0"].map(|name| json!({"metadata": {"name": name}, "status": status}));
    let events = serde_json::from_slice(data).unwrap_or_default();
    tracker.update_from_pods(&json!({"items": pods}), &events, &[]);
    let round = tracker.next_round(0).expect("both pods run");
    tracker.record_round_output(round, &String::from_utf8_lossy(data), Duration::from_secs(2));
    let observations = tracker.observations();
    let _ = (diagnose(&observations), describe_inconclusive(&observations));
}

pub(crate) fn check(data: &[u8]) -> bool {
    probe(data);
    let whole = Log::read(data);
    let bytewise = Log::read(OneByteReader(data));
    let Ok(log) = whole else { return false };
    assert!(log.specs.values().all(|mention| (1..=log.lines).contains(&mention.line)));
    // The first bytes of a log determine its encoding, and they too may arrive in separate reads.
    if let Ok(bytewise) = bytewise {
        assert_eq!(log, bytewise);
    }
    !log.specs.is_empty()
}
