//! Starts and stops a coordinator: the service that decides which spec runs on which worker.

use multibeam_coordinator::files::FilesService;
use multibeam_coordinator::progress::ProgressService;
use multibeam_coordinator::{CoordinatorService, Hub, ResultsProxy};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::aggregator::v1::results_server::ResultsServer;
use multibeam_proto::coordinator::v1::coordinator_server::CoordinatorServer;
use multibeam_rt::admin::Readiness;
use multibeam_rt::memory;
use multibeam_rt::metrics::Metrics;
use multibeam_rt::metrics::calls::CallMetrics;
use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_rt::tls::Security;
use multibeam_runner::services::served::Served;
use multibeam_runner::services::server::{host_name, listen, spawn_server, url};
use multibeam_runner::services::{connect, roles};
use multibeam_runner::{Error, Notices, confirm_ended_runs};

use crate::lifecycle::{Addresses, Cause, admin, announce, end, keep_fresh, or_ipv4, signals};

/// How a coordinator runs.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Where the coordinator listens.
    pub addresses: Addresses,
    /// The URLs of the aggregators.
    pub aggregator: Vec<String>,
    /// The coordinator's name in the ledger and in messages. Default: its address and host name.
    pub name: Option<String>,
    /// Whether it becomes active at once, even if another one is active and healthy.
    pub take_over: bool,
}

/// Runs a coordinator until it is asked to stop. While another coordinator is active, this one is a standby.
/// `beside` starts what runs in the same process and acts as a user. It gets clients of the coordinator, and the URL
/// that other users need.
///
/// # Errors
/// When it cannot start or has failed.
pub async fn serve(
    settings: Settings,
    security: Security,
    notices: &Notices,
    beside: impl FnOnce(Served, String, &Spawner),
) -> Result<(), Error> {
    let readiness = Readiness::new();
    let (serving, active) = (readiness.latch("serving"), readiness.latch("office"));
    let metrics = Metrics::new("coordinator", env!("CARGO_PKG_VERSION"));
    let admin = admin(settings.addresses.admin, &readiness, &metrics)?;
    let (mut incoming, address) = listen(or_ipv4(settings.addresses.listen), &security).await?;
    let aggregator = connect::endpoints_by(&settings.aggregator, &security)?;
    let tasks = TaskGroup::new();
    keep_fresh(&security, &tasks.spawner(), &metrics, &readiness);
    let host = host_name();
    let name = settings.name.unwrap_or_else(|| format!("{address} on {host}"));
    let spawner = tasks.spawner();
    let hub = Hub::stand_by(aggregator.clone(), name, host.clone(), settings.take_over, &spawner);
    metrics.register(|registry| hub.register(registry));
    let (answers, asked) = (readiness.latch("ledger"), hub.clone());
    answers.ready();
    spawner.spawn_until_drain("ledger watch", async move {
        let mut known: Option<String> = None;
        loop {
            known = asked.ledger_trouble(known.as_deref()).await;
            match &known {
                Some(trouble) => answers.unready(trouble.clone()),
                None => answers.ready(),
            }
        }
    });
    let mut watched = hub.clone();
    spawner.spawn_until_drain("election watch", async move {
        loop {
            match watched.role_changed().await {
                None => active.ready(),
                Some(who) => active.waiting(format!("standby; active coordinator: {who}")),
            }
        }
    });
    let service = CoordinatorService::new(hub.clone(), host);
    let files = FilesService::temporary(service.clone());
    let progress = ProgressService::server(service.clone());
    let service = CoordinatorServer::new(service)
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    let results = ResultsServer::new(ResultsProxy::new(aggregator, tasks.spawner()))
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    let (connector, within) = memory::duplex();
    let router = memory::server()
        .layer(roles::deadlines())
        .layer(roles::coordinator())
        .add_service(service.clone())
        .add_service(files.clone())
        .add_service(results.clone());
    let served = router.serve_with_incoming_shutdown(within, spawner.drain().requested());
    spawn_server(&spawner, "coordinator", (), served);
    let clients = Served::over(connector.channel().into(), String::new());
    let own = clients.clone();
    spawner.spawn_until_drain("tries", async move {
        loop {
            confirm_ended_runs(own.clone(), hub.ends().await).await;
        }
    });
    beside(clients, url(address, &security), &spawner);
    let plaintext = matches!(security, Security::Plaintext);
    let calls = metrics.register(CallMetrics::register);
    let router = security
        .server()
        .layer(calls)
        .layer(roles::deadlines())
        .layer(roles::coordinator().accept_plaintext(plaintext))
        .add_service(service)
        .add_service(files)
        .add_service(progress)
        .add_service(results);
    let cutter = incoming.cutter();
    let served = router.serve_with_incoming_shutdown(incoming, spawner.drain().requested());
    spawn_server(&spawner, "coordinator", cutter, served);
    // Not earlier: if the start hangs, the first signal must end the program.
    let mut signals = signals()?;
    announce(address, settings.addresses.file.as_deref())?;
    tracing::info!(%address, "coordinator ready");
    serving.ready();
    let cause = tokio::select! {
        asked = signals.asked() => Cause::Asked(asked),
        panicked = tasks.panicked() => Cause::failed(&panicked, notices),
    };
    let ended = end(cause, signals, &serving, tasks).await;
    if let Some(admin) = admin {
        admin.shutdown();
    }
    ended
}
