//! A fake registry with fault injection.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use serde_json::json;

use crate::registry::RegistryAccess;
use crate::tests::build::{Image, digest};

/// Registry access without environment variables, and without pauses between retries.
pub(crate) fn without_pauses() -> RegistryAccess {
    RegistryAccess::from_variables(|_| None).pausing_with(drop)
}

/// A fault to inject into the next request for a path.
pub(crate) enum Fault {
    /// Responds with this status and an empty body.
    Status(u16),
    /// The connection breaks after this many bytes of the body.
    Truncate(usize),
    /// The first byte of the body is corrupted.
    Corrupt,
    /// Responds with this status, header lines, and body.
    Answer(u16, String, String),
    /// The connection is closed without an answer.
    Close,
}

#[derive(Default)]
struct State {
    /// Manifests, blobs, and lists of tags, by path.
    content: BTreeMap<String, Vec<u8>>,
    faults: Vec<(String, Fault)>,
    requests: Vec<String>,
    /// Only requests with this token are answered.
    token: Option<String>,
    /// Requests for images are redirected to this host.
    redirect: Option<String>,
    authorizations: Vec<String>,
    closed: bool,
}

/// A registry on a port of its own.
pub(crate) struct Server {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    thread: Option<JoinHandle<()>>,
}

impl Server {
    pub(crate) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::<Mutex<State>>::default();
        let shared = Arc::clone(&state);
        let thread = thread::spawn(move || {
            for connection in listener.incoming().map_while(Result::ok) {
                if shared.lock().unwrap().closed {
                    break;
                }
                // A client may open a connection that it never uses, and `drop` waits for this thread.
                connection.set_read_timeout(Some(std::time::Duration::from_secs(20))).unwrap();
                // Ignore clients that disconnect.
                let _ = answer(connection, address, &shared);
            }
        });
        Self { address, state, thread: Some(thread) }
    }

    pub(crate) fn registry(&self) -> String {
        format!("{}/k8s", self.address)
    }

    pub(crate) fn host(&self) -> String {
        self.address.to_string()
    }

    pub(crate) fn redirect_to(&self, host: &str) {
        self.state.lock().unwrap().redirect = Some(host.to_owned());
    }

    /// The `Authorization` headers received so far.
    pub(crate) fn authorizations(&self) -> Vec<String> {
        self.state.lock().unwrap().authorizations.clone()
    }

    /// Adds `k8s/conformance:TAG`.
    pub(crate) fn add(&self, tag: &str, image: &Image) {
        let mut state = self.state.lock().unwrap();
        let top = "/v2/k8s/conformance";
        for (digest, part) in &image.parts {
            for kind in ["blobs", "manifests"] {
                state.content.insert(format!("{top}/{kind}/{digest}"), part.clone());
            }
        }
        for name in [tag, &digest(&image.manifest)] {
            state.content.insert(format!("{top}/manifests/{name}"), image.manifest.clone());
        }
        let mut tags: Vec<String> = state.content.keys().filter_map(|path| tag_of(path)).collect();
        tags.sort();
        let tags = json!({"name": "k8s/conformance", "tags": tags}).to_string();
        state.content.insert(format!("{top}/tags/list"), tags.into_bytes());
    }

    /// Injects `fault` into the next request whose path contains `path`.
    pub(crate) fn fail(&self, path: &str, fault: Fault) {
        self.state.lock().unwrap().faults.push((path.to_owned(), fault));
    }

    pub(crate) fn require_token(&self, token: &str) {
        self.state.lock().unwrap().token = Some(token.to_owned());
    }

    /// The path and range of each request so far.
    pub(crate) fn requests(&self) -> Vec<String> {
        self.state.lock().unwrap().requests.clone()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.state.lock().unwrap().closed = true;
        let _ = TcpStream::connect(self.address);
        self.thread.take().unwrap().join().unwrap();
    }
}

fn tag_of(path: &str) -> Option<String> {
    let (_, tag) = path.split_once("/manifests/")?;
    (!tag.contains(':')).then(|| tag.to_owned())
}

fn answer(
    mut connection: TcpStream,
    address: SocketAddr,
    state: &Mutex<State>,
) -> std::io::Result<()> {
    let mut lines = BufReader::new(connection.try_clone()?).lines();
    let first = lines.next().transpose()?.unwrap_or_default();
    let target = first.split(' ').nth(1).unwrap_or_default().to_owned();
    let path = target.split('?').next().unwrap_or_default();
    let (mut from, mut authorization) = (None, None);
    while let Some(line) = lines.next().transpose()?.filter(|line| !line.is_empty()) {
        let (name, value) = line.split_once(": ").unwrap_or_default();
        match name.to_ascii_lowercase().as_str() {
            "range" => from = value["bytes=".len()..value.len() - 1].parse::<usize>().ok(),
            "authorization" => authorization = Some(value.to_owned()),
            _ => {}
        }
    }
    let mut state = state.lock().unwrap();
    state.requests.push(from.map_or(path.to_owned(), |from| format!("{path} from {from}")));
    state.authorizations.extend(authorization.clone());
    let token = authorization.and_then(|header| header.strip_prefix("Bearer ").map(str::to_owned));
    let fault = state.faults.iter().position(|(part, _)| path.contains(part.as_str()));
    let fault = fault.map(|index| state.faults.remove(index).1);
    let mut headers = String::new();
    let (mut status, mut body) = (200, Vec::new());
    if path == "/token" {
        body = json!({"token": state.token}).to_string().into_bytes();
    } else if state.token.is_some() && token != state.token {
        status = 401;
        headers =
            format!("WWW-Authenticate: Bearer realm=\"http://{address}/token\",service=\"s\"\r\n");
    } else if let Some(host) = state.redirect.as_ref().filter(|_| path != "/v2/") {
        status = 307;
        headers = format!("Location: http://{host}{path}?Signature=secret\r\n");
    } else if let Some(content) = state.content.get(path) {
        body = content[from.unwrap_or(0)..].to_vec();
        status = if from.is_some() { 206 } else { 200 };
    } else if path != "/v2/" {
        status = 404;
    }
    let mut length = body.len();
    match fault {
        Some(Fault::Status(other)) => (status, length, body) = (other, 0, Vec::new()),
        Some(Fault::Truncate(after)) => body.truncate(after),
        Some(Fault::Corrupt) => body[0] ^= 1,
        Some(Fault::Answer(code, lines, text)) => {
            (status, headers, length, body) = (code, lines, text.len(), text.into_bytes());
        }
        Some(Fault::Close) => return Ok(()),
        None => {}
    }
    drop(state);
    write!(
        connection,
        "HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n"
    )?;
    connection.write_all(if first.starts_with("HEAD ") { &[] } else { &body })
}
