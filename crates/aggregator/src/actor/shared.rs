//! State shared between the thread that owns the ledger and the handles to it.

use std::error::Error;
use std::sync::Arc;
use std::sync::PoisonError;
use std::sync::RwLock;
use std::sync::RwLockReadGuard;
use std::sync::RwLockWriteGuard;
use std::sync::Weak;
use std::sync::atomic::{AtomicBool, AtomicU64};

use multibeam_ledger::node::Node;
use multibeam_ledger::node::disk::LogEntry;
use multibeam_ledger::node::disk::ReadLog;
use tokio::sync::Semaphore;

use super::Limits;
use crate::error::LedgerError;
use crate::histograms::WriteMetrics;
use crate::store::SharedReader;

/// This aggregator's Raft node.
pub(crate) type LocalNode = Node<LogReader>;

/// Reads the log until the ledger stops. The storage is then released, even if handles remain.
#[derive(Clone)]
pub(crate) struct LogReader(Arc<RwLock<Option<SharedReader>>>);

impl LogReader {
    pub(crate) fn new(reader: SharedReader) -> Self {
        Self(Arc::new(RwLock::new(Some(reader))))
    }

    fn close(&self) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

impl ReadLog for LogReader {
    fn entry(&self, index: u64) -> Result<Option<LogEntry>, Box<dyn Error + Send + Sync>> {
        let reader = self.0.read().unwrap_or_else(PoisonError::into_inner).clone();
        reader.ok_or(LedgerError::Stopped)?.entry(index)
    }
}

/// State shared between the owner thread and the handles.
pub(crate) struct SharedLedgerState {
    node: RwLock<LocalNode>,
    pub(crate) reader: LogReader,
    pub(crate) queue_byte_budget: Arc<Semaphore>,
    pub(crate) limits: Limits,
    pub(crate) write_metrics: WriteMetrics,
    pub(crate) is_disk_nearly_full: AtomicBool,
    /// The owner thread's progress counter, until that thread exits.
    pub(crate) progress: Weak<AtomicU64>,
}

impl SharedLedgerState {
    pub(crate) fn new(
        node: LocalNode,
        reader: LogReader,
        budget: Arc<Semaphore>,
        limits: Limits,
        progress: Weak<AtomicU64>,
    ) -> Self {
        Self {
            node: RwLock::new(node),
            reader,
            queue_byte_budget: budget,
            limits,
            write_metrics: WriteMetrics::default(),
            is_disk_nearly_full: AtomicBool::new(false),
            progress,
        }
    }

    // Poisoning is ignored: only a panic of the owner thread causes it, and that thread has then exited.

    pub(crate) fn write_node(&self) -> RwLockWriteGuard<'_, LocalNode> {
        self.node.write().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn read_node(&self) -> RwLockReadGuard<'_, LocalNode> {
        self.node.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn close_reader(&self) {
        self.reader.close();
    }
}
