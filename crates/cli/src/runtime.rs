//! The async runtime of a command, with its log and traces.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::Write as _;
use std::time::Duration;

use multibeam_files::output;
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
        output::flush();
        result
    });
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    output::flush_unless_stalled();
    result
}

/// Prints panics through the queue of standard error. Rust's own handler would overtake the last lines of the log, and
/// would hang on a stalled one, so that a service would never notice that its task has panicked.
pub fn queue_panic_messages() {
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        let backtrace = Backtrace::capture();
        let mut text = format!("thread '{}' {panic}\n", thread.name().unwrap_or("<unnamed>"));
        if backtrace.status() == BacktraceStatus::Captured {
            text += &backtrace.to_string();
        }
        let _ = output::Stderr.write_all(text.as_bytes());
        output::flush_unless_stalled();
    }));
}
