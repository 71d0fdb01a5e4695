//! Starts and stops an aggregator: the service that stores the ledger (the durable record of all runs), alone or in a
//! Raft group.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use multibeam_aggregator::peers::{PeerConfig, Peers};
use multibeam_aggregator::services::{
    BackupService, LeaderForwarder, PositionLayer, member_routes,
};
use multibeam_aggregator::store::{Identity, MemberDirectory, PeerIdentities};
use multibeam_aggregator::{
    Aggregator, BootstrapMode, LedgerError, LedgerHandle, Limits, Member, NodeConfig, NodeId,
    Setup, WatchdogSchedule, retention,
};
use multibeam_rt::admin::{Readiness, ReadinessLatch};
use multibeam_rt::drain::Signals;
use multibeam_rt::limits::DRAIN_GRACE;
use multibeam_rt::metrics::Metrics;
use multibeam_rt::metrics::calls::CallMetrics;
use multibeam_rt::server;
use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_rt::tls::Security;
use multibeam_rt::trace::ExtractLayer;
use multibeam_runs::grpc::server::{host_name, listen, spawn_server};
use multibeam_runs::grpc::{connect, roles};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _, combine_results};
use multibeam_support::location::Tls;
use multibeam_support::notice::Notices;
use multibeam_text::with_hint;
use tokio::sync::mpsc;

use crate::lifecycle::{
    Addresses, DAY, ShutdownReason, install_signal_handlers, shut_down, start_admin_server,
    watch_certificates, with_ipv4_fallback, write_address_file,
};

/// The capacity of the channel that carries events from other members to the ledger's thread.
const PEER_EVENT_CAPACITY: usize = 1024;

/// How often to check for a leader, to update `/ready`.
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long a shutdown waits for a ledger that is still being opened.
const OPEN_GRACE: Duration = Duration::from_secs(5);

/// The configuration of an aggregator.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Where the aggregator listens.
    pub addresses: Addresses,
    /// The directory of its ledger.
    pub data: PathBuf,
    /// The member's number in the group. Defaults to the host name's trailing number plus 1, so `aggregator-0` is
    /// member 1.
    pub node: Option<u64>,
    /// The founding members' numbers and URLs. If empty, this aggregator is the only member.
    pub members: Vec<(u64, String)>,
    /// Whether this aggregator waits to be added to an existing group.
    pub join: bool,
    /// The URL at which the other members reach this aggregator.
    pub address: Option<String>,
    /// The name of the group.
    pub group: String,
    /// For how many days runs are kept after their end. 0 is forever.
    pub keep_days: u32,
    /// The aggregator's certificates.
    pub tls: Tls,
}

/// Serves a ledger, alone or as a member of a group, until a signal arrives.
///
/// A watchdog checks the ledger's thread on a schedule (`Setup::looks`). If that thread hangs
/// (`LedgerError::Standstill`), a clean shutdown is impossible: the error is reported, and `abort` is called. So it is
/// if the ledger is still not open 5 s after a signal.
///
/// # Errors
/// When the aggregator cannot start, or fails while running.
pub async fn serve(
    mut settings: Settings,
    notices: &Notices,
    abort: fn() -> !,
) -> Result<(), Error> {
    let mut next_start = Some(install_signal_handlers()?);
    while let Some(signals) = next_start {
        next_start = serve_until_stopped(&mut settings, signals, notices, abort).await?;
    }
    Ok(())
}

/// Opens the ledger, and serves it. If a restore stops it, this returns `signals` for the next start, and `settings`
/// has the port that the system picked.
async fn serve_until_stopped(
    settings: &mut Settings,
    mut signals: Signals,
    notices: &Notices,
    abort: fn() -> !,
) -> Result<Option<Signals>, Error> {
    let readiness = Readiness::new();
    let serving = readiness.latch("serving");
    let has_leader = readiness.latch("leader");
    let metrics = Metrics::new("aggregator", env!("CARGO_PKG_VERSION"));
    let admin = start_admin_server(settings.addresses.admin, &readiness, &metrics)?;
    let security = connect::load_security(&settings.tls)?;
    let (mut incoming, bound_address) =
        listen(with_ipv4_fallback(settings.addresses.listen), &security).await?;
    settings.addresses.listen = bound_address;
    let node = resolve_node_id(settings)?;
    let (membership, address) = initial_membership(settings, node, bound_address, &security)?;
    let tasks = TaskGroup::new();
    let spawner = tasks.spawner();
    let identity = Identity { node, group: settings.group.clone() };
    let open = {
        let settings = settings.clone();
        let security = security.clone();
        let spawner = spawner.clone();
        let member = (identity.clone(), address);
        move || open_ledger(settings, member, membership, security, spawner)
    };
    let mut opening = tokio::task::spawn_blocking(open);
    let (opened, early_signal) = tokio::select! {
        opened = &mut opening => (opened, None),
        asked = signals.recv() => match tokio::time::timeout(OPEN_GRACE, opening).await {
            Ok(opened) => (opened, Some(asked)),
            // It is safe to exit at any point of replaying the log, but that thread cannot be stopped.
            Err(_) => {
                tracing::warn!(%asked, "ended: forced before the ledger was open");
                abort()
            }
        },
    };
    let (ledger, peers, peer_identities) = opened.or_fail(ErrorKind::Environment)??;
    let client_security = security.clone();
    let forwarder = LeaderForwarder::new(Arc::new(move |address: &str| {
        client_security.channel(address).map_err(|error| tonic::Status::internal(error.to_string()))
    }));
    metrics.register(|registry| ledger.register(registry));
    spawner.spawn("leader watch", watch_leader(ledger.clone(), has_leader));
    if settings.keep_days > 0 {
        let retention = retention::run(ledger.clone(), DAY * settings.keep_days);
        spawner.spawn_until_drain("retention", retention);
    }
    let plaintext = matches!(security, Security::Plaintext);
    let call_metrics = metrics.register(CallMetrics::register);
    let backups = BackupService::new(
        ledger.clone(),
        settings.data.clone(),
        identity,
        Arc::clone(&peer_identities),
        spawner.clone(),
    );
    let role = roles::aggregator().accept_plaintext(plaintext);
    let position = PositionLayer::new(ledger.clone(), Arc::clone(&peer_identities));
    let layers = (call_metrics, roles::deadlines(), role, ExtractLayer, position);
    let routes = member_routes(&ledger, forwarder, peer_identities, &backups, &peers);
    watch_certificates(&security, &spawner, &metrics, &readiness);
    let connection_closer = incoming.take_closer();
    let drained = spawner.drain_signal().requested();
    let server = server::serve(security.server(), layers, routes, incoming, drained);
    spawn_server(&spawner, "aggregator", connection_closer, server);
    write_address_file(bound_address, settings.addresses.file.as_deref())?;
    tracing::info!(address = %bound_address, %node, data = %settings.data.display(), "aggregator ready");
    serving.set_ready();
    let stopped = async {
        ledger.stopped().await?;
        backups.restore_ended().await;
        Ok::<_, Arc<LedgerError>>(())
    };
    let shutdown_reason = tokio::select! {
        Some(signal) = std::future::ready(early_signal) => ShutdownReason::Signal(signal),
        signal = signals.recv() => ShutdownReason::Signal(signal),
        error = wait_for_wrong_founding(&ledger, &peers) => {
            ShutdownReason::Finished(Err(notices.announce_error(error)))
        }
        stopped = stopped => match stopped {
            // Only a restore stops the ledger without an error.
            Ok(()) => {
                serving.set_unready("starting again after a restore");
                tasks.shutdown(DRAIN_GRACE).await.or_fail(ErrorKind::Environment)?;
                if let Some(admin) = admin {
                    admin.shutdown();
                }
                return Ok(Some(signals));
            }
            Err(error) => {
                let shutdown_reason = ShutdownReason::failed(&*error, notices);
                if matches!(*error, LedgerError::Standstill { .. }) {
                    // Do not drain: other threads may be blocked by the one that hangs.
                    abort();
                }
                shutdown_reason
            }
        },
        panicked = tasks.panicked() => ShutdownReason::failed(&panicked, notices),
    };
    // Shut down the ledger first, so that pending calls get a response and another member becomes leader before this
    // one exits.
    let ledger_result = match &shutdown_reason {
        ShutdownReason::Signal(_) => {
            let ledger_result = ledger.shutdown().await;
            ledger_result.map_err(|error| Error::from_error_text(ErrorKind::Environment, &*error))
        }
        ShutdownReason::Finished(_) => Ok(()),
    };
    let result =
        combine_results(ledger_result, shut_down(shutdown_reason, signals, &serving, tasks).await);
    if let Some(admin) = admin {
        admin.shutdown();
    }
    result.map(|()| None)
}

/// Waits until it turns out that this member has founded a second ledger, by mistake: a voter of its group has another
/// one. Clients would see two ledgers, so the one without runs gives way.
async fn wait_for_wrong_founding(ledger: &LedgerHandle, peers: &Peers) -> Error {
    loop {
        let stranger = peers.next_stranger().await;
        let votes =
            ledger.status().members.iter().any(|member| member.id == stranger && member.votes);
        // A ledger that a restore has stopped is about to be replaced.
        let is_running = ledger.progress_counter().is_some();
        if votes && is_running && ledger.runs().is_empty() {
            return Error::input(format!("member {stranger} has another ledger than this aggregator, whose ledger has no runs"))
                .hint("to extend the group of that member, empty --data here, start with --join instead of --member, and run `multibeam aggregator add`")
                .hint("for a new group, give all members the same --member list, and either empty directories or the same backup")
                .hint("after an interrupted restore, empty the volumes or directories of all members, and restore again");
        }
    }
}

/// Opens the ledger of the member with this identity and address, and replays its log. This blocks.
fn open_ledger(
    settings: Settings,
    (identity, address): (Identity, String),
    membership: BootstrapMode,
    security: Security,
    spawner: Spawner,
) -> Result<(LedgerHandle, Peers, Arc<PeerIdentities>), Error> {
    let node = identity.node;
    let founders = match &membership {
        BootstrapMode::Founding(members) => Some(members),
        BootstrapMode::Joining => None,
    };
    let are_named = !settings.members.is_empty() || settings.address.is_some();
    let named = if are_named { founders } else { None };
    let MemberDirectory { store, identities, members } =
        MemberDirectory::open(&settings.data, &identity, founders, named)
            .or_fail(ErrorKind::Environment)?;
    if let Some(members) = &members
        && !settings.members.is_empty()
        && named != Some(members)
    {
        let members: Vec<_> =
            members.iter().map(|(id, member)| format!("{id}={}", member.address)).collect();
        let message = with_hint(
            format!("--member is ignored, because the members in --data are {}", members.join(" ")),
            "`multibeam aggregator add` and `remove` change them; to move them, restore a backup into a new, running group",
        );
        tracing::warn!("{message}");
    }
    // A new member answers at this address until it has the stored ones. If they differed, it could get a vote and
    // then lose contact.
    let stored = members.and_then(|mut members| members.remove(&node));
    let address = stored.map_or(address, |member| member.address);
    let (events_tx, events) = mpsc::channel(PEER_EVENT_CAPACITY);
    let config = PeerConfig::new(node, settings.group, address, identities);
    let peer_identities = Arc::clone(&config.acquaintances);
    let peers = Peers::new(config, Arc::new(security), events_tx, spawner);
    let setup = Setup {
        disk: store,
        identity,
        membership,
        peers: Some((peers.clone(), events)),
        config: NodeConfig {
            new_ledger_id: Some(multibeam_rt::random::bits()),
            ..Aggregator::config(node)
        },
        limits: Limits::default(),
        looks: WatchdogSchedule::default(),
    };
    Ok((Aggregator::start(setup).or_fail(ErrorKind::Environment)?, peers, peer_identities))
}

/// Updates the readiness. Without a leader, this member cannot serve requests.
async fn watch_leader(ledger: LedgerHandle, has_leader: ReadinessLatch) {
    loop {
        let status = ledger.status();
        match status.leader {
            Some(_) if ledger.is_disk_nearly_full() => {
                has_leader.set_unready("its disk is nearly full")
            }
            Some(_) => has_leader.set_ready(),
            // This member's log is empty, so the group is still forming. Report "waiting" instead of "unready", because
            // there is no data yet that restarting other members could lose.
            None if status.last < status.first && status.term <= 1 => {
                has_leader.set_waiting("no leader")
            }
            None => has_leader.set_unready("no leader"),
        }
        tokio::select! {
            () = tokio::time::sleep(LEADER_POLL_INTERVAL) => {}
            _ = ledger.stopped() => return,
        }
    }
}

/// The number of this member.
fn resolve_node_id(settings: &Settings) -> Result<NodeId, Error> {
    if let Some(node) = settings.node {
        return Ok(NodeId(node));
    }
    let host = host_name();
    let prefix_len = host.trim_end_matches(|c: char| c.is_ascii_digit()).len();
    match host[prefix_len..].parse::<u64>() {
        Ok(ordinal) if prefix_len > 0 => Ok(NodeId(ordinal + 1)),
        _ => {
            let message = format!("expected a host name that ends with a number, got {host:?}");
            Err(Error::input(message).hint("set the number with --node"))
        }
    }
}

/// The initial membership, used if the data directory is empty, and this member's address for its peers.
fn initial_membership(
    settings: &Settings,
    node: NodeId,
    bound: SocketAddr,
    security: &Security,
) -> Result<(BootstrapMode, String), Error> {
    if settings.join {
        return Ok((BootstrapMode::Joining, settings.address.clone().unwrap_or_default()));
    }
    let mut members = BTreeMap::new();
    for (number, address) in settings.members.iter().cloned() {
        if members.insert(NodeId(number), Member { address }).is_some() {
            return Err(Error::input(format!("two founding members have the number {number}")));
        }
    }
    if members.is_empty() {
        let scheme = if matches!(security, Security::Plaintext) { "http" } else { "https" };
        let address = settings.address.clone().unwrap_or_else(|| format!("{scheme}://{bound}"));
        members.insert(node, Member { address });
    }
    match members.get(&node) {
        Some(this_member) => {
            let address = this_member.address.clone();
            Ok((BootstrapMode::Founding(members), address))
        }
        None => {
            let founders: Vec<String> = members.keys().map(ToString::to_string).collect();
            let message = format!(
                "member {node} is not one of the founding members ({})",
                founders.join(", ")
            );
            Err(Error::input(message)
                .hint("to add a member to an existing group, start it with --join"))
        }
    }
}
