//! Fuzz seeds: files that users and other tools write.

use std::io;

use serde_json::json;

use super::suite::suite_report;

/// JSON, YAML, and XML with the secrets of the target `redact`.
const WITH_SECRETS: [&str; 3] = [
    r#"{"postgres":["hunter2\u0032"],"CapturedGinkgoWriterOutput":"hunter22","Offset":8}"#,
    "ä: 'hunter22' # postgres\nb: >\n  hunter%322\nc: [&d aHVudGVyMjI=, \"hunter22\"]\n",
    "<a b='hunter22'><!-- postgres -->hunter&#50;2<![CDATA[hunter22]]></a>",
];

/// An event, a list of events, requests, and an OpenAPI description.
pub(crate) const AUDIT: [&str; 4] = [
    r#"{"kind":"Event","apiVersion":"audit.k8s.io/v1","level":"Metadata","auditID":"1","stage":"ResponseComplete","requestURI":"/api/v1/namespaces","verb":"create","user":{"username":"system:serviceaccount:a:b"},"sourceIPs":["::1"],"userAgent":"e2e.test/v1.36.2 -- x","objectRef":{"resource":"namespaces","name":"a"},"responseStatus":{"code":201},"requestReceivedTimestamp":"2026-12-18T17:39:43.549373Z"}"#,
    r#"{"kind":"EventList","items":[{"apiVersion":"audit.k8s.io/v1","verb":"get","requestURI":"/apis/x.io/v1/namespaces/a/b/c/d"}]}"#,
    "get /api/v1/namespaces/a/pods/b%2Flog?x=1\nwatch /api/v1/watch/pods\nget /api/v1/nodes/n/proxy/HEAD",
    r#"{"info":{"version":"v1.36.2"},"paths":{"/api/v1/pods":{"get":{"operationId":"a","tags":["core_v1"]}}}}"#,
];

pub(crate) const JUNIT: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<testsuites tests="3" disabled="1" errors="0" failures="1" time="1.5">
  <testsuite name="a" tests="3" skipped="1" failures="1" timestamp="2026-01-01T00:00:00">
    <properties><property name="SkipStrings" value="a&#xA;b"></property></properties>
    <testcase name="[It] [sig-a] x &#34;y&#34; [Conformance]" status="passed" time="1"/>
    <testcase name="[It] [sig-a] z"><skipped message="pending"></skipped></testcase>
    <testcase name="[It] [sig-a] w"><failure message="no" type="failed">&lt;a&gt;</failure>
      <system-err><![CDATA[<testcase>]]></system-err></testcase>
  </testsuite>
</testsuites>
"#;

pub(crate) const LOG: &str = "\
  I0101 00:00:00.000000 21 e2e.go:109] e2e test version: v1.36.2
  I0101 00:00:00.000000 21 e2e.go:122] kube-apiserver version: v1.36.1
------------------------------
\u{1b}[38;5;10m• [0.1 seconds]\u{1b}[0m
2026-01-01T00:00:00.5Z [sig-a] x \"y\" [Conformance] [sig-a, Conformance]
------------------------------
• [FAILED] [0.1 seconds]
[sig-b] Pods [BeforeEach] should fail [Conformance]\r
S [SKIPPED] [0.000 seconds]
↺ [FLAKEY TEST - TOOK 2 ATTEMPTS TO PASS] [0.000 seconds]
FAIL! - one reason, another
1 Passed | 1 Failed | 1 Flaked | 0 Pending | 1 Skipped
";

const PRODUCT: &str = "vendor: V\nname: 'N'\nversion: \"1\"\ntype: installer\nlist: [a, {b: c}]\n";

/// A submission, plain and compressed.
pub(crate) fn archives() -> io::Result<Vec<Vec<u8>>> {
    let mut archive = tar::Builder::new(Vec::new());
    let directory = "v1.36/turbo";
    for (name, text) in [
        ("PRODUCT.yaml", PRODUCT),
        ("README.md", "how to log in with hunter22"),
        ("e2e.log", LOG),
        ("junit_01.xml", JUNIT),
        (&"long/".repeat(30), "behind a long name"),
    ] {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        archive.append_data(
            &mut header,
            format!("{directory}/{name}").trim_end_matches('/'),
            text.as_bytes(),
        )?;
    }
    let plain = archive.into_inner()?;
    let compressed = zstd::encode_all(&plain[..], 3)?;
    Ok(vec![plain, compressed])
}

/// Archives, and texts that contain secrets.
pub(crate) fn with_secrets() -> io::Result<Vec<Vec<u8>>> {
    Ok([archives()?, WITH_SECRETS.map(Vec::from).into()].concat())
}

/// JUnit, the output of `go test -json`, Sonobuoy's YAML, Prow's `finished.json`, checksums, and
/// Ginkgo's JSON.
pub(crate) fn results() -> Vec<Vec<u8>> {
    let event = |action| json!({"Action": action, "Package": "p", "Test": "TestA"}).to_string();
    let sonobuoy =
        "name: e2e\nstatus: failed\nitems:\n- {name: a, status: failed, details: {b: c}}\n";
    let go_test = ["run", "fail"].map(event).join("\n");
    let finished = r#"{"timestamp": 1767225600, "passed": false, "result": "FAILURE"}"#;
    let checksums = format!("{0}  junit.xml\n{0}  a/run.json\n", "0".repeat(64));
    let ginkgo = json!([suite_report()]).to_string();
    [JUNIT, &go_test, sonobuoy, finished, &checksums, &ginkgo].map(Vec::from).into()
}
