//! Starts and stops a coordinator: the service that decides which spec runs on which worker.
//!
//! The `Hub` holds the coordinator's runs and its role, active or standby. Decisions are recorded in the ledger, a log
//! that the aggregator services store.

use multibeam_coordinator::files::FilesService;
use multibeam_coordinator::last_runs::LastRunMetrics;
use multibeam_coordinator::progress::ProgressService;
use multibeam_coordinator::worker_counts::WorkerCountService;
use multibeam_coordinator::{CoordinatorService, Hub, ResultsProxy, coordinator_routes};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::aggregator::v1::results_server::ResultsServer;
use multibeam_proto::workers::workers_server::WorkersServer;
use multibeam_rt::admin::Readiness;
use multibeam_rt::drain::Signals;
use multibeam_rt::metrics::Metrics;
use multibeam_rt::metrics::calls::CallMetrics;
use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_rt::tls::Security;
use multibeam_rt::{memory, server};
use multibeam_runner::retry_failures_of_ended_runs;
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::grpc::server::{host_name, listen, server_url, spawn_server};
use multibeam_runs::grpc::{connect, roles};
use multibeam_runs::last_runs::export_last_runs;
use multibeam_runs::past::PreparedColumns;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;

use crate::lifecycle::{
    Addresses, ShutdownReason, shut_down, start_admin_server, watch_certificates, watch_ledger,
    with_ipv4_fallback, write_address_file,
};

/// The configuration of a coordinator.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Where the coordinator listens.
    pub addresses: Addresses,
    /// The URLs of the aggregators.
    pub aggregator: Vec<String>,
    /// The coordinator's name in the ledger and in messages. Default: its address and host name.
    pub name: Option<String>,
    /// Whether this coordinator becomes active at once, even if another one is active and healthy.
    pub take_over: bool,
}

/// Runs a coordinator until a signal arrives. While another coordinator is active, this one is a standby, and its
/// readiness check named `office` reports that it is waiting.
///
/// The API is served twice: on the network, and in memory for clients in this process. When a run has ended, one
/// such client retries its failed specs, one exports its conclusion as metrics, and one prepares it for the test
/// history. `start_clients` starts the others, such as the web UI. It receives an in-memory connection, and the URL for
/// external users.
///
/// # Errors
/// When the coordinator cannot start, or fails while running.
pub async fn serve(
    settings: Settings,
    security: Security,
    mut signals: Signals,
    notices: &Notices,
    start_clients: impl FnOnce(RunClient, String, &Spawner),
) -> Result<(), Error> {
    let readiness = Readiness::new();
    let serving = readiness.latch("serving");
    let active = readiness.latch("office");
    let metrics = Metrics::new("coordinator", env!("CARGO_PKG_VERSION"));
    let admin = start_admin_server(settings.addresses.admin, &readiness, &metrics)?;
    let (mut incoming, address) =
        listen(with_ipv4_fallback(settings.addresses.listen), &security).await?;
    let aggregator =
        connect::endpoints_with_security(&settings.aggregator, &security)?.tracking_ledger();
    let tasks = TaskGroup::new();
    watch_certificates(&security, &tasks.spawner(), &metrics, &readiness);
    let host = host_name();
    let name = settings.name.unwrap_or_else(|| format!("{address} on {host}"));
    let spawner = tasks.spawner();
    let hub = Hub::stand_by(aggregator.clone(), name, host.clone(), settings.take_over, &spawner);
    metrics.register(|registry| hub.register_metrics(registry));
    watch_ledger(hub.aggregators(), &readiness, &spawner);
    let mut election_hub = hub.clone();
    spawner.spawn_until_drain("election watch", async move {
        loop {
            match election_hub.role_changed().await {
                None => active.set_ready(),
                Some(leader) => {
                    active.set_waiting(format!("standby; active coordinator: {leader}"))
                }
            }
        }
    });
    let service = CoordinatorService::new(hub.clone(), host);
    let files = FilesService::with_temporary_storage(service.clone());
    let progress = ProgressService::server(service.clone());
    let workers = WorkersServer::new(WorkerCountService(hub.clone()));
    let results = ResultsServer::new(ResultsProxy::new(aggregator, tasks.spawner()))
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    let (connector, local_incoming) = memory::duplex();
    let columns = PreparedColumns::default();
    let routes =
        coordinator_routes(service, files).add_service(results).add_service(columns.server());
    let drained = || spawner.drain_signal().requested();
    let layers = (roles::deadlines(), roles::coordinator());
    let server = server::serve(memory::server(), layers, routes.clone(), local_incoming, drained());
    spawn_server(&spawner, "coordinator", (), server);
    // Each client has its own connection, so that one's unread data cannot block the other.
    let local_client = || RunClient::from_endpoints(connector.channel().into(), String::new());
    let metrics_client = local_client();
    let metrics_hub = hub.clone();
    let last_runs = LastRunMetrics::default();
    metrics.register(|registry| last_runs.register(registry));
    spawner.spawn_until_drain("last runs", async move {
        loop {
            let ended_runs = metrics_hub.subscribe_to_run_ends().await;
            export_last_runs(&metrics_client, ended_runs, &last_runs).await;
        }
    });
    let columns_client = local_client();
    let columns_hub = hub.clone();
    spawner.spawn_until_drain("test history", async move {
        loop {
            columns.keep_current(&columns_client, columns_hub.subscribe_to_run_ends().await).await;
        }
    });
    let retry_client = local_client();
    spawner.spawn_until_drain("tries", async move {
        loop {
            retry_failures_of_ended_runs(retry_client.clone(), hub.subscribe_to_run_ends().await)
                .await;
        }
    });
    start_clients(local_client(), server_url(address, &security), &spawner);
    let plaintext = matches!(security, Security::Plaintext);
    let call_metrics = metrics.register(CallMetrics::register);
    let layers =
        (call_metrics, roles::deadlines(), roles::coordinator().accept_plaintext(plaintext));
    let routes = routes.add_service(progress).add_service(workers);
    let connection_closer = incoming.take_closer();
    let server = server::serve(security.server(), layers, routes, incoming, drained());
    spawn_server(&spawner, "coordinator", connection_closer, server);
    write_address_file(address, settings.addresses.file.as_deref())?;
    tracing::info!(%address, "coordinator ready");
    serving.set_ready();
    let shutdown_reason = tokio::select! {
        signal = signals.recv() => ShutdownReason::Signal(signal),
        panicked = tasks.panicked() => ShutdownReason::failed(&panicked, notices),
    };
    let result = shut_down(shutdown_reason, signals, &serving, tasks).await;
    if let Some(admin) = admin {
        admin.shutdown();
    }
    result
}
