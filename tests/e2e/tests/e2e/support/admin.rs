//! Requests to the admin endpoints of a service: `/live`, `/ready`, and `/metrics`.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use multibeam_e2e::{Program, wait_for};

/// Makes a service open its admin endpoints on any free port.
pub(crate) const ARGS: [&str; 2] = ["--admin", "127.0.0.1:0"];

/// Fetches an endpoint. Returns the body if the status is 200, and otherwise the whole response.
pub(crate) fn get(address: &str, path: &str) -> Result<String, String> {
    let request = || -> std::io::Result<String> {
        let mut stream = TcpStream::connect(address)?;
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        Ok(response)
    };
    let response = request().map_err(|error| format!("{address}: {error}"))?;
    let (head, body) = response.split_once("\r\n\r\n").ok_or("incomplete answer")?;
    if head.starts_with("HTTP/1.0 200") { Ok(body.to_owned()) } else { Err(response) }
}

/// The address of a service that was started with [`ARGS`], from its log.
pub(crate) fn address(service: &Program) -> String {
    wait_for("the admin address", || {
        let log = service.stderr();
        Some(log.split_once("admin endpoints address=")?.1.split_once('\n')?.0.to_owned())
    })
}

/// The value of a metric without labels, if the service answers.
pub(crate) fn metric(address: &str, name: &str) -> Option<u64> {
    let metrics = get(address, "/metrics").ok()?;
    metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

pub(crate) fn wait_until_ready(address: &str) {
    wait_for(&format!("{address} to be ready"), || get(address, "/ready").ok());
}

/// Waits until `/ready` fails with a text that contains `reason`, and returns the response.
pub(crate) fn wait_until_unready(address: &str, reason: &str) -> String {
    wait_for(&format!("{address} to say {reason:?}"), || {
        get(address, "/ready").err().filter(|answer| answer.contains(reason))
    })
}
