//! The messages of the hub.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use multibeam_ginkgo::admission::Admission;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::priority;
use multibeam_model::Epoch;
use multibeam_model::event::Event;
use multibeam_model::link::{Hello, WorkerMessage};
use multibeam_model::load::Load;
use multibeam_model::remark::Remark;
use multibeam_model::status::RunStatus;
use multibeam_model::timeline::Timeline;
use multibeam_model::{GroupId, RunId, TargetId, WorkerId};
use multibeam_rt::packed::unpack;
use tokio::sync::mpsc;
use tokio::sync::{broadcast, oneshot};
use tonic::Status;

use crate::effects::Performed;
use crate::run::{Begin, Forecast};
use crate::survivors::Survivors;
use crate::workers::ToStream;

/// The largest catalog that is accepted, in bytes as it is sent: as much as fits into one command of the
/// ledger.
pub(crate) const PACKED_CATALOG_BYTES: usize = multibeam_proto::MAX_MESSAGE_BYTES / 2;

/// The largest catalog that is accepted, in bytes before compression: about 60,000 specs. Kubernetes has
/// about 7,000.
const CATALOG_BYTES: usize = 128 << 20;

/// A message to the hub.
#[derive(Debug)]
pub(crate) enum ToHub {
    /// A worker opened a stream.
    Connected { hello: Hello, stream: u64, sender: ToStream },
    /// A worker has sent a message.
    Said { worker: WorkerId, number: u64, acknowledged: u64, message: WorkerMessage },
    /// A worker with `processes: auto` has sent a reading.
    Measured { worker: WorkerId, load: Load },
    /// A stream ended.
    Disconnected { worker: WorkerId, stream: u64 },
    /// A worker sent a target's catalog.
    Catalog { run: RunId, target: TargetId, sent: Box<SentCatalog> },
    /// Asks for the names of the clusters that serve a target. `None` if the run is not under way or has no
    /// such target.
    ServedBy { run: RunId, target: TargetId, reply: oneshot::Sender<Option<Vec<String>>> },
    /// A worker of a target has something for the watchers.
    Remark { run: RunId, target: TargetId, remark: Remark },
    /// Asks for the version of a target's clusters.
    ClusterVersion { run: RunId, target: TargetId, reply: oneshot::Sender<Option<String>> },
    /// Effects of a run are in the ledger.
    Performed { run: RunId, performed: Performed },
    /// A run is in the ledger and begins.
    Begin(Box<Begin>, oneshot::Sender<Result<(), Status>>),
    /// Somebody has cancelled a run. The ledger knows it already.
    Cancel { run: RunId, force: bool },
    /// Somebody kills a run although the ledger cannot be reached. Its processes have to be killed anyway.
    Abandon { run: RunId },
    /// Asks to be told when no process of a run can be alive.
    AwaitSurvivors { survivors: Survivors, reply: oneshot::Sender<()> },
    /// A forecast for a run is done, with the CPU time that it took. `None` if it failed.
    ForecastDone { run: RunId, forecast: Option<(Forecast, Duration)> },
    /// Asks which runs wait for their turn, and which run each of them waits for.
    Queue { reply: oneshot::Sender<BTreeMap<RunId, RunId>> },
    /// Asks for the plan of a run, and when things went wrong.
    Timeline { run: RunId, reply: oneshot::Sender<Option<Timeline>> },
    /// Asks for the state of a run and its next events.
    Watch { run: RunId, reply: oneshot::Sender<Option<Watched>> },
}

/// A catalog, both compressed for the ledger and decoded. Decoding takes too long for the hub, because the
/// heartbeats of all workers would have to wait.
#[derive(Debug)]
pub(crate) struct SentCatalog {
    /// The digest that the worker sent.
    pub(crate) digest: String,
    pub(crate) bytes: Vec<u8>,
    /// Its content, or why it cannot be read.
    pub(crate) catalog: Result<Catalog, String>,
    /// The order that the suite's priorities give to its groups.
    pub(crate) turns: BTreeMap<GroupId, u32>,
}

impl SentCatalog {
    /// Reads a catalog, which takes a while.
    pub(crate) fn read(digest: String, bytes: Vec<u8>) -> Self {
        let catalog = read_admission(&bytes);
        let turns = catalog.as_ref().map(priority::turns).unwrap_or_default();
        Self { digest, bytes, catalog: catalog.map(|admission| admission.catalog), turns }
    }
}

/// Unpacks and decodes what a worker has sent.
pub(crate) fn read_admission(packed: &[u8]) -> Result<Admission, String> {
    let plain = unpack(packed, CATALOG_BYTES).map_err(|error| error.to_string())?;
    Admission::decode(&Bytes::from(plain)).map_err(|error| error.to_string())
}

/// The state of a run, and all events after that.
#[derive(Debug)]
pub(crate) struct Watched {
    pub(crate) status: RunStatus,
    pub(crate) events: broadcast::Receiver<Event>,
}

/// The hub of the active coordinator, for one epoch.
#[derive(Clone, Debug)]
pub(crate) struct ActiveHub {
    pub(crate) epoch: Epoch,
    pub(crate) inbox: mpsc::Sender<ToHub>,
}

impl ActiveHub {
    /// Asks the hub something.
    pub(crate) async fn ask<T>(
        &self,
        make: impl FnOnce(oneshot::Sender<T>) -> ToHub,
    ) -> Result<T, Status> {
        let (reply, answer) = oneshot::channel();
        self.tell(make(reply)).await?;
        answer.await.map_err(|_| inactive())
    }

    /// Tells the hub something.
    pub(crate) async fn tell(&self, message: ToHub) -> Result<(), Status> {
        self.inbox.send(message).await.map_err(|_| inactive())
    }
}

fn inactive() -> Status {
    Status::unavailable("this coordinator is no longer active")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_catalog_that_cannot_be_read_says_why_and_keeps_its_bytes() {
        let plain = zstd::bulk::compress(b"no catalog", 1).unwrap();
        for bytes in [b"no zstd".to_vec(), plain] {
            let sent = SentCatalog::read("digest".into(), bytes.clone());
            assert!(!sent.catalog.unwrap_err().is_empty());
            assert_eq!((sent.digest.as_str(), sent.bytes), ("digest", bytes));
        }
    }

    #[test]
    fn a_catalog_that_grows_without_end_is_refused() {
        let plain = vec![b' '; CATALOG_BYTES + 1];
        let sent = SentCatalog::read("digest".into(), zstd::bulk::compress(&plain, 1).unwrap());
        let error = sent.catalog.unwrap_err();
        assert!(error.contains("larger than 134217728 bytes"), "{error}");
    }
}
