//! Opens gRPC connections to Multibeam's services, and finds the active coordinator.

use std::error::Error as _;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use multibeam_proto::coordinator::v1::StatusRequest;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::{LEDGER_OUTAGE_KEY, STANDBY_METADATA_KEY};
use multibeam_rt::backoff::{Recover as _, Recovery, is_hostname_mismatch, is_timeout_status};
use multibeam_rt::endpoints::{Endpoints, Takeover};
use multibeam_rt::position::{LedgerId, Position, describe_different_ledgers};
use multibeam_rt::replicas::Refusals;
use multibeam_rt::tls::{Credentials, PemFiles, Security};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::location::Tls;
use multibeam_support::notice::Notices;
use tonic::{Code, Status};

use super::site;

/// Reads the certificates for connections to other services.
///
/// # Errors
/// When certificates are missing or cannot be used.
pub fn load_security(tls: &Tls) -> Result<Security, Error> {
    if tls.plaintext {
        return Ok(Security::Plaintext);
    }
    let (Some(authority), Some(certificate), Some(key)) = (&tls.ca, &tls.cert, &tls.key) else {
        return Err(Error::input("expected --ca, --cert, and --key").hint(
            "`multibeam pki` generates them; on loopback addresses, --plaintext works without them",
        ));
    };
    let files = PemFiles {
        authority: authority.clone(),
        certificate: certificate.clone(),
        key: key.clone(),
    };
    Credentials::read(&files).map(Security::MutualTls).or_fail(ErrorKind::Input)
}

/// A client for the replicas of a service. It connects lazily, and reconnects when a connection is lost.
///
/// # Errors
/// When a URL or the certificates cannot be used.
pub fn endpoints(urls: &[String], tls: &Tls) -> Result<Endpoints, Error> {
    endpoints_with_security(urls, &load_security(tls)?)
}

/// Like [`endpoints`], with certificates that are already loaded.
///
/// # Errors
/// When a URL cannot be used.
pub fn endpoints_with_security(urls: &[String], security: &Security) -> Result<Endpoints, Error> {
    let open = |url: &String| Ok((url.clone(), security.dialer(url).or_fail(ErrorKind::Input)?));
    Ok(Endpoints::from_dialers(urls.iter().map(open).collect::<Result<Vec<_>, Error>>()?))
}

/// How long to wait for a standby coordinator to take over, for example because the active one hangs.
const ACTIVATION_TIMEOUT: Duration = Duration::from_secs(60);

/// Lets a user's calls continue at the standby if their coordinator fails or loses the ledger. A second `Submit` would start a second run,
/// and the other two exceptions are streams.
static TAKEOVER: Takeover = Takeover {
    is_repeatable: |path| {
        !matches!(path.rsplit('/').next(), Some("Submit" | "Work" | "UploadCatalog"))
    },
    is_ready_standby: |headers| {
        headers.contains_key(STANDBY_METADATA_KEY) && !headers.contains_key(LEDGER_OUTAGE_KEY)
    },
    timeout: ACTIVATION_TIMEOUT,
};

/// The pause between two attempts.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// How long the other coordinators may take to say whether one of them is active.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_secs(3);

/// How long the other coordinators may take to name their ledgers.
const LEDGER_QUERY_TIMEOUT: Duration = Duration::from_secs(1);

/// Within this time, all coordinators have noticed a restore.
const LEDGER_CHANGE_TIME: Duration = Duration::from_secs(5);

/// Connects to whichever coordinator is active. If the only one refuses, the client's first request fails and says why.
/// `urls` may instead name a site, the directory that `multibeam deploy` writes.
///
/// # Errors
/// When a URL or the certificates cannot be used, no server answers, all of several refuse, or they have
/// different ledgers.
pub async fn coordinators(
    urls: &[String],
    tls: &Tls,
    notices: &Notices,
) -> Result<Endpoints, Error> {
    let site = site::directory_from_endpoint(urls);
    let endpoints = match site {
        Some(site) => site::endpoints(site, tls).await?,
        None => endpoints(urls, tls)?,
    };
    let mut refusals = Refusals::default();
    match await_active(&endpoints, urls.len(), site.is_some(), &mut refusals, notices).await {
        Err(status) if refusals.errors().all(is_connection_error) => {
            let hint = site.map_or_else(
                || unreachable_hint(&status, tls.plaintext),
                |_| site::UNRESPONSIVE_HINT.to_owned(),
            );
            Err(Error::environment(format!("no coordinator at {refusals}")).hint(hint))
        }
        Err(_) if urls.len() > 1 => Err(refusals.permanent_error().map_or_else(
            || Error::environment(format!("no coordinator is active: {refusals}")),
            Error::from,
        )),
        Err(_) => Ok(endpoints),
        Ok(()) => {
            if urls.len() > 1 {
                require_one_ledger(&endpoints).await?;
            }
            Ok(endpoints.with_takeover(&TAKEOVER))
        }
    }
}

/// Fails if the coordinators that answer have different ledgers, because a failover would then change the history.
async fn require_one_ledger(endpoints: &Endpoints) -> Result<(), Error> {
    let servers: Vec<_> = endpoints.each_server().collect();
    let difference = async || {
        let ledgers = join_all(servers.iter().map(ask_ledger)).await;
        let ledgers: Vec<_> = ledgers.into_iter().flatten().collect();
        describe_different_ledgers(&ledgers)
    };
    if difference().await.is_none() {
        return Ok(());
    }
    tokio::time::sleep(LEDGER_CHANGE_TIME).await;
    difference().await.map_or(Ok(()), |difference| Err(Error::input(difference)))
}

/// A coordinator's URL and ledger, if it answers in time.
async fn ask_ledger(server: &Endpoints) -> Option<(&str, LedgerId)> {
    let mut client = CoordinatorClient::new(server.clone());
    let answer = client.status(StatusRequest { run: String::new() });
    let status = tokio::time::timeout(LEDGER_QUERY_TIMEOUT, answer).await.ok()?.err()?;
    Some((server.current_url(), Position::read(status.metadata().as_ref())?.ledger?))
}

/// The hint for an unreachable coordinator.
fn unreachable_hint(status: &Status, plaintext: bool) -> String {
    if is_hostname_mismatch(status) {
        return "issue a certificate for this name with `multibeam pki issue coordinator --host NAME`, or use a name from the current certificate in --endpoint".to_owned();
    }
    let mode = if plaintext { "without TLS" } else { "with TLS" };
    format!("is `multibeam coordinator` running there, {mode}?")
}

/// Whether `status` is a transport error rather than a server's response. Only transport errors have a `source`.
fn is_connection_error(status: &Status) -> bool {
    status.source().is_some()
}

/// How many times a request that reached a standby is retried immediately and silently.
const QUIET_RETRIES: usize = 8;

/// Finds the active coordinator. Gives up after `max_failures` failed requests. If a request reached a standby or timed
/// out, a takeover may be under way, so it keeps trying until [`ACTIVATION_TIMEOUT`].
///
/// # Errors
/// The last error, when no coordinator is active.
pub async fn find_active_coordinator(
    endpoints: &Endpoints,
    max_failures: usize,
    notices: &Notices,
) -> Result<(), Status> {
    await_active(endpoints, max_failures, false, &mut Refusals::default(), notices).await
}

/// Implements [`find_active_coordinator`]. With `are_coordinators_in_pods`, it also waits for coordinator pods that are still
/// starting. `refusals` gets the last error of each server.
async fn await_active(
    endpoints: &Endpoints,
    max_failures: usize,
    are_coordinators_in_pods: bool,
    refusals: &mut Refusals,
    notices: &Notices,
) -> Result<(), Status> {
    let deadline = tokio::time::Instant::now() + ACTIVATION_TIMEOUT;
    let mut failures = 0;
    let mut should_wait = false;
    let mut has_warned = false;
    loop {
        let url = endpoints.current_url();
        let status = match ask_role(endpoints).await {
            Ok(Role::CutOff)
                if tokio::time::Instant::now() < deadline && has_successor(endpoints).await =>
            {
                endpoints.switch_to_next();
                continue;
            }
            Ok(_) => return Ok(()),
            Err(status) => status,
        };
        refusals.record(url, status.clone());
        // The endpoints move on by themselves only from a server that is unavailable.
        if status.code() != Code::Unavailable && endpoints.current_url() == url {
            endpoints.avoid_current();
        }
        let is_standby = status.metadata().contains_key(STANDBY_METADATA_KEY);
        should_wait |= is_standby || is_timeout_status(&status);
        should_wait |= are_coordinators_in_pods && status.recovery() == Recovery::Retry;
        failures += 1;
        if failures >= max_failures {
            if !should_wait || tokio::time::Instant::now() >= deadline {
                return Err(status);
            }
            // Reaching a standby is normal behind a Kubernetes Service, which picks a replica at random. Retry at once,
            // without telling the user.
            if is_standby && failures < max_failures + QUIET_RETRIES {
                continue;
            }
            if !std::mem::replace(&mut has_warned, true) {
                notices
                    .info(format_args!("waiting for a coordinator to become active: {refusals}"));
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

/// The role that a coordinator believes it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Active,
    /// It was active, but cannot reach the ledger, and so would not learn of a successor.
    CutOff,
}

/// Asks the coordinator in use for its role. A standby answers with an error.
async fn ask_role(endpoints: &Endpoints) -> Result<Role, Status> {
    // Ask for a run that does not exist. Only an active coordinator responds with "not found".
    let request = StatusRequest { run: String::new() };
    match CoordinatorClient::new(endpoints.current_server()).status(request).await {
        Err(status) if status.code() != Code::NotFound => Err(status),
        Err(status) if status.metadata().contains_key(LEDGER_OUTAGE_KEY) => Ok(Role::CutOff),
        _ => Ok(Role::Active),
    }
}

/// Whether some coordinator is active and reaches the ledger.
async fn has_successor(endpoints: &Endpoints) -> bool {
    // Behind one address, only a new connection can reach another coordinator.
    let is_active = async |server: Endpoints| matches!(ask_role(&server).await, Ok(Role::Active));
    let answers: FuturesUnordered<_> =
        endpoints.with_own_connections().each_server().map(is_active).collect();
    tokio::time::timeout(SUCCESSOR_TIMEOUT, answers.any(std::future::ready)).await == Ok(true)
}

/// Whether the coordinator in use has been replaced without knowing it.
pub async fn is_coordinator_replaced(endpoints: &Endpoints) -> bool {
    matches!(ask_role(endpoints).await, Ok(Role::CutOff)) && has_successor(endpoints).await
}
