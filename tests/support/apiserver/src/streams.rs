//! Pod exec and port forwarding over Kubernetes' WebSocket protocols, in which every message starts with its channel
//! number.

use std::process::Stdio;

use bytes::Bytes;
use futures::stream::SplitSink;
use futures::{SinkExt as _, StreamExt as _};
use http::header::{
    CONNECTION, HeaderName, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL,
    UPGRADE,
};
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::Role;

use super::pods::Pod;

type Socket = WebSocketStream<TokioIo<Upgraded>>;
type Sender = SplitSink<Socket, Message>;

/// The kind of stream that a client requests from a pod.
pub(crate) enum PodStreamRequest {
    /// To run a command, and whether to get its standard output.
    Exec(Vec<String>, bool),
    /// To connect to a port.
    Forward(u16),
}

impl PodStreamRequest {
    /// Reads a request, and gives the path of its pod.
    pub(crate) fn read(path: &str, query: &str) -> Option<(String, Self)> {
        let (pod, subresource) = path.rsplit_once('/')?;
        let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        let all = |key| pairs.clone().filter(move |(name, _)| *name == key);
        let stream_request = match subresource {
            "exec" => Self::Exec(
                all("command").map(|(_, word)| decoded(word)).collect(),
                all("stdout").any(|(_, is)| is == "true"),
            ),
            "portforward" => Self::Forward(all("ports").next()?.1.parse().ok()?),
            _ => return None,
        };
        Some((pod.to_owned(), stream_request))
    }
}

/// Percent-decodes a value of a query string.
pub(crate) fn decoded(text: &str) -> String {
    let mut bytes = Vec::new();
    let mut rest = text.as_bytes();
    while let [first, after @ ..] = rest {
        rest = after;
        bytes.push(match first {
            b'+' => b' ',
            b'%' => {
                let hex = std::str::from_utf8(&rest[..2]).unwrap();
                let byte = u8::from_str_radix(hex, 16).unwrap();
                rest = &rest[2..];
                byte
            }
            other => *other,
        });
    }
    String::from_utf8(bytes).unwrap()
}

/// Upgrades to WebSocket, and serves the stream in a task, which ends when `cut` changes. With `omits_status`, a
/// command's exit status is not sent.
pub(crate) fn answer(
    mut request: Request<Incoming>,
    pod: Pod,
    stream_request: PodStreamRequest,
    mut cut: watch::Receiver<u64>,
    omits_status: bool,
) -> Response<Full<Bytes>> {
    // Kubelets forward ports with the older protocol.
    let protocol = match stream_request {
        PodStreamRequest::Exec(..) => "v5.channel.k8s.io",
        PodStreamRequest::Forward(_) => "v4.channel.k8s.io",
    };
    let header = |name: HeaderName| request.headers()[name].to_str().unwrap().to_owned();
    assert!(header(SEC_WEBSOCKET_PROTOCOL).contains(protocol));
    let response = Response::builder()
        .status(101)
        .header(CONNECTION, "Upgrade")
        .header(UPGRADE, "websocket")
        .header(SEC_WEBSOCKET_ACCEPT, derive_accept_key(header(SEC_WEBSOCKET_KEY).as_bytes()))
        .header(SEC_WEBSOCKET_PROTOCOL, protocol);
    cut.mark_unchanged();
    #[expect(clippy::disallowed_methods, reason = "tests end their own tasks")]
    tokio::spawn(async move {
        let Ok(upgraded) = hyper::upgrade::on(&mut request).await else { return };
        let io = TokioIo::new(upgraded);
        let socket = WebSocketStream::from_raw_socket(io, Role::Server, None).await;
        let work = async {
            match stream_request {
                PodStreamRequest::Exec(line, stdout) => {
                    exec(socket, &pod, &line, stdout, omits_status).await
                }
                PodStreamRequest::Forward(port) => forward(socket, &pod, port).await,
            }
        };
        tokio::select! {
            _ = work => {}
            _ = cut.changed() => {}
        }
    });
    response.body(Full::default()).unwrap()
}

fn message(channel: u8, bytes: &[u8]) -> Message {
    Message::binary([&[channel], bytes].concat())
}

/// Sends everything that can be read, as messages of a channel.
async fn send_all(
    sender: &mut Sender,
    channel: u8,
    mut from: impl AsyncRead + Unpin,
) -> Option<()> {
    let mut buffer = vec![0; 32 << 10];
    loop {
        match from.read(&mut buffer).await {
            Ok(length @ 1..) => sender.send(message(channel, &buffer[..length])).await.ok()?,
            _ => return Some(()),
        }
    }
}

async fn exec(
    socket: Socket,
    pod: &Pod,
    line: &[String],
    stdout: bool,
    omits_status: bool,
) -> Option<()> {
    let mut command = tokio::process::Command::from(pod.command(line));
    command
        .stdin(Stdio::piped())
        .stdout(if stdout { Stdio::piped() } else { Stdio::null() })
        .stderr(Stdio::piped());
    let mut child = command.kill_on_drop(true).spawn().unwrap();
    let (mut stdin, stderr) = (child.stdin.take(), child.stderr.take()?);
    let (mut sender, mut messages) = socket.split();
    let feed = async {
        while let Some(Ok(message)) = messages.next().await {
            match message.into_data().as_ref() {
                [0, bytes @ ..] => {
                    if let Some(stdin) = &mut stdin {
                        let _ = stdin.write_all(bytes).await;
                    }
                }
                [255, 0] => stdin = None,
                _ => {}
            }
        }
    };
    let run = async {
        if let Some(mut stdout) = child.stdout.take() {
            let mut output = Vec::new();
            stdout.read_to_end(&mut output).await.ok()?;
            send_all(&mut sender, 1, pod.maybe_truncate(&output)).await?;
        }
        send_all(&mut sender, 2, stderr).await?;
        let code = child.wait().await.ok()?.code().unwrap_or(-1);
        if omits_status {
            return None;
        }
        let status = match code {
            0 => json!({"metadata": {}, "status": "Success"}),
            _ => json!({"metadata": {}, "status": "Failure", "reason": "NonZeroExitCode",
                "message": format!("command terminated with non-zero exit code: exit status {code}"),
                "details": {"causes": [{"reason": "ExitCode", "message": code.to_string()}]}}),
        };
        sender.send(message(3, status.to_string().as_bytes())).await.ok()?;
        sender.close().await.ok()
    };
    tokio::select! {
        done = run => done,
        () = feed => None,
    }
}

async fn forward(socket: Socket, pod: &Pod, port: u16) -> Option<()> {
    let (mut sender, mut messages) = socket.split();
    // Both channels of a port begin with its number.
    for channel in [0, 1] {
        sender.send(message(channel, &port.to_le_bytes())).await.ok()?;
    }
    let connected = match pod.port() {
        Some(port) => TcpStream::connect(("127.0.0.1", port)).await.ok(),
        None => None,
    };
    let Some(stream) = connected else {
        sender.send(message(1, b"connection refused")).await.ok()?;
        return sender.close().await.ok();
    };
    let (from_pod, mut to_pod) = stream.into_split();
    let feed = async {
        while let Some(Ok(message)) = messages.next().await {
            match message {
                Message::Binary(bytes) if bytes.first() == Some(&0) => {
                    to_pod.write_all(&bytes[1..]).await.ok()?;
                }
                Message::Close(_) => break,
                _ => {}
            }
        }
        Some(())
    };
    tokio::select! {
        _ = send_all(&mut sender, 0, from_pod) => {}
        _ = feed => {}
    }
    sender.close().await.ok()
}
