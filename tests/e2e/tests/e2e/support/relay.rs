//! One address for several servers, like a Kubernetes Service: new connections go to one of them, and
//! existing ones stay where they are. The link can also be cut, or be slow.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

pub(crate) struct Relay {
    pub(crate) url: String,
    state: Arc<Mutex<State>>,
}

struct State {
    /// `None` while the link is cut.
    active_server: Option<usize>,
    clients: Vec<TcpStream>,
}

impl Relay {
    /// Starts a relay for these URLs. At first, the first one gets all connections.
    pub(crate) fn start(servers: &[String]) -> Self {
        Self::with_delay(servers, |_| {})
    }

    /// Like [`Self::start`], but bytes from a server are passed on only after `delay`, which gets their number.
    pub(crate) fn with_delay(
        servers: &[String],
        delay: impl Fn(usize) + Clone + Send + 'static,
    ) -> Self {
        let address = |url: &String| url.trim_start_matches("https://").to_owned();
        let servers: Vec<String> = servers.iter().map(address).collect();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        let state = Arc::new(Mutex::new(State { active_server: Some(0), clients: Vec::new() }));
        let shared = Arc::clone(&state);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let mut state = shared.lock().unwrap();
                let server = state.active_server.map(|index| TcpStream::connect(&servers[index]));
                let Some(Ok(server)) = server else { continue };
                let ends = || (client.try_clone().unwrap(), server.try_clone().unwrap());
                let (requests, answers, delay) = (ends(), ends(), delay.clone());
                thread::spawn(move || copy(requests.0, requests.1, |_| {}));
                thread::spawn(move || copy(answers.1, answers.0, delay));
                state.clients.push(client);
            }
        });
        Self { url, state }
    }

    /// Sends new connections to this server from now on.
    pub(crate) fn route(&self, server: usize) {
        self.state.lock().unwrap().active_server = Some(server);
    }

    /// Closes all connections, and all new ones until [`Self::route`].
    pub(crate) fn cut(&self) {
        let mut state = self.state.lock().unwrap();
        state.active_server = None;
        for client in state.clients.drain(..) {
            let _ = client.shutdown(Shutdown::Both);
        }
    }
}

fn copy(mut from: TcpStream, mut to: TcpStream, delay: impl Fn(usize)) {
    let mut buffer = vec![0; 16 << 10];
    while let Ok(read @ 1..) = from.read(&mut buffer) {
        delay(read);
        if to.write_all(&buffer[..read]).is_err() {
            break;
        }
    }
    let _ = (from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both));
}
