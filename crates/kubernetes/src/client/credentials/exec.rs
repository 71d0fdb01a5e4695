//! Gets credentials from a kubeconfig's exec plugin, using the `client.authentication.k8s.io` protocol.

use std::io;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use kube::config::{ExecAuthCluster, ExecConfig, ExecInteractiveMode};
use multibeam_model::secrets::INHERITED_SECRETS;
use multibeam_model::secrets::Redactor;
use serde::Deserialize;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep_until};

use super::prompt::LoginPrompt;
use super::{CredentialSource, Credentials};
use crate::client::bounded_file::MAX_RESPONSE_BYTES;
use crate::client::error::ClusterError;
use crate::client::redact::redact;
use crate::client::tls::ClientIdentity;

const API_GROUP_PREFIX: &str = "client.authentication.k8s.io/";

/// Multiplies the timeout of a plugin that has asked the user to open a URL.
const LOGIN_TIMEOUT_FACTOR: u32 = 5;

/// How long to wait for the rest of a failed plugin's message. A browser that the plugin started may keep the pipe
/// open.
const STDERR_TIMEOUT: Duration = Duration::from_secs(2);

/// A plugin's configuration or output is invalid. No message quotes the output, which contains the token.
#[derive(Debug, thiserror::Error)]
enum PluginError {
    #[error("has no `command`")]
    NoCommand,
    #[error("needs a terminal (`interactiveMode: Always`), but a worker has none")]
    Interactive,
    #[error(
        "has an `apiVersion` that kubectl has refused since v1.24, expected {API_GROUP_PREFIX}v1 or v1beta1"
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

/// Runs the exec plugin, and returns the credentials that it prints.
pub(super) async fn fetch_credentials(
    source: &CredentialSource<'_>,
    exec: &ExecConfig,
) -> Result<Credentials, ClusterError> {
    let name = exec.command.clone().unwrap_or_default();
    let plugin_error = |reason: String, stderr: String| ClusterError::ExecPlugin {
        cluster: source.cluster.to_owned(),
        command: name.clone(),
        reason,
        stderr,
    };
    validate_config(exec).map_err(|error| plugin_error(error.to_string(), String::new()))?;
    let child = build_command(source, exec)?.spawn().map_err(|error| {
        let hint = exec.install_hint.as_deref().unwrap_or_default();
        plugin_error(format!("cannot be started ({error})"), redact(hint, []))
    })?;
    let label = format!("cluster {}: `{name}`", source.cluster);
    let mut prompt = LoginPrompt::new(label, secrets(exec), source.awaits_login);
    let reason = match wait_with_output(child, source.timeout, &mut prompt).await {
        Ok((status, stdout)) if status.success() => {
            let parsed = parse_credentials(source, &stdout)
                .map_err(|error| plugin_error(error.to_string(), String::new()));
            return Ok(Credentials { needed_login: prompt.awaits_login(), ..parsed? });
        }
        Ok((status, _)) => format!("failed ({status})"),
        Err(error) if error.kind() == io::ErrorKind::TimedOut => error.to_string(),
        Err(error) => return Err(plugin_error(format!("failed ({error})"), String::new())),
    };
    Err(plugin_error(reason, prompt.stderr_tail()))
}

/// Waits for a plugin to exit, and returns its standard output. A plugin that prints too much is killed.
async fn wait_with_output(
    mut child: Child,
    timeout: Duration,
    prompt: &mut LoginPrompt<'_>,
) -> io::Result<(ExitStatus, Vec<u8>)> {
    let started_at = Instant::now();
    let stdout = child.stdout.take();
    let mut stderr = child.stderr.take().expect("it is piped").take(MAX_RESPONSE_BYTES as u64 + 1);
    let mut exit = std::pin::pin!(async {
        let stdout = read_limited(stdout).await?;
        io::Result::Ok((child.wait().await?, stdout))
    });
    let mut stderr_is_open = true;
    loop {
        let limit = if prompt.has_login_url() { timeout * LOGIN_TIMEOUT_FACTOR } else { timeout };
        let prompt_deadline = prompt.next_deadline();
        tokio::select! {
            biased;
            () = sleep_until(prompt_deadline.unwrap_or(started_at)), if prompt_deadline.is_some() => prompt.handle_deadline(),
            read = stderr.read_buf(&mut prompt.stderr), if stderr_is_open => {
                stderr_is_open = read? > 0;
                check_size(&prompt.stderr)?;
                prompt.on_stderr_output();
            }
            exit = &mut exit => {
                let (status, stdout) = exit?;
                if !status.success() {
                    let drain_stderr = async { while let Ok(1..) = stderr.read_buf(&mut prompt.stderr).await {} };
                    let _ = tokio::time::timeout(STDERR_TIMEOUT, drain_stderr).await;
                }
                return Ok((status, stdout));
            }
            () = sleep_until(started_at + limit) => {
                let message = format!("gave no credentials within {} s", limit.as_secs_f64());
                return Err(io::Error::new(io::ErrorKind::TimedOut, message));
            }
        }
    }
}

async fn read_limited(pipe: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        pipe.take(MAX_RESPONSE_BYTES as u64 + 1).read_to_end(&mut bytes).await?;
    }
    check_size(&bytes).map(|()| bytes)
}

fn check_size(bytes: &[u8]) -> io::Result<()> {
    if bytes.len() > MAX_RESPONSE_BYTES {
        let limit_mib = MAX_RESPONSE_BYTES >> 20;
        return Err(io::Error::other(format!("it printed more than the limit of {limit_mib} MiB")));
    }
    Ok(())
}

/// Rejects configurations that kubectl and the suite would reject.
fn validate_config(exec: &ExecConfig) -> Result<(), PluginError> {
    if exec.command.as_deref().unwrap_or_default().is_empty() {
        return Err(PluginError::NoCommand);
    }
    if exec.interactive_mode == Some(ExecInteractiveMode::Always) {
        return Err(PluginError::Interactive);
    }
    match exec.api_version.as_deref().unwrap_or_default().strip_prefix(API_GROUP_PREFIX) {
        Some("v1" | "v1beta1") => Ok(()),
        _ => Err(PluginError::OldApiVersion),
    }
}

fn build_command(
    source: &CredentialSource<'_>,
    exec: &ExecConfig,
) -> Result<Command, ClusterError> {
    let mut spec = json!({"interactive": false});
    if exec.provide_cluster_info {
        let mut cluster = source.selected.cluster();
        // Inline the CA file, because `kube` would read it without a size limit.
        cluster.certificate_authority_data =
            source.ca_certificates(&cluster)?.map(|pem| STANDARD.encode(pem));
        cluster.certificate_authority = None;
        let cluster = ExecAuthCluster::try_from(&cluster)
            .map_err(|_| source.unusable_error("the exec plugin needs `provideClusterInfo`, but the cluster's CA certificate cannot be read"))?;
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
fn parse_credentials(
    source: &CredentialSource<'_>,
    stdout: &[u8],
) -> Result<Credentials, PluginError> {
    use PluginError::{Credential, Output};
    let text = str::from_utf8(stdout).map_err(|_| Output("something that is not text"))?;
    let credential: ExecCredential =
        serde_saphyr::from_str(text).map_err(|_| Output("no ExecCredential"))?;
    let status = credential.status.ok_or(Output("an ExecCredential without `status`"))?;
    let non_empty = |value: Option<String>| value.filter(|value| !value.trim().is_empty());
    let expires = non_empty(status.expiration_timestamp)
        .map(|time| time.parse::<Timestamp>())
        .transpose()
        .map_err(|_| Credential("a malformed `expirationTimestamp`, expected RFC 3339"))?;
    let authorization = non_empty(status.token)
        .map(|token| source.bearer_header(token.trim()))
        .transpose()
        .map_err(|_| Credential("a token that HTTP headers do not allow"))?;
    let identity =
        match (non_empty(status.client_certificate_data), non_empty(status.client_key_data)) {
            (Some(certificate), Some(key)) => {
                Some(ClientIdentity { certificate: certificate.into(), key: key.into() })
            }
            (None, None) => None,
            _ => return Err(Credential("only a certificate or only a key, expected both")),
        };
    if authorization.is_none() && identity.is_none() {
        return Err(Credential("neither a token nor a certificate"));
    }
    // Plugins cache a credential until it expires, so renewing earlier returns the same one. client-go also waits for
    // the expiry.
    Ok(Credentials {
        authorization,
        identity,
        renew_at: expires,
        is_from_plugin: true,
        ..Credentials::default()
    })
}

/// The values to redact from the plugin's standard error: those of its environment variables and `key=value` arguments.
fn secrets(exec: &ExecConfig) -> Vec<String> {
    let values = exec.env.iter().flatten().filter_map(|variable| variable.get("value").cloned());
    // In an argument such as `--secret=x`, the value is treated as a secret too.
    let arguments = exec.args.as_deref().unwrap_or_default();
    let settings =
        arguments.iter().filter_map(|argument| Some(argument.split_once('=')?.1.to_owned()));
    let named = Redactor::from_arguments(arguments).secrets().to_vec();
    values.chain(settings).chain(named).chain(INHERITED_SECRETS.all()).collect()
}
