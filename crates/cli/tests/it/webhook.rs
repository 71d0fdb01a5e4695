//! The recipe for webhooks in docs/grid.md, against a server that accepts what Slack accepts.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::thread;

use multibeam_fixtures::skip;
use serde_json::Value;

use crate::common::run;
use crate::results::results;

/// A fake Slack server: accepts one message, responds with `status`, and returns the message's text.
fn slack(listener: &TcpListener, status: u16) -> String {
    let mut stream = BufReader::new(listener.accept().unwrap().0);
    let lines = stream.by_ref().lines().map(|line| line.unwrap().to_lowercase());
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
    let mut body = vec![0; length.parse().unwrap()];
    stream.read_exact(&mut body).unwrap();
    write!(stream.get_mut(), "HTTP/1.1 {status} X\r\nContent-Length: 2\r\n\r\nok").unwrap();
    assert!(
        head[0].starts_with("post ") && head.contains(&"content-type: application/json".to_owned())
    );
    serde_json::from_slice::<Value>(&body).unwrap()["text"].as_str().unwrap().to_owned()
}

/// Runs the recipe, and returns its exit status and the posted message.
fn run_recipe(home: &Path, http_status: u16) -> (i32, String) {
    let page = fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join("docs/grid.md"),
    )
    .unwrap();
    let mut blocks = page.split("```sh\n").skip(1).filter_map(|rest| rest.split("```").next());
    let recipe = blocks.find(|block| block.contains("WEBHOOK_URL")).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut shell = Command::new("bash");
    // As CI systems run it. The results are from January 2026, whatever the date is.
    let program = r#"multibeam() { "$PROGRAM" "$@" --stale-after 4000000000; }"#;
    shell.args(["-e", "-o", "pipefail", "-c", &format!("{program}\n{recipe}")]).current_dir(home);
    shell.env("PROGRAM", env!("CARGO_BIN_EXE_multibeam")).env("XDG_CACHE_HOME", home.join("cache"));
    shell.env("WEBHOOK_URL", format!("http://{}/services/a", listener.local_addr().unwrap()));
    let server = thread::spawn(move || slack(&listener, http_status));
    let (status, _, stderr) = run(shell.env("no_proxy", "*").env_remove("MULTIBEAM_RESULTS"));
    assert!(http_status != 200 || stderr.is_empty(), "{stderr}");
    (status, server.join().unwrap())
}

#[test]
fn the_recipe_posts_the_changes_and_exits_like_the_gate() {
    if ["jq", "curl"].iter().any(|tool| Command::new(tool).arg("--version").output().is_err()) {
        return skip("no jq or curl here", "MULTIBEAM_NETWORK_TESTS");
    }
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    let (status, text) = run_recipe(dir, 200);
    assert!(status == 3 && text.contains("error: "), "{text}");
    for night in 1..=5 {
        let fails: &[_] = if night > 2 { &[("serves", "ipvs")] } else { &[] };
        let name = format!("2026010{night}-000000-aaaa");
        results(dir, &name, night, fails);
        let report = dir.join("results").join(name).join("ipvs/report.json");
        fs::write(&report, fs::read_to_string(&report).unwrap().replace("late", "<!channel>"))
            .unwrap();
        if night == 2 {
            assert_eq!((run_recipe(dir, 200).0, run_recipe(dir, 500).0), (0, 0));
        }
    }
    let (status, text) = run_recipe(dir, 200);
    assert_eq!((status, run_recipe(dir, 500).0), (1, 1));
    assert!(
        text.contains("1 test has started failing consistently")
            && text.contains("&lt;!channel&gt;"),
        "{text}"
    );
}
