use multibeam_kubernetes::{ClusterFacts, Diagnosis};

use super::*;

fn sample_reports() -> Vec<ClusterCheckReport> {
    let finding = |severity, what: &str| Finding {
        check: "nodes",
        severity,
        what: what.to_owned(),
        why: "conformance needs two of them, and so do specs that spread pods".to_owned(),
        todo: "add a node".to_owned(),
    };
    let diagnosis = |findings| Diagnosis {
        findings,
        facts: ClusterFacts {
            git_version: "v1.36.2".to_owned(),
            nodes: Some(2),
            ..ClusterFacts::default()
        },
        suite_flags: vec!["--allowed-not-ready-nodes=1".to_owned()],
        has_gap: false,
    };
    let cluster = |name: &str, outcome| ClusterCheckReport {
        name: name.to_owned(),
        server: Some("https://e:1".to_owned()),
        outcome,
        unpulled: Vec::new(),
        probed: None,
    };
    let findings =
        vec![finding(Severity::Error, "1 of 2 nodes can run pods"), finding(Severity::Info, "x")];
    vec![
        cluster("east", Ok(diagnosis(findings))),
        cluster("west", Ok(diagnosis(vec![]))),
        cluster("north", Err(multibeam_support::error::Error::environment("connection refused"))),
    ]
}

#[test]
fn the_text_fits_the_terminal() {
    let mut out = Vec::new();
    write_findings_text(&mut out, &sample_reports(), Style::PLAIN, 50).unwrap();
    let expected = "\
east  v1.36.2, 2 nodes  not ready
  error    1 of 2 nodes can run pods
           conformance needs two of them, and so
           do specs that spread pods
           → add a node
  note     x
           conformance needs two of them, and so
           do specs that spread pods
           → add a node
west  v1.36.2, 2 nodes  ready
north
  error    connection refused
";
    assert_eq!(String::from_utf8(out).unwrap(), expected);
}

#[test]
fn a_cluster_with_an_inconclusive_check_is_not_called_ready() {
    for check in ["unprobed", "unseen"] {
        let mut west = sample_reports().remove(1);
        let (what, why, todo) = ("cannot tell".to_owned(), String::new(), String::new());
        let finding = Finding { check, severity: Severity::Warning, what, why, todo };
        west.outcome.as_mut().unwrap().add_findings([finding]);
        let mut out = Vec::new();
        write_findings_text(&mut out, &[west], Style::PLAIN, 50).unwrap();
        let out = String::from_utf8(out).unwrap();
        assert!(
            out.starts_with("west  v1.36.2, 2 nodes  inconclusive\n  warning  cannot tell"),
            "{out}"
        );
    }
}

#[test]
fn the_json_has_every_cluster() {
    let mut out = Vec::new();
    write_findings_json(&mut out, &sample_reports()).unwrap();
    let document: serde_json::Value = serde_json::from_slice(&out).unwrap();
    let clusters = document["clusters"].as_array().unwrap();
    assert_eq!((document["format"].as_u64(), clusters.len()), (Some(1), 3));
    assert_eq!(clusters[0]["findings"][0]["severity"], "error");
    assert_eq!(clusters[0]["suiteFlags"][0], "--allowed-not-ready-nodes=1");
    assert_eq!(clusters[2]["error"], "connection refused");
    assert!(clusters[2]["version"].is_null());
}
