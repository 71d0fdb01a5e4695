//! Credentials of an exec plugin, by the protocol `client.authentication.k8s.io`.

use std::io;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use kube::config::{ExecAuthCluster, ExecConfig, ExecInteractiveMode};
use serde::Deserialize;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep_until};

use super::prompt::Prompt;
use super::{Credentials, Source};
use crate::client::error::ClusterError;
use crate::client::input::ANSWER_BYTES;
use crate::client::redact::redact;
use crate::client::tls::Identity;

const GROUP: &str = "client.authentication.k8s.io/";

/// How many times as long as usual a plugin may take that has asked the user to open an address.
const PROMPT_PATIENCE: u32 = 5;

/// How long to wait for the rest of a failed plugin's message. A browser that it has started may keep the pipe open.
const STDERR_TIMEOUT: Duration = Duration::from_secs(2);

/// What is wrong with a plugin. No message quotes its output, which contains the token.
#[derive(Debug, thiserror::Error)]
enum PluginError {
    #[error("has no `command`")]
    NoCommand,
    #[error("needs a terminal (`interactiveMode: Always`), but a worker has none")]
    Interactive,
    #[error(
        "has an `apiVersion` that kubectl has refused since v1.24, expected {GROUP}v1 or v1beta1"
    )]
    OldApiVersion,
    #[error("printed {0}")]
    Output(&'static str),
    #[error("gave {0}")]
    Credential(&'static str),
}

#[derive(Deserialize)]
struct ExecCredential {
    #[serde(default)]
    status: Option<Status>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Status {
    expiration_timestamp: Option<String>,
    token: Option<String>,
    client_certificate_data: Option<String>,
    client_key_data: Option<String>,
}

pub(super) async fn ask(
    source: &Source<'_>,
    exec: &ExecConfig,
) -> Result<Credentials, ClusterError> {
    let name = exec.command.clone().unwrap_or_default();
    let failed = |reason: String, stderr: String| ClusterError::ExecPlugin {
        cluster: source.cluster.to_owned(),
        command: name.clone(),
        reason,
        stderr,
    };
    check(exec).map_err(|error| failed(error.to_string(), String::new()))?;
    let child = command(source, exec)?.spawn().map_err(|error| {
        let hint = exec.install_hint.as_deref().unwrap_or_default();
        failed(format!("cannot be started ({error})"), redact(hint, []))
    })?;
    let label = format!("cluster {}: `{name}`", source.cluster);
    let mut prompt = Prompt::new(label, secrets(exec), source.awaits_login);
    let reason = match output(child, source.timeout, &mut prompt).await {
        Ok((status, stdout)) if status.success() => {
            let read =
                read(source, &stdout).map_err(|error| failed(error.to_string(), String::new()));
            return Ok(Credentials { needed_login: prompt.awaits_login(), ..read? });
        }
        Ok((status, _)) => format!("failed ({status})"),
        Err(error) if error.kind() == io::ErrorKind::TimedOut => error.to_string(),
        Err(error) => return Err(failed(format!("failed ({error})"), String::new())),
    };
    Err(failed(reason, prompt.last_words()))
}

/// Waits for the end of a plugin, and returns its standard output. A plugin that prints too much is killed.
async fn output(
    mut child: Child,
    timeout: Duration,
    prompt: &mut Prompt<'_>,
) -> io::Result<(ExitStatus, Vec<u8>)> {
    let (begun, stdout) = (Instant::now(), child.stdout.take());
    let mut stderr = child.stderr.take().expect("it is piped").take(ANSWER_BYTES as u64 + 1);
    let mut ended = std::pin::pin!(async {
        let stdout = printed(stdout).await?;
        io::Result::Ok((child.wait().await?, stdout))
    });
    let mut is_open = true;
    loop {
        let (limit, due) =
            (if prompt.has_address() { timeout * PROMPT_PATIENCE } else { timeout }, prompt.due());
        tokio::select! {
            biased;
            () = sleep_until(due.unwrap_or(begun)), if due.is_some() => prompt.advance(),
            read = stderr.read_buf(&mut prompt.bytes), if is_open => {
                is_open = read? > 0;
                check_size(&prompt.bytes)?;
                prompt.note_output();
            }
            ended = &mut ended => {
                let (status, stdout) = ended?;
                if !status.success() {
                    let rest = async { while let Ok(1..) = stderr.read_buf(&mut prompt.bytes).await {} };
                    let _ = tokio::time::timeout(STDERR_TIMEOUT, rest).await;
                }
                return Ok((status, stdout));
            }
            () = sleep_until(begun + limit) => {
                let what = format!("gave no credentials within {} s", limit.as_secs_f64());
                return Err(io::Error::new(io::ErrorKind::TimedOut, what));
            }
        }
    }
}

async fn printed(pipe: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        pipe.take(ANSWER_BYTES as u64 + 1).read_to_end(&mut bytes).await?;
    }
    check_size(&bytes).map(|()| bytes)
}

fn check_size(bytes: &[u8]) -> io::Result<()> {
    if bytes.len() > ANSWER_BYTES {
        let most = ANSWER_BYTES >> 20;
        return Err(io::Error::other(format!("it printed more than the limit of {most} MiB")));
    }
    Ok(())
}

/// Refuses what kubectl and the suite would refuse.
fn check(exec: &ExecConfig) -> Result<(), PluginError> {
    if exec.command.as_deref().unwrap_or_default().is_empty() {
        return Err(PluginError::NoCommand);
    }
    if exec.interactive_mode == Some(ExecInteractiveMode::Always) {
        return Err(PluginError::Interactive);
    }
    match exec.api_version.as_deref().unwrap_or_default().strip_prefix(GROUP) {
        Some("v1" | "v1beta1") => Ok(()),
        _ => Err(PluginError::OldApiVersion),
    }
}

fn command(source: &Source<'_>, exec: &ExecConfig) -> Result<Command, ClusterError> {
    let mut spec = json!({"interactive": false});
    if exec.provide_cluster_info {
        let mut cluster = source.selected.cluster();
        // The library would read the file without a limit.
        cluster.certificate_authority_data =
            source.authorities(&cluster)?.map(|pem| STANDARD.encode(pem));
        cluster.certificate_authority = None;
        let cluster = ExecAuthCluster::try_from(&cluster)
            .map_err(|_| source.unusable("the exec plugin needs `provideClusterInfo`, but the cluster's CA certificate cannot be read"))?;
        spec["cluster"] = json!(cluster);
    }
    let info = json!({"kind": "ExecCredential", "apiVersion": exec.api_version, "spec": spec});
    let mut command = Command::new(exec.command.as_deref().unwrap_or_default());
    command.args(exec.args.iter().flatten());
    for variable in exec.env.iter().flatten() {
        if let Some(name) = variable.get("name") {
            command.env(name, variable.get("value").map(String::as_str).unwrap_or_default());
        }
    }
    command.env("KUBERNETES_EXEC_INFO", info.to_string());
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    Ok(command)
}

/// Reads the credentials that a plugin has printed.
fn read(source: &Source<'_>, printed: &[u8]) -> Result<Credentials, PluginError> {
    use PluginError::{Credential, Output};
    let text = str::from_utf8(printed).map_err(|_| Output("something that is not text"))?;
    let credential: ExecCredential =
        serde_saphyr::from_str(text).map_err(|_| Output("no ExecCredential"))?;
    let status = credential.status.ok_or(Output("an ExecCredential without `status`"))?;
    let filled = |value: Option<String>| value.filter(|value| !value.trim().is_empty());
    let expires = filled(status.expiration_timestamp)
        .map(|time| time.parse::<Timestamp>())
        .transpose()
        .map_err(|_| Credential("a malformed `expirationTimestamp`, expected RFC 3339"))?;
    let authorization = filled(status.token)
        .map(|token| source.bearer(token.trim()))
        .transpose()
        .map_err(|_| Credential("a token that HTTP headers do not allow"))?;
    let identity = match (filled(status.client_certificate_data), filled(status.client_key_data)) {
        (Some(certificate), Some(key)) => {
            Some(Identity { certificate: certificate.into(), key: key.into() })
        }
        (None, None) => None,
        _ => return Err(Credential("only a certificate or only a key, expected both")),
    };
    if authorization.is_none() && identity.is_none() {
        return Err(Credential("neither a token nor a certificate"));
    }
    // Plugins cache a credential until it expires, so asking earlier gives the same one. client-go does not either.
    Ok(Credentials {
        authorization,
        identity,
        due: expires,
        is_from_plugin: true,
        ..Credentials::default()
    })
}

fn secrets(exec: &ExecConfig) -> Vec<String> {
    let values = exec.env.iter().flatten().filter_map(|variable| variable.get("value").cloned());
    // `--secret=x` hides x as well.
    let arguments = exec.args.iter().flatten();
    let arguments = arguments.filter_map(|argument| Some(argument.split_once('=')?.1.to_owned()));
    values.chain(arguments).collect()
}
