//! One address for several servers, like a Kubernetes Service: new connections go to one of them, and
//! existing ones stay where they are.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

pub(crate) struct Relay {
    pub(crate) url: String,
    active_server: Arc<AtomicUsize>,
}

impl Relay {
    /// Starts a relay for these URLs. At first, the first one gets all connections.
    pub(crate) fn start(servers: &[String]) -> Self {
        let address = |url: &String| url.trim_start_matches("https://").to_owned();
        let servers: Vec<String> = servers.iter().map(address).collect();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        let to = Arc::new(AtomicUsize::new(0));
        let chosen = Arc::clone(&to);
        thread::spawn(move || {
            for client in listener.incoming() {
                let server = TcpStream::connect(&servers[chosen.load(Ordering::Relaxed)]);
                let (Ok(client), Ok(server)) = (client, server) else { continue };
                for (from, to) in [(&client, &server), (&server, &client)] {
                    let (from, to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
                    thread::spawn(move || copy(from, to));
                }
            }
        });
        Self { url, active_server: to }
    }

    /// Sends new connections to this server from now on.
    pub(crate) fn route(&self, server: usize) {
        self.active_server.store(server, Ordering::Relaxed);
    }
}

fn copy(mut from: TcpStream, mut to: TcpStream) {
    let mut buffer = vec![0; 64 << 10];
    while let Ok(read @ 1..) = from.read(&mut buffer) {
        if to.write_all(&buffer[..read]).is_err() {
            break;
        }
    }
    let _ = (from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both));
}
