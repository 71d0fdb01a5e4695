//! Tries a cluster's network with two pods on each node. [`multibeam_probe`] says what to try, and what the outcome means.
//!
//! All checks go on side by side, and each is repeated until it passes. So a node whose pods never start does not
//! delay the others, and a moment of trouble is no fault.

mod checks;
mod look;
mod objects;
#[doc(hidden)]
pub mod overtime;

use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use futures::future::join;
use multibeam_probe::suspicion::Certainty;
use multibeam_probe::{Board, Observations, diagnose, doubts};
use tokio::time::timeout;

use crate::client::Cluster;
use crate::diagnosis::doctor::room::{Company, Places, Room};
use crate::diagnosis::doctor::{Finding, Severity, UNPROBED};
use crate::pods::namespace::{Purpose, Scratch};
use crate::pods::pull_secret::PullSecret;
use checks::Checks;
use look::ProbeError;
use overtime::{Ending, Overtime};

/// How long the API server may take to accept the deletions.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(20);

/// What to do about a check that could not be made.
pub(crate) const UNPROBED_ADVICE: &str = "nothing, if the specs pass; else probe again as cluster-admin, with more capacity and less load";

/// How to probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeSettings {
    /// The suite's agnhost image, as the nodes pull it.
    pub image: String,
    /// The logins that the nodes need.
    pub secret: Option<PullSecret>,
    /// The domain that the suite expects: see [`multibeam_probe::dns_domain`].
    pub domain: String,
    /// How long a check has to fail before it counts as broken. If pods start slowly, a check that waits for kube-proxy
    /// or a controller gets up to three times as long.
    pub patience: Duration,
    /// When [`probe`] ends in any case.
    pub deadline: Duration,
    /// How often the pods are looked at.
    pub poll: Duration,
}

/// A probe that has ended. Its pods and Services are deleted, and its namespace is on its way out.
#[derive(Debug)]
pub struct Probe {
    /// What the probe has observed.
    pub seen: Observations,
    /// Whether it was stopped before its end.
    pub is_stopped: bool,
    scratch: Scratch,
    poll: Duration,
}

impl ProbeSettings {
    /// The usual times, with which a probe ends within a minute. `domain` is the suite's `--dns-domain`.
    #[must_use]
    pub fn new(image: String, secret: Option<PullSecret>, domain: Option<&str>) -> Self {
        Self {
            image,
            secret,
            domain: multibeam_probe::dns_domain(domain),
            patience: Duration::from_secs(25),
            deadline: Duration::from_secs(50),
            poll: Duration::from_millis(500),
        }
    }
}

/// Probes a cluster until all is known, the time is up, or `stop` is ready. What keeps it from trying something is
/// a part of the observations.
pub async fn probe(
    cluster: &Cluster,
    settings: &ProbeSettings,
    stop: impl Future<Output = ()>,
) -> Probe {
    let places = Room::read(cluster, Company::Nobody).await.network;
    probe_in(cluster, settings, &places, &Overtime::default(), stop).await
}

/// [`probe`], on the nodes that have places for it, and with more time while it is inconclusive.
#[doc(hidden)]
pub async fn probe_in(
    cluster: &Cluster,
    settings: &ProbeSettings,
    places: &Places,
    overtime: &Overtime,
    stop: impl Future<Output = ()>,
) -> Probe {
    let usual = settings.deadline;
    let settings = &ProbeSettings { deadline: overtime.limit(usual), ..settings.clone() };
    let scratch = Scratch::new(cluster, Purpose::Probe, settings.secret.clone());
    let board = OnceLock::new();
    // Not given up halfway: the namespace might come into being after its deletion.
    let created = scratch.create().await;
    let work = async {
        created?;
        let site = look::site(cluster, &scratch, &settings.domain, places).await?;
        let board = board.get_or_init(|| Mutex::new(Board::new(site.clone(), settings.patience)));
        Checks { cluster, scratch: &scratch, settings, places, site: &site, board }.run().await;
        Ok(())
    };
    let faults = |certainty| {
        board.get().map(|board| checks::lock(board).faults(certainty)).unwrap_or_default()
    };
    let (ended, is_stopped) = match overtime.supervise(usual, work, stop, faults).await {
        Ending::Finished(ended) => (ended, false),
        Ending::TimedOut => (Err(ProbeError::Timeout), false),
        Ending::Stopped => (Err(ProbeError::Stopped), true),
    };
    overtime.set_network_fault(!faults(Certainty::Proven).is_empty());
    let seen = match board.get() {
        Some(board) => checks::lock(board).observations(),
        None => Observations::none(ended.err().map(|error| error.to_string()).unwrap_or_default()),
    };
    let removed = async {
        // First, so that nothing more is created in it.
        scratch.delete().await;
        join(scratch.empty("pods"), scratch.empty("services")).await;
    };
    let _ = timeout(REMOVAL_TIMEOUT, removed).await;
    Probe { seen, is_stopped, scratch, poll: settings.poll }
}

impl Probe {
    /// Waits until the namespace is gone. Gives its name if it is still there after this time.
    pub async fn left_after(&self, time: Duration) -> Option<&str> {
        (!self.scratch.goes(time, self.poll).await).then_some(&self.scratch.name)
    }

    /// The faults that the probe has found, and what it could not try, as findings of a diagnosis.
    #[must_use]
    pub fn findings(&self) -> Vec<Finding> {
        let faults = diagnose(&self.seen).into_iter().map(|fault| Finding {
            check: "probe",
            severity: if fault.is_minor { Severity::Warning } else { Severity::Error },
            what: fault.headline(),
            why: format!("{} ({})", fault.specs, fault.proof),
            todo: fault.advice,
        });
        let doubts = doubts(&self.seen).into_iter().map(|what| Finding {
            check: UNPROBED,
            severity: Severity::Warning,
            what,
            why: "the probe may have missed a fault".to_owned(),
            todo: UNPROBED_ADVICE.into(),
        });
        faults.chain(doubts).collect()
    }
}
