//! `multibeam worker`: starts a worker service for one cluster.

use std::time::Duration;

use multibeam_services::worker::{Settings, serve};

use crate::args::WorkerArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;

/// Runs a worker until it is asked to stop.
pub(super) async fn run(args: WorkerArgs) -> Result<Exit, CliError> {
    let settings = Settings {
        cluster: args.cluster,
        kubeconfig: args.kubeconfig,
        context: args.context,
        service_account: args.service_account,
        // systemd passes a variable that is not set as an empty argument.
        suite: args.suite.filter(|suite| !suite.as_os_str().is_empty()),
        processes: args.processes,
        data: args.data,
        keep_days: args.keep_days,
        keep_gib: args.keep_gib,
        coordinator: args.coordinator,
        aggregator: args.aggregator,
        accept: args.accept,
        patience: Duration::from_secs(args.patience),
        pod: args.pod,
        admin: args.admin,
        tls: (&args.tls).into(),
    };
    serve(settings, args.registry.as_deref(), &stderr_notices()).await?;
    Ok(Exit::SUCCESS)
}
