//! Uploads of catalogs to the coordinator. Each is repeated until it arrives or its run is over.

use std::collections::BTreeMap;
use std::future::Future;

use multibeam_model::RunId;
use tokio::task::{AbortHandle, JoinError, JoinSet};

/// Uploads in progress.
#[derive(Debug, Default)]
pub(super) struct Uploads {
    tasks: JoinSet<()>,
    of_run: BTreeMap<RunId, Vec<AbortHandle>>,
}

impl Uploads {
    /// Starts an upload.
    pub(super) fn start(&mut self, run: RunId, upload: impl Future<Output = ()> + Send + 'static) {
        let of_run = self.of_run.entry(run).or_default();
        of_run.retain(|upload| !upload.is_finished());
        of_run.push(self.tasks.spawn(upload));
    }

    /// Ends the uploads of a run that is over.
    pub(super) fn forget(&mut self, run: &RunId) {
        for upload in self.of_run.remove(run).unwrap_or_default() {
            upload.abort();
        }
    }

    /// The result of an upload that has ended, if there is one.
    pub(super) fn try_next(&mut self) -> Option<Result<(), JoinError>> {
        self.tasks.try_join_next()
    }

    /// Aborts all uploads, and waits for them to end.
    pub(super) async fn end(&mut self) {
        self.of_run.clear();
        self.tasks.shutdown().await;
    }
}

#[cfg(test)]
mod tests {
    use multibeam_rt::backoff::{Backoff, retry};
    use tonic::Status;

    use super::*;

    #[tokio::test]
    async fn an_upload_that_never_arrives_ends_with_its_run() {
        let mut uploads = Uploads::default();
        let never = || async {
            let nobody = || async { Err::<(), _>(Status::unavailable("nobody there")) };
            let _ = retry(Backoff::SERVICE, || 0.0, nobody).await;
        };
        let (a, b) = (RunId("a".into()), RunId("b".into()));
        uploads.start(a.clone(), never());
        uploads.start(b.clone(), never());
        tokio::task::yield_now().await;
        uploads.forget(&a);
        assert!(uploads.tasks.join_next().await.unwrap().unwrap_err().is_cancelled());
        tokio::task::yield_now().await;
        assert!(uploads.try_next().is_none(), "the other run's upload continues");
        uploads.end().await;
        assert!(uploads.tasks.is_empty());
    }
}
