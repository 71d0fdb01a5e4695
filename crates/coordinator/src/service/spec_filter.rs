//! Restricts a run to a subset of the selected specs, such as one shard.

use std::fmt::Debug;
use std::io;
use std::sync::Arc;

use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_model::{RunId, TargetId};
use tokio::task::spawn_blocking;
use tonic::Status;

use super::CoordinatorService;
use crate::catalog::{ReceivedCatalog, decode_catalog_message};
use crate::messages::HubMessage;

/// Deselects specs of a target before its catalog (list of specs) is stored. Only whole scheduling groups may be
/// deselected, because workers keep their full catalogs and are simply not assigned those groups.
pub trait CatalogFilter: Debug + Send + Sync {
    /// Deselects some specs of the unfiltered catalog `whole`, and returns the result
    /// [encoded](DiscoveryRecord::encode). `cluster_version` is the version of the target's clusters, if known. This
    /// call may block.
    ///
    /// # Errors
    /// Why the target cannot run.
    fn narrow(
        &self,
        target: TargetId,
        cluster_version: Option<String>,
        whole: &DiscoveryRecord,
    ) -> Result<Vec<u8>, String>;
}

impl CoordinatorService {
    /// Makes a single-run coordinator run only the specs that `filter` keeps.
    #[must_use]
    pub fn with_catalog_filter(self, filter: Option<Arc<dyn CatalogFilter>>) -> Self {
        Self { spec_filter: filter, ..self }
    }

    /// Decodes and filters a worker's catalog. The digest is left unchanged, because it is used to compare workers.
    pub(super) async fn decode_and_filter_catalog(
        &self,
        run: &RunId,
        target: TargetId,
        digest: String,
        bytes: Vec<u8>,
    ) -> Result<ReceivedCatalog, Status> {
        let task = match self.spec_filter.clone() {
            None => spawn_blocking(move || ReceivedCatalog::decode(digest, bytes)),
            Some(filter) => {
                let version = self
                    .hub
                    .ask(|reply| HubMessage::ClusterVersion { run: run.clone(), target, reply })
                    .await?;
                spawn_blocking(move || {
                    let filtered = decode_catalog_message(&bytes).and_then(|full_catalog| {
                        let encoded = filter
                            .narrow(target, version, &full_catalog)
                            .map_err(io::Error::other)?;
                        zstd::bulk::compress(&encoded, 3)
                    });
                    match filtered {
                        Ok(bytes) => ReceivedCatalog::decode(digest, bytes),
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
