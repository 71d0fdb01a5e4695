//! Runs a command in a pod.

use bytes::Bytes;
use futures::future::{Either, join, select, try_join};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use kube::Api;
use kube::api::AttachParams;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};

use super::objects::CONTAINER;

/// How much input or output is on its way at once.
const INPUT_BYTES: usize = 256 << 10;

/// How much of a command's standard error is kept.
const MAX_STDERR_BYTES: u64 = 4 << 10;

/// How a command has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ended {
    /// The exit status was 0.
    Well,
    /// The command failed. This is the beginning of what it wrote to standard error.
    Badly(String),
    /// Nobody knows: the connection broke.
    Unknown,
}

/// Runs a command in a worker's pod. It must know the length of `input`: an older API server cannot signal the end.
pub(super) async fn run(
    pods: &Api<Pod>,
    pod: &str,
    command: &[&str],
    input: Bytes,
) -> kube::Result<Ended> {
    let streams = AttachParams::default()
        .container(CONTAINER)
        .stdin(true)
        .stdout(false)
        .stderr(true)
        .max_stdin_buf_size(INPUT_BYTES);
    let mut process = pods.exec(pod, command.iter().copied(), &streams).await?;
    let (stdin, stderr, status) = (process.stdin(), process.stderr(), process.take_status());
    let (Some(mut stdin), Some(stderr), Some(status)) = (stdin, stderr, status) else {
        return Ok(Ended::Unknown);
    };
    let write = async {
        // If the command has ended, its status says more than this error.
        let _ = stdin.write_all(&input).await;
        // Closing it could close the whole connection.
        std::future::pending::<()>().await;
    };
    let listen = beginning(stderr, MAX_STDERR_BYTES);
    let (write, end) = (std::pin::pin!(write), std::pin::pin!(unless_broken(status, listen)));
    match select(end, write).await {
        Either::Left((Some((status, said)), _)) => Ok(ended(&status, &said)),
        _ => Ok(Ended::Unknown),
    }
}

/// Runs a command in a container, and gives the first `most` bytes of its standard output.
pub(crate) async fn output(
    pods: &Api<Pod>,
    pod: &str,
    container: &str,
    command: &[&str],
    most: u64,
) -> kube::Result<(Ended, Vec<u8>)> {
    let streams = AttachParams::default().container(container).max_stdout_buf_size(INPUT_BYTES);
    let mut process = pods.exec(pod, command.iter().copied(), &streams).await?;
    let (stdout, stderr, status) = (process.stdout(), process.stderr(), process.take_status());
    let (Some(stdout), Some(stderr), Some(status)) = (stdout, stderr, status) else {
        return Ok((Ended::Unknown, Vec::new()));
    };
    let listen = join(beginning(stdout, most), beginning(stderr, MAX_STDERR_BYTES));
    Ok(match unless_broken(status, listen).await {
        Some((status, (printed, said))) => (ended(&status, &said), printed),
        None => (Ended::Unknown, Vec::new()),
    })
}

/// Waits for the status of a command, and for the end of its output. If the connection breaks, `kube` gives up the status
/// but never ends the output, so this gives `None` at once.
async fn unless_broken<T>(
    status: impl Future<Output = Option<Status>>,
    output: impl Future<Output = T>,
) -> Option<(Status, T)> {
    try_join(async { status.await.ok_or(()) }, async { Ok(output.await) }).await.ok()
}

/// Reads a stream to its end, and keeps the first `most` bytes.
async fn beginning(mut stream: impl AsyncRead + Unpin, most: u64) -> Vec<u8> {
    let mut kept = Vec::new();
    let _ = (&mut stream).take(most).read_to_end(&mut kept).await;
    // A command that nobody listens to does not end.
    let _ = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await;
    kept
}

fn ended(status: &Status, said: &[u8]) -> Ended {
    let said = String::from_utf8_lossy(said).trim().to_owned();
    if status.status.as_deref() == Some("Success") {
        return Ended::Well;
    }
    match status.message.as_deref() {
        Some(message) if said.is_empty() => Ended::Badly(message.to_owned()),
        _ => Ended::Badly(said),
    }
}
