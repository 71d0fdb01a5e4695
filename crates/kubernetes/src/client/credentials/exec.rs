//! Credentials of an exec plugin, by the protocol `client.authentication.k8s.io`.

use std::io;
use std::process::{Output, Stdio};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use kube::config::{ExecAuthCluster, ExecConfig, ExecInteractiveMode};
use serde::Deserialize;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};

use super::{Credentials, Source};
use crate::client::error::ClusterError;
use crate::client::input::ANSWER_BYTES;
use crate::client::redact::redact;
use crate::client::tls::Identity;

const GROUP: &str = "client.authentication.k8s.io/";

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
    let output = tokio::time::timeout(source.timeout, output(child)).await.map_err(|_| {
        failed(format!("printed nothing within {} s", source.timeout.as_secs_f64()), String::new())
    })?;
    let output = output.map_err(|error| failed(format!("failed ({error})"), String::new()))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let secrets = secrets(exec);
        let stderr = redact(&stderr, secrets.iter().map(String::as_str));
        return Err(failed(format!("failed ({})", output.status), stderr));
    }
    read(source, &output.stdout).map_err(|error| failed(error.to_string(), String::new()))
}

/// Waits for the end of a plugin. One that prints too much is killed.
async fn output(mut child: Child) -> io::Result<Output> {
    let (stdout, stderr) =
        tokio::try_join!(printed(child.stdout.take()), printed(child.stderr.take()))?;
    Ok(Output { status: child.wait().await?, stdout, stderr })
}

async fn printed(pipe: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe
        && pipe.take(ANSWER_BYTES as u64 + 1).read_to_end(&mut bytes).await? > ANSWER_BYTES
    {
        let most = ANSWER_BYTES >> 20;
        return Err(io::Error::other(format!("it printed more than the limit of {most} MiB")));
    }
    Ok(bytes)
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
    Ok(Credentials { authorization, identity, due: expires, lasting: false })
}

fn secrets(exec: &ExecConfig) -> Vec<String> {
    let values = exec.env.iter().flatten().filter_map(|variable| variable.get("value").cloned());
    // `--secret=x` hides x as well.
    let arguments = exec.args.iter().flatten();
    let arguments = arguments.filter_map(|argument| Some(argument.split_once('=')?.1.to_owned()));
    values.chain(arguments).collect()
}
