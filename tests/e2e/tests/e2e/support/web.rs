//! Reads pages of the web UI.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use multibeam_e2e::{Program, wait_for};

/// The response of a running `multibeam web` for a path, with its status line.
pub(crate) fn page(server: &Program, path: &str) -> String {
    let url = wait_for("the address", || {
        Some(server.stderr().split_once("http://")?.1.split_once('\n')?.0.to_owned())
    });
    let (address, token) = url.split_once('/').unwrap();
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "GET /{token}{path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n")
        .unwrap();
    let mut page = String::new();
    stream.read_to_string(&mut page).unwrap();
    page
}
