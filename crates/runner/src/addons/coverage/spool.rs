//! The webhook that takes audit events during a run. It writes them to files, which outlast it. They are counted at
//! the end, when it is known which spec ran when.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use http::StatusCode;
use multibeam_rt::tls::Security;
use multibeam_webhook::Webhook;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::sources::Sources;
use crate::support::error::Error;
use crate::support::notice::Notices;

/// API servers send a list when it has this many events, unless they are told otherwise. After a shorter one, they hold
/// no events back.
const FULL_LIST: usize = 400;

/// How long to wait for the last events. By default, API servers send what they have every 30 seconds.
const LAST_LIST_TIMEOUT: Duration = Duration::from_secs(35);

/// A list that comes so soon after the end of a run may have been made before it.
const ON_ITS_WAY: Duration = Duration::from_secs(1);

/// When each cluster last sent all that it had.
type Emptied = BTreeMap<String, Instant>;

/// Listens until it is dropped, if the run has a webhook.
#[derive(Debug, Default)]
pub(crate) struct Spool {
    emptied: Option<watch::Receiver<Emptied>>,
    writer: JoinSet<()>,
}

impl Spool {
    /// Begins to listen for the run in a directory.
    ///
    /// # Errors
    /// When its address cannot be used.
    pub(crate) async fn start(run: &Path, notices: &Notices) -> Result<Self, Error> {
        let mut spool = Self::default();
        if let Some(sources) = Sources::load(run)
            && let Some(address) = sources.listen
        {
            let notices = notices.clone();
            let warn = move |text: &str| notices.warn(text);
            let webhook = Webhook::listen(address, &Security::Plaintext, warn).await?;
            let begun = sources.paths.keys().map(|cluster| (cluster.clone(), Instant::now()));
            let (tell, emptied) = watch::channel(begun.collect());
            spool.writer.spawn(write(webhook, sources, run.to_owned(), tell));
            spool.emptied = Some(emptied);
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
        if let Some(emptied) = self.emptied.as_mut().filter(|_| has_ended) {
            let end = Instant::now() + ON_ITS_WAY;
            let all =
                async { emptied.wait_for(|all| all.values().all(|at| *at > end)).await.is_ok() };
            let waited = async {
                tokio::select! {
                    _ = tokio::time::timeout(LAST_LIST_TIMEOUT, all) => {}
                    () = interrupted => {}
                }
            };
            notices.while_waiting("waiting for the last audit events", waited).await;
        }
        self.writer.shutdown().await;
    }
}

async fn write(
    mut webhook: Webhook,
    sources: Sources,
    run: PathBuf,
    emptied: watch::Sender<Emptied>,
) {
    while let Some(delivery) = webhook.next().await {
        let fits = |path: &str| {
            sources.paths.len() == 1 || path.trim_matches('/') == delivery.path.trim_matches('/')
        };
        let Some((cluster, _)) = sources.paths.iter().find(|(_, path)| fits(path)) else {
            let why = "expected the path of coverage.audit, with the name of a cluster".to_owned();
            delivery.answer(Err((StatusCode::NOT_FOUND, why)));
            continue;
        };
        let written = append(&sources.log(&run, cluster), &delivery.lines).await;
        if written.is_ok() && delivery.lines.lines().count() < FULL_LIST {
            emptied.send_modify(|all| all.extend([(cluster.clone(), Instant::now())]));
        }
        delivery.answer(written.map_err(|error| {
            tracing::error!(%error, cluster, "cannot keep audit events");
            (StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
        }));
    }
}

async fn append(path: &Path, lines: &str) -> io::Result<()> {
    let mut file = tokio::fs::File::options().create(true).append(true).open(path).await?;
    // An earlier program may have been killed in the middle of a line.
    file.write_all(format!("\n{lines}").as_bytes()).await?;
    file.flush().await
}
