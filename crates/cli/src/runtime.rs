//! The async runtime of a command, with its log and traces.

use std::time::Duration;

use multibeam_rt::telemetry::{Collector, LogFormat, Telemetry};

use crate::error::{CliError, Exit};
use crate::terminal::{print_message, warn};

/// Not logged by default: the Kubernetes client logs every failed call as an error, and the registry client every
/// refused certificate, but both are reported elsewhere.
const MUTED_LOG_TARGETS: &str = "kube_client=off,rustls_platform_verifier=off";

/// How long threads may take to end. A blocked thread (for example by an exec plugin that hangs) must not
/// keep the program alive.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// The log of a command.
#[derive(Debug)]
pub(crate) struct LogSettings {
    /// The filter that the user gave.
    pub(crate) filter: Option<String>,
    /// The level without a filter.
    pub(crate) level: &'static str,
    /// The name of the program in traces.
    pub(crate) service: &'static str,
}

/// Runs an async command. An error is printed before the last traces are sent, because that may take long.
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
            filter: log.filter.unwrap_or_else(|| format!("{},{MUTED_LOG_TARGETS}", log.level)),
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
