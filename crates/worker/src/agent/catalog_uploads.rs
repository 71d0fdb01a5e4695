//! Tracks the tasks that upload a suite's catalog (its list of specs) to the coordinator. Each task retries until it
//! succeeds or its run is over.

use std::collections::BTreeMap;
use std::future::Future;

use multibeam_model::RunId;
use multibeam_rt::tasks::SpawnBoxed as _;
use tokio::task::{AbortHandle, JoinError, JoinSet};

/// Uploads in progress.
#[derive(Debug, Default)]
pub(super) struct CatalogUploads {
    tasks: JoinSet<()>,
    by_run: BTreeMap<RunId, Vec<AbortHandle>>,
}

impl CatalogUploads {
    /// Starts an upload.
    pub(super) fn start(&mut self, run: RunId, upload: impl Future<Output = ()> + Send + 'static) {
        let handles = self.by_run.entry(run).or_default();
        handles.retain(|upload| !upload.is_finished());
        handles.push(self.tasks.spawn_boxed(upload));
    }

    /// Aborts the uploads of a run that is over.
    pub(super) fn abort_run(&mut self, run: &RunId) {
        for upload in self.by_run.remove(run).unwrap_or_default() {
            upload.abort();
        }
    }

    /// The result of an upload that has ended, if there is one.
    pub(super) fn try_join_next(&mut self) -> Option<Result<(), JoinError>> {
        self.tasks.try_join_next()
    }

    /// Aborts all uploads, and waits for them to end.
    pub(super) async fn shut_down(&mut self) {
        self.by_run.clear();
        self.tasks.shutdown().await;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use multibeam_rt::backoff::{Backoff, retry};
    use tonic::Status;

    use super::*;

    #[tokio::test]
    async fn an_upload_that_never_arrives_ends_with_its_run() {
        let mut uploads = CatalogUploads::default();
        let endless_upload = || async {
            let unavailable = || async { Err::<(), _>(Status::unavailable("nobody there")) };
            let _ = retry(
                Backoff::new(Duration::from_millis(100), Duration::from_secs(5), 0.0),
                unavailable,
            )
            .await;
        };
        let (a, b) = (RunId("a".into()), RunId("b".into()));
        uploads.start(a.clone(), endless_upload());
        uploads.start(b.clone(), endless_upload());
        tokio::task::yield_now().await;
        uploads.abort_run(&a);
        assert!(uploads.tasks.join_next().await.unwrap().unwrap_err().is_cancelled());
        tokio::task::yield_now().await;
        assert!(uploads.try_join_next().is_none(), "the other run's upload continues");
        uploads.shut_down().await;
        assert!(uploads.tasks.is_empty());
    }
}
