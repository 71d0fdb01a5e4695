//! Runs a command in a pod.

use bytes::Bytes;
use futures::future::{Either, join, select, try_join};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use kube::Api;
use kube::api::AttachParams;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};

use super::objects::WORKER_CONTAINER_NAME;

/// The buffer size for standard input and output.
const BUFFER_BYTES: usize = 256 << 10;

/// How much of a command's standard error is kept.
const MAX_STDERR_BYTES: u64 = 4 << 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ExecOutcome {
    /// The exit status was 0.
    Succeeded,
    /// Holds the start of the command's standard error.
    Failed(String),
    /// The connection broke before the exit status arrived.
    Unknown,
}

/// Runs a command in a worker's pod, with `input` as its standard input. The command must stop reading after
/// `input.len()` bytes by itself, because older API servers cannot signal EOF.
pub(super) async fn run_with_input(
    pods: &Api<Pod>,
    pod: &str,
    command: &[&str],
    input: Bytes,
) -> kube::Result<ExecOutcome> {
    let streams = AttachParams::default()
        .container(WORKER_CONTAINER_NAME)
        .stdin(true)
        .stdout(false)
        .stderr(true)
        .max_stdin_buf_size(BUFFER_BYTES);
    let mut process = pods.exec(pod, command.iter().copied(), &streams).await?;
    let stdin = process.stdin();
    let stderr = process.stderr();
    let status = process.take_status();
    let (Some(mut stdin), Some(stderr), Some(status)) = (stdin, stderr, status) else {
        return Ok(ExecOutcome::Unknown);
    };
    let write = async {
        // If the command has exited, its status is more informative than this error.
        let _ = stdin.write_all(&input).await;
        // Keep stdin open, because closing it could close the whole connection.
        std::future::pending::<()>().await;
    };
    let read_output = read_head(stderr, MAX_STDERR_BYTES);
    let write = std::pin::pin!(write);
    let end = std::pin::pin!(join_status_and_output(status, read_output));
    match select(end, write).await {
        Either::Left((Some((status, error_output)), _)) => {
            Ok(outcome_from_status(&status, &error_output))
        }
        _ => Ok(ExecOutcome::Unknown),
    }
}

/// Runs a command in a container, and returns the first `max_bytes` of its standard output.
pub(crate) async fn capture_output(
    pods: &Api<Pod>,
    pod: &str,
    container: &str,
    command: &[&str],
    max_bytes: u64,
) -> kube::Result<(ExecOutcome, Vec<u8>)> {
    let streams = AttachParams::default().container(container).max_stdout_buf_size(BUFFER_BYTES);
    let mut process = pods.exec(pod, command.iter().copied(), &streams).await?;
    let stdout = process.stdout();
    let stderr = process.stderr();
    let status = process.take_status();
    let (Some(stdout), Some(stderr), Some(status)) = (stdout, stderr, status) else {
        return Ok((ExecOutcome::Unknown, Vec::new()));
    };
    let read_output = join(read_head(stdout, max_bytes), read_head(stderr, MAX_STDERR_BYTES));
    Ok(match join_status_and_output(status, read_output).await {
        Some((status, (captured, error_output))) => {
            (outcome_from_status(&status, &error_output), captured)
        }
        None => (ExecOutcome::Unknown, Vec::new()),
    })
}

/// Waits for both the exit status and the output. Returns `None` as soon as the connection breaks, without waiting for
/// the output, because `kube` then never closes the output streams.
async fn join_status_and_output<T>(
    status: impl Future<Output = Option<Status>>,
    output: impl Future<Output = T>,
) -> Option<(Status, T)> {
    try_join(async { status.await.ok_or(()) }, async { Ok(output.await) }).await.ok()
}

/// Reads a stream to its end, and keeps the first `max_bytes`.
async fn read_head(mut stream: impl AsyncRead + Unpin, max_bytes: u64) -> Vec<u8> {
    let mut kept = Vec::new();
    let _ = (&mut stream).take(max_bytes).read_to_end(&mut kept).await;
    // Drain the rest, or the command would block on a full pipe.
    let _ = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await;
    kept
}

fn outcome_from_status(status: &Status, error_output: &[u8]) -> ExecOutcome {
    let error_output = String::from_utf8_lossy(error_output).trim().to_owned();
    if status.status.as_deref() == Some("Success") {
        return ExecOutcome::Succeeded;
    }
    match status.message.as_deref() {
        Some(message) if error_output.is_empty() => ExecOutcome::Failed(message.to_owned()),
        _ => ExecOutcome::Failed(error_output),
    }
}
