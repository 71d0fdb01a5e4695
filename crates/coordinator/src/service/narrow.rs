//! Runs only a part of the specs that a suite's filters select.

use std::fmt::Debug;
use std::io;
use std::sync::Arc;

use multibeam_ginkgo::admission::Admission;
use multibeam_model::{RunId, TargetId};
use tokio::task::spawn_blocking;
use tonic::Status;

use super::CoordinatorService;
use crate::catalog::{SentCatalog, read_admission};
use crate::messages::ToHub;

/// Leaves specs out of a target, before its catalog goes into the ledger. Workers keep their own catalogs, and get no
/// group that is not selected any more. So only whole groups may be left out.
pub trait Narrow: Debug + Send + Sync {
    /// The [encoded](Admission::encode) admission with fewer selected specs. `cluster_version` is that of the target's
    /// clusters, if it has any. It may block.
    ///
    /// # Errors
    /// Why the target cannot run.
    fn narrow(
        &self,
        target: TargetId,
        cluster_version: Option<String>,
        whole: &Admission,
    ) -> Result<Vec<u8>, String>;
}

impl CoordinatorService {
    /// This service, for a coordinator of one run, which runs only a part of the selected specs.
    #[must_use]
    pub fn narrowing(self, narrow: Option<Arc<dyn Narrow>>) -> Self {
        Self { narrow, ..self }
    }

    /// Reads a catalog that a worker has sent, and narrows it. Its digest stays, because workers are compared by it.
    pub(super) async fn read_catalog(
        &self,
        run: &RunId,
        target: TargetId,
        digest: String,
        bytes: Vec<u8>,
    ) -> Result<SentCatalog, Status> {
        let read = match self.narrow.clone() {
            None => spawn_blocking(move || SentCatalog::read(digest, bytes)),
            Some(by) => {
                let version = self
                    .hub
                    .ask(|reply| ToHub::ClusterVersion { run: run.clone(), target, reply })
                    .await?;
                spawn_blocking(move || {
                    let narrowed = read_admission(&bytes).and_then(|whole| {
                        let plain = by.narrow(target, version, &whole).map_err(io::Error::other)?;
                        zstd::bulk::compress(&plain, 3)
                    });
                    match narrowed {
                        Ok(bytes) => SentCatalog::read(digest, bytes),
                        Err(why) => SentCatalog {
                            digest,
                            bytes,
                            catalog: Err(why),
                            turns: Default::default(),
                        },
                    }
                })
            }
        };
        read.await.map_err(|error| Status::internal(error.to_string()))
    }
}
