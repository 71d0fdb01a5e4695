//! Errors from loading a kubeconfig and from requests to the API server, with hints for the user.

use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};

use jiff::Timestamp;
use multibeam_text::Hinted;

/// A failed operation on the cluster under test.
///
/// Every variant has the cluster's name from the run file (the run's configuration). No variant wraps a `kube` error,
/// because `kube` errors can quote secrets from an exec plugin's output or from the kubeconfig.
#[derive(Debug, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum ClusterError {
    /// No kubeconfig was specified, and none exists at the default paths.
    #[message(
        "cluster `{cluster}`: no kubeconfig found, searched {}, expected a kubeconfig",
        format_paths(looked_at)
    )]
    #[hint(
        "name one with `kubeconfig` or --kubeconfig, or set KUBECONFIG; in a pod, --context in-cluster takes its \
         account"
    )]
    NoKubeconfig {
        /// Name of the cluster.
        cluster: String,
        /// The files that were tried.
        looked_at: Vec<PathBuf>,
    },
    /// The content of a kubeconfig was given in place of its path. It is not shown, because it has credentials.
    #[message("cluster `{cluster}`: expected the path of a kubeconfig, not its content")]
    ContentAsPath {
        /// Name of the cluster.
        cluster: String,
    },
    /// A kubeconfig cannot be read.
    #[message(
        "cluster `{cluster}`: cannot read the kubeconfig {}{}",
        path.display(),
        format_exceeded_limit(source)
    )]
    #[hint("{}", unreadable_hint(source))]
    UnreadableKubeconfig {
        /// Name of the cluster.
        cluster: String,
        /// The file.
        path: PathBuf,
        /// The error of the file system.
        #[source]
        source: io::Error,
    },
    /// A kubeconfig cannot be parsed. Only the position of the error is kept, because the parser's message may quote
    /// secrets from the file.
    #[message(
        "cluster `{cluster}`: {} is not a valid kubeconfig{}",
        path.display(),
        format_position(*line, *column)
    )]
    #[hint("`kubectl config view` must be able to read it")]
    InvalidKubeconfig {
        /// Name of the cluster.
        cluster: String,
        /// The file.
        path: PathBuf,
        /// The 1-based line of the error, if known.
        line: Option<u64>,
        /// The 1-based column of the error, if known.
        column: Option<u64>,
    },
    /// The named context is not in the kubeconfig.
    #[message(
        "cluster `{cluster}`: {} has no context `{context}`, expected one of {}",
        format_paths(files),
        format_contexts(known)
    )]
    UnknownContext {
        /// Name of the cluster.
        cluster: String,
        /// The kubeconfig files.
        files: Vec<PathBuf>,
        /// The requested context.
        context: String,
        /// The available contexts.
        known: Vec<String>,
    },
    /// No context was named and the kubeconfig has no current one.
    #[message(
        "cluster `{cluster}`: {} has no current context, expected `context` to be one of {}",
        format_paths(files),
        format_contexts(known)
    )]
    NoCurrentContext {
        /// Name of the cluster.
        cluster: String,
        /// The kubeconfig files.
        files: Vec<PathBuf>,
        /// The available contexts.
        known: Vec<String>,
    },
    /// The context names an entry that is missing or incomplete.
    #[message(
        "cluster `{cluster}`: context `{context}` of the kubeconfig is incomplete: {missing}"
    )]
    IncompleteContext {
        /// Name of the cluster.
        cluster: String,
        /// The context.
        context: String,
        /// Describes the missing entry.
        missing: String,
    },
    /// A certificate, key, or token named by the kubeconfig cannot be used.
    #[message("cluster `{cluster}`: the credentials of the kubeconfig cannot be used: {detail}")]
    Credentials {
        /// Name of the cluster.
        cluster: String,
        /// Describes the problem, without quoting the credentials.
        detail: String,
    },
    /// The exec plugin that provides the credentials failed.
    #[message(
        "cluster `{cluster}`: the exec plugin `{command}` of the kubeconfig {reason}{}",
        format_stderr(stderr)
    )]
    #[hint("run it by hand, or log in again")]
    ExecPlugin {
        /// Name of the cluster.
        cluster: String,
        /// The command, without its arguments: they may hold secrets.
        command: String,
        /// How it failed.
        reason: String,
        /// The tail of the plugin's standard error, redacted.
        stderr: String,
    },
    /// The client certificate has expired, and the API server refused it.
    #[message(
        "cluster `{cluster}`: the client certificate of the kubeconfig expired at {expired_at}"
    )]
    #[hint("renew it, e.g. with `kubeadm certs renew` or by fetching the kubeconfig again")]
    ExpiredCertificate {
        /// Name of the cluster.
        cluster: String,
        /// The certificate's `notAfter`.
        expired_at: Timestamp,
    },
    /// The API server does not accept the credentials (401).
    #[message(
        "cluster `{cluster}`: the API server {server} does not accept the credentials, Unauthorized"
    )]
    #[hint(
        "the token or certificate is invalid or belongs to another cluster; check with `kubectl auth whoami`"
    )]
    Unauthorized {
        /// Name of the cluster.
        cluster: String,
        /// URL of the API server.
        server: String,
    },
    /// The credentials are valid, but do not allow the operation (403).
    #[message("cluster `{cluster}`: not allowed to {operation}, 403 Forbidden: {message}")]
    #[hint("conformance runs need cluster-admin")]
    Forbidden {
        /// Name of the cluster.
        cluster: String,
        /// The attempted operation.
        operation: String,
        /// The server's message.
        message: String,
    },
    /// The API server did not answer.
    #[message("cluster `{cluster}`: the API server {server} cannot be reached{tries}: {}", obstacle.message())]
    #[optional_hint(obstacle.hint())]
    Unreachable {
        /// Name of the cluster.
        cluster: String,
        /// URL of the API server.
        server: String,
        /// Why the server cannot be reached.
        obstacle: UnreachableReason,
        /// How many times the request was sent.
        tries: RequestAttempts,
    },
    /// The server answered, but not like an API server.
    #[message(
        "cluster `{cluster}`: {server} does not answer like a Kubernetes API server: {detail}"
    )]
    #[hint("check `server` in the kubeconfig")]
    NotKubernetes {
        /// Name of the cluster.
        cluster: String,
        /// URL of the server.
        server: String,
        /// Describes the unexpected response.
        detail: String,
    },
    /// The API server refused an operation for another reason.
    #[message(
        "cluster `{cluster}`: cannot {operation}, the API server answered {status}{tries}: {message}"
    )]
    Api {
        /// Name of the cluster.
        cluster: String,
        /// The attempted operation.
        operation: String,
        /// HTTP status.
        status: u16,
        /// The server's message.
        message: String,
        /// How many times the request was sent.
        tries: RequestAttempts,
    },
    /// A private copy of the kubeconfig cannot be written.
    #[message("cluster `{cluster}`: cannot write the private kubeconfig {}", path.display())]
    WriteKubeconfig {
        /// Name of the cluster.
        cluster: String,
        /// The file.
        path: PathBuf,
        /// The error of the file system.
        #[source]
        source: io::Error,
    },
}

impl ClusterError {
    /// Whether the text of a 403 is the API server's own, about the user. It also passes on what a kubelet says about
    /// the API server's credentials.
    pub fn is_about_the_user(message: &str) -> bool {
        message.contains(" is forbidden: ")
    }

    /// Whether RBAC or an admission policy rejected the request. Policies may respond with 400, 403, or 422.
    pub fn is_denied_by_policy(&self) -> bool {
        matches!(self, Self::Forbidden { .. } | Self::Api { status: 400 | 422, .. })
    }

    /// Whether a retry may succeed. False for invalid input and rejected credentials.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Unreachable { obstacle, .. } => obstacle.is_transient(),
            Self::Api { status, .. } => *status == 429 || *status >= 500,
            _ => false,
        }
    }

    /// Whether the kubeconfig is readable, but the context is unknown or incomplete.
    pub fn is_context_error(&self) -> bool {
        matches!(self, Self::UnknownContext { .. } | Self::IncompleteContext { .. })
    }

    /// Whether the API server gave no answer at all.
    pub fn is_unreachable(&self) -> bool {
        matches!(self, Self::Unreachable { .. })
    }

    /// Clones a `Credentials` or `ExecPlugin` error. Returns `None` for other variants.
    pub(crate) fn clone_credentials_error(&self) -> Option<Self> {
        match self {
            Self::Credentials { cluster, detail } => {
                Some(Self::Credentials { cluster: cluster.clone(), detail: detail.clone() })
            }
            Self::ExecPlugin { cluster, command, reason, stderr } => {
                let [cluster, command, reason, stderr] =
                    [cluster, command, reason, stderr].map(String::clone);
                Some(Self::ExecPlugin { cluster, command, reason, stderr })
            }
            _ => None,
        }
    }

    /// Records in the error how many times the request was sent.
    pub(crate) fn with_attempts(mut self, attempts: RequestAttempts) -> Self {
        if let Self::Unreachable { tries, .. } | Self::Api { tries, .. } = &mut self {
            *tries = attempts;
        }
        self
    }

    pub(crate) fn is_conflict(&self) -> bool {
        matches!(self, Self::Api { status: 409, .. })
    }

    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::Api { status: 404, .. })
    }
}

/// Why an API server cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum UnreachableReason {
    /// The host name has no address.
    #[message("the host name cannot be resolved")]
    #[hint("check `server` in the kubeconfig and the DNS of this host")]
    Dns,
    /// The connection was refused.
    #[message("connection refused")]
    #[hint("is the API server running, and is the port right?")]
    Refused,
    /// No answer in time.
    #[message("no answer within {} s", _0.as_secs_f64())]
    Timeout(Duration),
    /// The server's certificate is signed by a CA that the kubeconfig does not name.
    #[message("its certificate is signed by an unknown authority")]
    #[hint("`certificate-authority` in the kubeconfig belongs to another cluster")]
    UnknownAuthority,
    /// The server's certificate is for other names.
    #[message("its certificate is not valid for this host name")]
    #[hint("set `tls-server-name` in the kubeconfig, or use a name in the certificate")]
    WrongName,
    /// The server's certificate has expired or is not valid yet.
    #[message("its certificate has expired or is not valid yet")]
    #[hint("renew the API server's certificate, and check the clocks")]
    ServerCertificateExpired,
    /// The server uses an intermediate CA's certificate as its own server certificate.
    #[message("its certificate is a CA certificate, signed by another CA")]
    #[hint("use this certificate itself as `certificate-authority`")]
    CertificateOfAuthority,
    /// Another failure of the TLS handshake.
    #[message("TLS failed: {_0}")]
    Tls(String),
    /// The connection broke.
    #[message("the connection broke: {_0}")]
    Broken(String),
    /// A proxy that cannot be used.
    #[message("the proxy cannot be used: {_0}")]
    #[hint("check `proxy-url` in the kubeconfig, HTTPS_PROXY, and NO_PROXY")]
    Proxy(String),
}

impl UnreachableReason {
    fn is_transient(&self) -> bool {
        matches!(self, Self::Dns | Self::Refused | Self::Timeout(_) | Self::Broken(_))
    }
}

fn format_paths(paths: &[PathBuf]) -> String {
    if paths.is_empty() {
        return "no file".to_owned();
    }
    let shown: Vec<String> = paths.iter().map(|p| p.display().to_string()).collect();
    shown.join(", ")
}

fn is_limit_exceeded(source: &io::Error) -> bool {
    matches!(source.kind(), io::ErrorKind::FileTooLarge | io::ErrorKind::TimedOut)
}

/// The message repeats an exceeded limit of size or time, because many callers do not print an error's source.
fn format_exceeded_limit(source: &io::Error) -> String {
    if is_limit_exceeded(source) { format!(", {source}") } else { String::new() }
}

fn unreadable_hint(source: &io::Error) -> &'static str {
    if is_limit_exceeded(source) {
        "`kubectl config view --minify --flatten` prints a small one"
    } else {
        "check the path and its permissions"
    }
}

fn format_contexts(names: &[String]) -> String {
    if names.is_empty() {
        return "its contexts, but it has none".to_owned();
    }
    let shown: Vec<String> = names.iter().map(|n| format!("`{n}`")).collect();
    shown.join(", ")
}

fn format_position(line: Option<u64>, column: Option<u64>) -> String {
    match (line, column) {
        (Some(line), Some(column)) => format!(" (line {line}, column {column})"),
        (Some(line), None) => format!(" (line {line})"),
        _ => String::new(),
    }
}

fn format_stderr(stderr: &str) -> String {
    if stderr.is_empty() { String::new() } else { format!(", it said: {stderr}") }
}

/// How many times a failed request was sent, and over what period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestAttempts {
    /// The number of attempts; 0 and 1 mean that the request was not retried.
    pub count: u32,
    /// The total duration of all attempts.
    pub over: Duration,
}

impl fmt::Display for RequestAttempts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.count < 2 {
            return Ok(());
        }
        write!(f, ", asked {} times within {} s", self.count, self.over.as_secs().max(1))
    }
}
