//! Asks a suite's binary about itself with flags such as `--version` and `--list-images`, without running a spec.

use std::io;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use multibeam_kubernetes::Finding;
use multibeam_kubernetes::host::Needs;
use multibeam_text::clean;
use multibeam_worker::discover::{contains, may_be_asked};
use tokio::io::AsyncReadExt as _;
use tokio::process::Command;

use crate::support::error::Error;

/// How long a suite may take to answer a question about itself.
const ANSWER: Duration = Duration::from_secs(60);

/// The most bytes of an answer.
const ANSWER_BYTES: u64 = 4 << 20;

/// What a suite printed.
pub(super) struct Answer {
    pub(super) bytes: Vec<u8>,
    pub(super) is_success: bool,
    /// Whether it has ended as Go programs do after an unknown flag.
    is_refusal: bool,
}

/// Starts a suite with a flag that makes it print something and end.
pub(super) async fn ask(suite: &Path, flag: &str) -> Result<Answer, Error> {
    ask_with(suite, flag, &[]).await
}

/// Asks a suite as [`ask`] does, with more variables in its environment.
pub(super) async fn ask_with(
    suite: &Path,
    flag: &str,
    env: &[(&str, &str)],
) -> Result<Answer, Error> {
    let name = clean(&suite.to_string_lossy());
    let answer = tokio::time::timeout(ANSWER, printed(suite, &[flag], env)).await;
    if !matches!(&answer, Ok(Ok(Some(answer))) if answer.is_success)
        && let Some(Finding { what, todo, .. }) = Needs::of(suite).unloadable()
    {
        return Err(Error::input(clean(&what)).hint(todo));
    }
    let failure = match answer {
        Ok(Ok(Some(answer))) => return Ok(answer),
        Ok(Ok(None)) => format!("{name} {flag} printed more than {} MiB", ANSWER_BYTES >> 20),
        Ok(Err(error)) => format!("cannot start {name}: {error}"),
        Err(_) => format!("{name} {flag} did not end within {} s", ANSWER.as_secs()),
    };
    Err(Error::input(failure))
}

/// Whether a suite has a flag. A Go program ends well at `-h`, unless it has refused a flag before.
pub(crate) async fn has_flag(suite: &Path, name: &'static str) -> bool {
    let answer = async |ending: &str| {
        let flag = format!("--{name}=");
        tokio::time::timeout(ANSWER, printed(suite, &[&flag, ending], &[])).await.ok()?.ok()?
    };
    if may_be_asked(suite).await {
        return answer("-h").await.is_some_and(|answer| answer.is_success);
    }
    // A list of no tests lets its `TestMain` come to the end.
    contains(suite, [name]).await == [true]
        && answer("-test.list=^$").await.is_some_and(|answer| !answer.is_refusal)
}

/// Runs a suite with these flags, and returns its output; `None` if that is too long.
async fn printed(suite: &Path, flags: &[&str], env: &[(&str, &str)]) -> io::Result<Option<Answer>> {
    // A plain name would be looked for in PATH.
    let mut command = Command::new(std::path::absolute(suite)?);
    // Ginkgo refuses this number before any node runs, in case a suite does not know the flag but runs.
    command.args(flags).arg("--ginkgo.parallel.total=0").kill_on_drop(true);
    // With a mirror in the environment, it would print the names that the images have there.
    command.env_remove("KUBE_TEST_REPO_LIST").env_remove("KUBE_TEST_REPO");
    command.envs(env.iter().copied());
    let mut child =
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let mut bytes = Vec::new();
    if let Some(output) = child.stdout.take() {
        output.take(ANSWER_BYTES + 1).read_to_end(&mut bytes).await?;
    }
    if bytes.len() as u64 > ANSWER_BYTES {
        return Ok(None);
    }
    let status = child.wait().await?;
    Ok(Some(Answer { bytes, is_success: status.success(), is_refusal: status.code() == Some(2) }))
}
