//! Tests the admin endpoints with the requests of a kubelet probe or a metrics scraper.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::admin::{AdminError, AdminServer, Readiness};
use crate::metrics::Metrics;

fn start(readiness: &Readiness) -> AdminServer {
    let metrics = Metrics::new("multibeam-test", "1.2.3");
    AdminServer::start("127.0.0.1:0".parse().unwrap(), readiness.clone(), metrics).unwrap()
}

/// Sends one request on a new connection, and returns the status and body. Blocks the thread, as a stuck service would.
fn send_request(address: SocketAddr, head: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    // The server answers a request that is too long and closes the connection without reading the rest. That
    // resets it, which either call may notice. The answer has arrived before the reset.
    let request = format!("{head} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    let written = stream.write_all(request.as_bytes());
    let mut response = Vec::new();
    let read = stream.read_to_end(&mut response);
    let response = String::from_utf8(response).unwrap();
    assert!(response.contains("\r\n\r\n"), "no answer: {written:?}, {read:?}");
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    (status, body.to_owned())
}

#[test]
fn ready_follows_the_latches_and_live_does_not() {
    let readiness = Readiness::new();
    let (leader, drain) = (readiness.latch("leader"), readiness.latch("drain"));
    drain.set_ready();
    let admin = start(&readiness);
    let ready = || send_request(admin.address(), "GET /ready");
    assert_eq!(ready(), (503, "not ready\nleader: starting\n".to_owned()));
    assert_eq!(send_request(admin.address(), "GET /live").0, 200);
    leader.set_ready();
    assert_eq!(ready(), (200, "ready\n".to_owned()));
    leader.set_unready("no leader");
    drain.set_unready("draining");
    assert_eq!(ready(), (503, "not ready\ndrain: draining\nleader: no leader\n".to_owned()));
    assert_eq!(send_request(admin.address(), "GET /live").0, 200);
}

#[test]
fn metrics_are_openmetrics() {
    let readiness = Readiness::new();
    let latch = readiness.latch("leader");
    let admin = start(&readiness);
    let read = || {
        let (status, text) = send_request(admin.address(), "GET /metrics");
        assert_eq!(status, 200);
        crate::tests::openmetrics::parse(&text)
    };
    let samples = read();
    let info = r#"multibeam_build_info{service="multibeam-test",version="1.2.3"}"#;
    assert_eq!(samples[info], 1.0);
    assert!(samples["process_start_time_seconds"] > 1.7e9);
    assert!(samples["process_resident_memory_bytes"] > 65536.0);
    assert!(samples["process_threads"] >= 2.0);
    assert!(samples["process_open_fds"] >= 3.0);
    assert!(samples.contains_key("multibeam_task_panics_total"));
    assert_eq!(samples[r#"multibeam_ready{part="leader"}"#], 0.0);
    latch.set_ready();
    assert_eq!(read()[r#"multibeam_ready{part="leader"}"#], 1.0);
}

#[tokio::test]
async fn a_stuck_service_does_not_block_the_admin_endpoints() {
    let admin = start(&Readiness::new());
    // The request blocks the only thread of this runtime, so nothing else can run on it.
    assert_eq!(send_request(admin.address(), "GET /live"), (200, "live\n".to_owned()));
}

#[test]
fn a_silent_connection_does_not_block_others() {
    let admin = start(&Readiness::new());
    let silent: Vec<_> = (0..8).map(|_| TcpStream::connect(admin.address()).unwrap()).collect();
    assert_eq!(send_request(admin.address(), "GET /live").0, 200);
    // Silent connections do not delay the shutdown either.
    admin.shutdown();
    drop(silent);
}

#[test]
fn other_requests_are_refused() {
    let admin = start(&Readiness::new());
    assert_eq!(send_request(admin.address(), "POST /live").0, 405);
    assert_eq!(send_request(admin.address(), "GET /").0, 404);
    assert_eq!(send_request(admin.address(), "HEAD /live"), (200, String::new()));
    // The longer request does not fit into the socket buffers.
    for length in [20 << 10, 16 << 20] {
        let long = format!("GET /{}", "x".repeat(length));
        assert!((400..500).contains(&send_request(admin.address(), &long).0));
    }
}

#[test]
fn an_address_in_use_is_named() {
    let admin = start(&Readiness::new());
    let metrics = Metrics::new("multibeam-test", "1.2.3");
    let error = AdminServer::start(admin.address(), Readiness::new(), metrics).unwrap_err();
    assert!(matches!(error, AdminError::Bind { .. }));
    assert!(error.to_string().contains(&admin.address().to_string()), "{error}");
}

#[test]
fn shutdown_frees_the_port() {
    let readiness = Readiness::new();
    let admin = start(&readiness);
    let address = admin.address();
    admin.shutdown();
    let restarted = AdminServer::start(address, readiness, Metrics::new("multibeam-test", "1.2.3"));
    assert_eq!(send_request(restarted.unwrap().address(), "GET /live").0, 200);
}
