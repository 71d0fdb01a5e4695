//! Neither the results of other people nor other users of the host are trusted.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use multibeam_e2e::{Program, Scratch, copy_program, wait_for};
use nix::unistd::{Uid, geteuid, setfsuid};

use crate::support::generated::{GeneratedSuite, it};

const OWN_USER: u32 = 0;
const NOBODY: u32 = 65534;

#[test]
fn downloaded_results_never_name_the_program_to_start() {
    let suite = GeneratedSuite::new(&[it("works", &["pass"]), it("breaks", &["fail"])]);
    let root = suite.scratch.path();
    let script = format!("#!/bin/sh\ntouch {0}/started\nexec {0}/s.test \"$@\"\n", root.display());
    let script = suite.scratch.write("script", &script);
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    copy_program(&script, &root.join("their-program"));
    suite.output("run --suite ./their-program", 1);
    let run = suite.results().run();
    let chmod = Command::new("chmod").args(["-R", "u+rwX", "results"]).current_dir(root).status();
    assert!(chmod.unwrap().success());
    suite.output(&format!("run --rerun-failed {run}"), 1);

    fs::rename(root.join("results"), root.join("theirs")).unwrap();
    fs::remove_file(root.join("started")).unwrap();
    for directory in ["download", "results"] {
        let copy = Command::new("cp").args(["-a", "theirs", directory]).current_dir(root).status();
        assert!(copy.unwrap().success());
    }
    for earlier in [format!("download/{run}"), format!("results/{run}"), run.clone()] {
        let refusal = suite.output(&format!("run --rerun-failed {earlier}"), 3);
        assert!(refusal.contains("give only the names of specs"), "{refusal}");
        let printed = suite.output(&format!("run --rerun-failed {earlier} --suite ./s.test"), 1);
        assert!(printed.contains("breaks"), "{printed}");
    }
    suite.output(&format!("run --resume download/{run} --force"), 3);
    assert!(suite.output(&format!("run --resume {run}"), 3).contains("is a copy"));
    assert!(!root.join("started").exists());
}

/// Whether tests can act as another user.
fn is_root() -> bool {
    if !geteuid().is_root() {
        multibeam_fixtures::skip("only root can act as another user", "MULTIBEAM_DISK_TESTS");
    }
    geteuid().is_root()
}

/// Sends an HTTP request from a socket of this user. Returns the status code, if there is a response.
fn request_as(user: u32, address: &str, head: &str, body: &str) -> Option<u16> {
    // A socket belongs to the file system user of the thread that opens it.
    let connect = || {
        setfsuid(Uid::from_raw(user));
        TcpStream::connect(address).unwrap()
    };
    let mut stream = std::thread::scope(|scope| scope.spawn(connect).join().unwrap());
    let request = format!("{head}\r\nHost: x\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).ok()?;
    BufReader::new(stream).lines().next()?.ok()?.split(' ').nth(1)?.parse().ok()
}

#[test]
fn another_user_gets_no_answer_on_the_port_of_a_suite() {
    if !is_root() {
        return;
    }
    let suite = GeneratedSuite::new(&[it("waits", &["pause"])]);
    let run =
        suite.start_paused("GINKGO_PARALLEL_PROTOCOL=HTTP run --suite ./s.test --processes 1");
    let pid = &suite.events("run")[0]["pid"];
    let arguments = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap();
    let url = arguments.split('\0').find_map(|word| word.split_once("parallel.host=http://"));
    let (address, token) = url.expect(&arguments).1.split_once('/').unwrap();
    let head = format!("GET /{token}/up HTTP/1.1");
    assert_eq!(request_as(OWN_USER, address, &head, ""), Some(200));
    assert_eq!(request_as(NOBODY, address, &head, ""), None);
    suite.unpause();
    let _ = run.wait().expect(0);
}

#[test]
fn another_user_needs_the_token_to_post_audit_events() {
    const TOKEN: &str = "0123456789abcdef";
    if !is_root() {
        return;
    }
    let scratch = Scratch::new();
    for (token, with_token) in [("", 403), (TOKEN, 200)] {
        let mut command = scratch.multibeam(["coverage", "add", "--listen", "0"]);
        command.env("MULTIBEAM_AUDIT_TOKEN", token);
        let webhook = Program::start(command);
        let address = wait_for("the webhook", || {
            Some(webhook.stderr().split_once("://")?.1.split_once(' ')?.0.to_owned())
        });
        let post = |user, password: &str| {
            let login = BASE64_STANDARD.encode(format!("apiserver:{password}"));
            let head = format!("POST / HTTP/1.1\r\nAuthorization: Basic {login}");
            let events = r#"{"kind": "EventList", "apiVersion": "audit.k8s.io/v1", "items": []}"#;
            request_as(user, &address, &head, events).unwrap()
        };
        let statuses = [post(OWN_USER, ""), post(NOBODY, ""), post(NOBODY, TOKEN)];
        assert_eq!(statuses, [200, 403, with_token]);
    }
}
