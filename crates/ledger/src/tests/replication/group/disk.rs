//! An in-memory disk for tests. Only synced writes survive a simulated crash.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::error::Error;
use std::rc::Rc;

use crate::node::disk::{
    CompactedSnapshot, DiskContents, HardState, LogEntry, LogStart, LogWrite, ReadLog,
    SnapshotInstall,
};

#[derive(Clone, Debug, Default)]
struct Content {
    recovered: DiskContents,
    log: BTreeMap<u64, LogEntry>,
    kept: BTreeMap<u64, LogEntry>,
    staged: BTreeMap<u64, LogEntry>,
    /// The hard state before the writes that are not synced, which change nothing else.
    synced_hard_state: Option<HardState>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Disk(Rc<RefCell<Content>>);

impl Disk {
    pub(crate) fn with_contents(recovered: DiskContents) -> Self {
        Self(Rc::new(RefCell::new(Content { recovered, ..Content::default() })))
    }

    /// An independent copy, like the snapshot of a volume.
    pub(crate) fn copy(&self) -> Self {
        Self(Rc::new(RefCell::new(self.0.borrow().clone())))
    }

    pub(crate) fn recovered(&self) -> DiskContents {
        let content = self.0.borrow();
        let mut recovered = content.recovered.clone();
        recovered.last = content.log.keys().next_back().copied().unwrap_or(recovered.base.index);
        for entry in content.log.values() {
            if recovered.terms.last().is_none_or(|(_, term)| *term != entry.term) {
                recovered.terms.push((entry.index, entry.term));
            }
        }
        recovered
    }

    pub(crate) fn write(&self, write: &LogWrite) {
        let mut content = self.0.borrow_mut();
        if let Some(first) = write.entries.first() {
            content.log.retain(|index, _| *index < first.index);
        }
        content.log.extend(write.entries.iter().map(|entry| (entry.index, entry.clone())));
        let synced = content.synced_hard_state.unwrap_or(content.recovered.hard);
        content.synced_hard_state = (!write.sync).then_some(synced);
        if let Some(hard) = write.hard {
            content.recovered.hard = hard;
        }
    }

    pub(crate) fn lose_unsynced_writes(&self) {
        let mut content = self.0.borrow_mut();
        if let Some(hard) = content.synced_hard_state.take() {
            content.recovered.hard = hard;
        }
    }

    pub(crate) fn lose_entry(&self, index: u64) {
        self.0.borrow_mut().log.remove(&index);
    }

    pub(crate) fn compact(&self, compact: &CompactedSnapshot) {
        let mut content = self.0.borrow_mut();
        content.recovered.base = compact.base.clone();
        content.recovered.state.clone_from(&compact.state);
        content.recovered.start = compact.start;
        let remaining = content.log.split_off(&compact.start.first);
        let compacted = std::mem::replace(&mut content.log, remaining);
        content
            .kept
            .extend(compacted.into_iter().filter(|(index, _)| compact.keep.contains(index)));
    }

    pub(crate) fn forget(&self, payloads: &[u64]) {
        let mut content = self.0.borrow_mut();
        for index in payloads {
            content.kept.remove(index);
        }
    }

    pub(crate) fn stage(&self, entries: impl IntoIterator<Item = LogEntry>) {
        let staged = entries.into_iter().map(|entry| (entry.index, entry));
        self.0.borrow_mut().staged.extend(staged);
    }

    pub(crate) fn unstage(&self) {
        self.0.borrow_mut().staged.clear();
    }

    pub(crate) fn install(&self, install: &SnapshotInstall) {
        let mut content = self.0.borrow_mut();
        let old = std::mem::take(&mut content.log);
        content.kept.extend(old);
        let staged = std::mem::take(&mut content.staged);
        content.kept.extend(staged);
        let base = install.base.clone();
        content.recovered.hard = install.hard;
        content.recovered.start = LogStart { first: base.index + 1, before: base.term };
        content.recovered.state.clone_from(&install.state);
        content.recovered.base = base;
    }

    pub(crate) fn hard_state(&self) -> HardState {
        self.0.borrow().recovered.hard
    }

    /// The number of entries in the log, and of compacted entries that are kept for their payloads.
    pub(crate) fn sizes(&self) -> (usize, usize) {
        let content = self.0.borrow();
        (content.log.len(), content.kept.len())
    }
}

impl ReadLog for Disk {
    fn entry(&self, index: u64) -> Result<Option<LogEntry>, Box<dyn Error + Send + Sync>> {
        let content = self.0.borrow();
        Ok(content.log.get(&index).or_else(|| content.kept.get(&index)).cloned())
    }
}
