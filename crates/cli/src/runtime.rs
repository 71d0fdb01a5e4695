//! The async runtime of a command, with its log and traces.

use std::time::Duration;

use multibeam_rt::telemetry::{Collector, LogFormat, Telemetry};

use crate::error::{CliError, Exit};
use crate::terminal::{print_message, warn};

/// Log targets that are off by default. The Kubernetes client logs every failed call as an error, and the TLS verifier
/// logs every rejected certificate. Multibeam reports both failures itself.
const MUTED_LOG_TARGETS: &str = "kube_client=off,rustls_platform_verifier=off";

/// How long to wait for threads at exit. A blocked thread (for example in a hanging exec plugin) must not keep the
/// process alive.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// The logging and tracing settings of a command.
#[derive(Debug)]
pub(crate) struct LogSettings {
    /// The filter that the user gave.
    pub(crate) filter: Option<String>,
    /// The level without a filter.
    pub(crate) default_level: &'static str,
    /// The service name in traces.
    pub(crate) service: &'static str,
}

/// Runs an async command. If the command fails, its error is printed before traces are flushed, because flushing may be
/// slow.
///
/// # Errors
/// When the command fails, or the runtime or log cannot be set up.
pub(crate) fn run(
    log: LogSettings,
    command: impl Future<Output = Result<Exit, CliError>>,
) -> Result<Exit, CliError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime =
        runtime.map_err(|error| CliError::environment(format!("cannot start: {error}")))?;
    multibeam_kubernetes::set_login_prompt_handler(|line| print_message(line));
    let result = runtime.block_on(async {
        let collector = Collector::from_variables(|name| std::env::var(name).ok());
        let telemetry = Telemetry {
            service: log.service,
            filter: log
                .filter
                .unwrap_or_else(|| format!("{},{MUTED_LOG_TARGETS}", log.default_level)),
            format: LogFormat::Human,
            otlp_endpoint: collector.endpoint,
        };
        let guard = telemetry.init().map_err(|error| CliError::input(error.to_string()))?;
        for warning in [collector.warning.as_deref(), guard.warning()].into_iter().flatten() {
            warn(warning);
        }
        let result = command.await.map_err(CliError::print_now);
        guard.flush();
        result
    });
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    result
}
