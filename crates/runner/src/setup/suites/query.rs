//! Asks a suite's binary about itself with flags such as `--version` and `--list-images`, without running a spec.

use std::io;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use multibeam_kubernetes::Finding;
use multibeam_kubernetes::host::SuiteHostCheck;
use multibeam_support::error::Error;
use multibeam_text::sanitize_line;
use multibeam_worker::discover::{file_contains_strings, tolerates_unknown_flags};
use tokio::io::AsyncReadExt as _;
use tokio::process::Command;

const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

const MAX_OUTPUT_BYTES: u64 = 4 << 20;

/// The stdout and the exit status of a suite.
pub(super) struct QueryOutput {
    pub(super) stdout: Vec<u8>,
    pub(super) is_success: bool,
    /// Whether the suite exited with status 2, as Go binaries do for an unknown flag.
    is_usage_error: bool,
}

/// Runs a suite with a flag that makes it print something and exit.
pub(super) async fn query_suite(suite: &Path, flag: &str) -> Result<QueryOutput, Error> {
    query_suite_with_env(suite, flag, &[]).await
}

/// Like [`query_suite`], with additional environment variables.
pub(super) async fn query_suite_with_env(
    suite: &Path,
    flag: &str,
    env: &[(&str, &str)],
) -> Result<QueryOutput, Error> {
    let name = sanitize_line(&suite.to_string_lossy());
    let output = tokio::time::timeout(QUERY_TIMEOUT, capture_output(suite, &[flag], env)).await;
    if !matches!(&output, Ok(Ok(Some(output))) if output.is_success)
        && let Some(Finding { what: problem, todo: hint, .. }) =
            SuiteHostCheck::for_binary(suite).check_loadable()
    {
        return Err(Error::input(sanitize_line(&problem)).hint(hint));
    }
    let failure = match output {
        Ok(Ok(Some(output))) => return Ok(output),
        Ok(Ok(None)) => format!("{name} {flag} printed more than {} MiB", MAX_OUTPUT_BYTES >> 20),
        Ok(Err(error)) => format!("cannot start {name}: {error}"),
        Err(_) => format!("{name} {flag} did not end within {} s", QUERY_TIMEOUT.as_secs()),
    };
    Err(Error::input(failure))
}

/// Whether a suite accepts the flag `name`. The suite is run with that flag followed by `-h`: a Go test binary then
/// exits successfully, unless it has already rejected the first flag.
pub(crate) async fn suite_accepts_flag(suite: &Path, name: &'static str) -> bool {
    let output = async |final_flag: &str| {
        let flag = format!("--{name}=");
        tokio::time::timeout(QUERY_TIMEOUT, capture_output(suite, &[&flag, final_flag], &[]))
            .await
            .ok()?
            .ok()?
    };
    if tolerates_unknown_flags(suite).await {
        return output("-h").await.is_some_and(|output| output.is_success);
    }
    // `-h` would exit in the middle of this suite's `TestMain`, which may need to clean up. Pass `-test.list` with a
    // pattern that matches no test instead, so that `TestMain` runs to completion.
    file_contains_strings(suite, [name]).await == [true]
        && output("-test.list=^$").await.is_some_and(|output| !output.is_usage_error)
}

/// Runs a suite with these flags, and returns its output; `None` if that is too long.
async fn capture_output(
    suite: &Path,
    flags: &[&str],
    env: &[(&str, &str)],
) -> io::Result<Option<QueryOutput>> {
    // Use an absolute path, because a bare file name would be looked up in PATH.
    let mut command = Command::new(std::path::absolute(suite)?);
    // A safeguard in case the suite ignores `flags` and starts running: the invalid `parallel.total` makes Ginkgo exit
    // before any spec or hook.
    command.args(flags).arg("--ginkgo.parallel.total=0").kill_on_drop(true);
    // With a mirror in the environment, the suite would print the mirrored image names.
    command.env_remove("KUBE_TEST_REPO_LIST").env_remove("KUBE_TEST_REPO");
    command.envs(env.iter().copied());
    let mut child =
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let mut bytes = Vec::new();
    if let Some(output) = child.stdout.take() {
        output.take(MAX_OUTPUT_BYTES + 1).read_to_end(&mut bytes).await?;
    }
    if bytes.len() as u64 > MAX_OUTPUT_BYTES {
        return Ok(None);
    }
    let status = child.wait().await?;
    Ok(Some(QueryOutput {
        stdout: bytes,
        is_success: status.success(),
        is_usage_error: status.code() == Some(2),
    }))
}
