//! Does the Raft node's I/O, in the required order: sends messages, answers callers, and writes to disk.

use multibeam_ledger::node::io::{Answer, OutgoingMessage, SnapshotSendRequest, Ticket};

use tokio::time::Instant;

use super::{CompactionPhase, OwnerThread};
use crate::error::LedgerError;

impl OwnerThread {
    /// Performs the node's pending work until none is left. Each round writes to disk, reports the write to the node,
    /// and then does the follow-up work that had to wait for the write. Payloads are deleted when their snapshot was
    /// not needed (`unstage`) or when they have expired (`forget`).
    pub(super) fn perform_pending_io(&mut self) -> Result<(), LedgerError> {
        loop {
            let Some(work) = self.shared.write_node().work()? else { return Ok(()) };
            self.send_to_peers(work.send, work.snapshots);
            self.answer_callers(work.answers);
            if let Some(install) = work.install {
                // The installed snapshot is newer than any compaction in progress.
                self.compaction = CompactionPhase::Idle;
                self.disk.install(&install)?;
                let payloads = self.shared.read_node().ledger().payload_log_indexes(..);
                self.disk.retain(&payloads)?;
            }
            if work.unstage {
                self.disk.unstage()?;
            }
            if let Some(write) = work.write {
                let started = Instant::now();
                self.disk.write(&write)?;
                if write.sync {
                    self.shared.write_metrics.observe(write.entries.len(), started.elapsed());
                }
            }
            let follow_up = self.shared.write_node().written()?;
            self.send_to_peers(follow_up.send, follow_up.snapshots);
            self.publish_applied_index();
            self.answer_callers(follow_up.answers);
            if !follow_up.forget.is_empty() {
                self.disk.forget(&follow_up.forget)?;
                self.compaction.exclude_expired_payloads(&follow_up.forget);
            }
            if let Some(compaction) = follow_up.compact {
                self.compaction = CompactionPhase::start(compaction);
            }
            if follow_up.removed {
                return Err(LedgerError::Removed);
            }
            self.update_peers();
        }
    }

    /// Does one small step of disk work: writes the next part of a pending snapshot (`prepare`), switches to the
    /// snapshot once it is fully written (`compact`), or deletes obsolete data (`tidy`). Returns true while there is
    /// more to do.
    pub(super) fn housekeeping_step(&mut self) -> Result<bool, LedgerError> {
        let CompactionPhase::Writing(snapshot) = &self.compaction else {
            return Ok(self.disk.tidy()?);
        };
        if !self.disk.prepare(snapshot)? {
            self.disk.compact(snapshot)?;
            let bytes = snapshot.state.len() as u64;
            self.compaction = CompactionPhase::Idle;
            self.shared.write_node().finish_compaction(bytes);
        }
        Ok(true)
    }

    fn send_to_peers(&self, messages: Vec<OutgoingMessage>, snapshots: Vec<SnapshotSendRequest>) {
        let Some(peers) = &self.peers else { return };
        for message in messages {
            peers.send(message);
        }
        for request in snapshots {
            peers.send_snapshot(request.to, || request.encode_snapshot(), self.disk.reader());
        }
    }

    fn answer_callers(&mut self, answers: Vec<(Ticket, Answer)>) {
        for (ticket, answer) in answers {
            if let Some(caller) = self.pending_callers.remove(&ticket) {
                // The caller may have stopped waiting. Its commands take effect anyway.
                let _ = caller.answer.send(answer);
            }
        }
    }

    pub(super) fn publish_applied_index(&self) {
        let applied = self.shared.read_node().ledger().applied_index();
        self.applied_index.send_if_modified(|old| std::mem::replace(old, applied) != applied);
    }

    /// Tells the transport about the other members, if they have changed.
    pub(super) fn update_peers(&mut self) {
        let Some(peers) = &self.peers else { return };
        let members = self.shared.read_node().peers();
        if members != self.peer_addresses {
            peers.set_members(members.clone());
            self.peer_addresses = members;
        }
    }
}
