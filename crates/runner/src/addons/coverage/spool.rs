//! Receives audit events through a webhook during a run, and spools them to files. API coverage is computed from the
//! files after the run, once the start and end time of each spec are known.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use http::StatusCode;
use multibeam_rt::tls::Security;
use multibeam_runs::coverage::sources::AuditSources;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::addons::coverage::webhook::Webhook;

/// By default, API servers send a batch when it has this many events. A shorter batch means that their buffer is empty.
const FULL_BATCH_SIZE: usize = 400;

/// How long to wait for the last events. By default, API servers flush their buffer every 30 seconds.
const LAST_BATCH_TIMEOUT: Duration = Duration::from_secs(35);

/// A batch that arrives within this time after the end of a run may have been sent during the run.
const MAX_TRANSIT_TIME: Duration = Duration::from_secs(1);

/// When each cluster last flushed its buffer of audit events.
type FlushTimes = BTreeMap<String, Instant>;

/// The webhook listener of a run, which stops when dropped. It does nothing if the run uses no webhook.
#[derive(Debug, Default)]
pub(crate) struct AuditSpool {
    flush_times: Option<watch::Receiver<FlushTimes>>,
    writer: JoinSet<()>,
}

impl AuditSpool {
    /// Starts listening, if the run in `run_dir` uses a webhook.
    ///
    /// # Errors
    /// When the webhook's address cannot be bound.
    pub(crate) async fn start(run_dir: &Path, notices: &Notices) -> Result<Self, Error> {
        let mut spool = Self::default();
        if let Some(sources) = AuditSources::load(run_dir)
            && let Some(address) = sources.webhook_address
        {
            let notices = notices.clone();
            let warn = move |text: &str| notices.warn(text);
            let webhook = Webhook::listen(address, &Security::Plaintext, warn).await?;
            let initial_times =
                sources.paths.keys().map(|cluster| (cluster.clone(), Instant::now()));
            let (sender, flush_times) = watch::channel(initial_times.collect());
            spool.writer.spawn(write_deliveries(webhook, sources, run_dir.to_owned(), sender));
            spool.flush_times = Some(flush_times);
        }
        Ok(spool)
    }

    /// Stops listening. If the run has ended, this first waits for the events that API servers still hold, but
    /// only until `interrupted` is ready.
    pub(crate) async fn close(
        mut self,
        has_ended: bool,
        interrupted: impl Future<Output = ()>,
        notices: &Notices,
    ) {
        if has_ended && let Some(flush_times) = &mut self.flush_times {
            let cutoff = Instant::now() + MAX_TRANSIT_TIME;
            let flushes = async {
                flush_times
                    .wait_for(|flushes| flushes.values().all(|at| *at > cutoff))
                    .await
                    .is_ok()
            };
            let wait = async {
                tokio::select! {
                    _ = tokio::time::timeout(LAST_BATCH_TIMEOUT, flushes) => {}
                    () = interrupted => {}
                }
            };
            notices.with_progress("waiting for the last audit events", wait).await;
        }
        self.writer.shutdown().await;
    }
}

/// Appends each batch of events that the webhook receives to the log file of its cluster, and updates `flush_times`.
async fn write_deliveries(
    mut webhook: Webhook,
    sources: AuditSources,
    run_dir: PathBuf,
    flush_times: watch::Sender<FlushTimes>,
) {
    while let Some(delivery) = webhook.next().await {
        let matches_path = |path: &str| {
            sources.paths.len() == 1 || path.trim_matches('/') == delivery.path.trim_matches('/')
        };
        let Some((cluster, _)) = sources.paths.iter().find(|(_, path)| matches_path(path)) else {
            let reason =
                "expected the path of coverage.audit, with the name of a cluster".to_owned();
            delivery.answer(Err((StatusCode::NOT_FOUND, reason)));
            continue;
        };
        let append_result = append(&sources.log_path(&run_dir, cluster), &delivery.lines).await;
        if append_result.is_ok() && delivery.lines.lines().count() < FULL_BATCH_SIZE {
            flush_times.send_modify(|times| times.extend([(cluster.clone(), Instant::now())]));
        }
        delivery.answer(append_result.map_err(|error| {
            tracing::error!(%error, cluster, "cannot keep audit events");
            (StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
        }));
    }
}

async fn append(path: &Path, lines: &str) -> io::Result<()> {
    let mut file = tokio::fs::File::options().create(true).append(true).open(path).await?;
    // Start a new line, in case an earlier process was killed in the middle of writing one.
    file.write_all(format!("\n{lines}").as_bytes()).await?;
    file.flush().await
}
