//! Runs only a part of the specs that a suite's filters select.

use std::fmt::Debug;
use std::io;
use std::sync::Arc;

use multibeam_ginkgo::admission::Admission;
use multibeam_model::{RunId, TargetId};
use tokio::task::spawn_blocking;
use tonic::Status;

use super::CoordinatorService;
use crate::catalog::{ReceivedCatalog, decode_catalog_message};
use crate::messages::HubMessage;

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
        Self { spec_filter: narrow, ..self }
    }

    /// Reads a catalog that a worker has sent, and narrows it. Its digest stays, because workers are compared by it.
    pub(super) async fn read_catalog(
        &self,
        run: &RunId,
        target: TargetId,
        digest: String,
        bytes: Vec<u8>,
    ) -> Result<ReceivedCatalog, Status> {
        let task = match self.spec_filter.clone() {
            None => spawn_blocking(move || ReceivedCatalog::read(digest, bytes)),
            Some(filter) => {
                let version = self
                    .hub
                    .ask(|reply| HubMessage::ClusterVersion { run: run.clone(), target, reply })
                    .await?;
                spawn_blocking(move || {
                    let narrowed = decode_catalog_message(&bytes).and_then(|full_catalog| {
                        let encoded = filter
                            .narrow(target, version, &full_catalog)
                            .map_err(io::Error::other)?;
                        zstd::bulk::compress(&encoded, 3)
                    });
                    match narrowed {
                        Ok(bytes) => ReceivedCatalog::read(digest, bytes),
                        Err(cause) => ReceivedCatalog {
                            digest,
                            bytes,
                            catalog: Err(cause),
                            priority_order: Default::default(),
                        },
                    }
                })
            }
        };
        task.await.map_err(|error| Status::internal(error.to_string()))
    }
}
