//! `multibeam ginkgo`: a drop-in replacement for the `ginkgo` command.

use multibeam_files::output::Stdout;
use multibeam_ginkgo_cli::GinkgoCliContext;
use multibeam_rt::drain::Signals;
use multibeam_support::error::Error;
use multibeam_support::notice::{Notice, Notices};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::args::RawArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;

/// Runs a `ginkgo` command line. As in Ginkgo, every error gives exit status 1.
pub(super) async fn run(args: RawArgs) -> Result<Exit, CliError> {
    let status = run_line(args).await.map_err(|error| CliError::from(error).print_now());
    Ok(Exit(status.unwrap_or(1)))
}

async fn run_line(args: RawArgs) -> Result<u8, Error> {
    let args = args.args.into_iter().map(|arg| arg.into_string());
    let args = args.collect::<Result<Vec<_>, _>>();
    let args = args.map_err(|arg| Error::input(format!("expected UTF-8, got {arg:?}")))?;
    let signal_error = |error| Error::environment("cannot handle signals").caused_by(error);
    let mut signals = Signals::new().map_err(signal_error)?;
    // Users send SIGUSR1 to all Ginkgo processes to get progress reports. The signal must not kill this process.
    let _progress = signal(SignalKind::user_defined1()).map_err(signal_error)?;
    let (count, interrupts) = watch::channel(0);
    let count_interrupts = async {
        loop {
            signals.recv().await;
            count.send_modify(|count| *count += 1);
        }
    };
    let printer = stderr_notices();
    let notices = Notices::new(move |notice| match notice {
        Notice::Info(_) | Notice::Step(_) | Notice::Progress(_) => {}
        other => printer.send(other),
    });
    let context = GinkgoCliContext { out: &mut Stdout, notices, interrupts };
    tokio::select! {
        status = multibeam_ginkgo_cli::run(&args, context) => status,
        never = count_interrupts => never,
    }
}
