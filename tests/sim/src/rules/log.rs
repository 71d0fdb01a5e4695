//! Rules for the replicated log: all nodes have the same entries, a majority has every committed entry, and a
//! replaced coordinator makes no more decisions.

use multibeam_ledger::node::FOUNDING_INDEX;
use multibeam_model::command::{Change, Command, Decision, Refusal, Reply};
use multibeam_model::record::AttemptState;
use multibeam_model::{AttemptId, Epoch};

use super::{Rules, run_id};
use crate::world::{World, note};

/// The states of the nodes are compared after this many entries.
const COMPARE_INTERVAL: u64 = 6;

impl Rules {
    /// Notes a command that a coordinator is about to propose.
    pub(crate) fn record_proposal(&mut self, command: &Command) {
        if matches!(command, Command::Run { change: Change::Decide { .. }, .. }) {
            self.proposed.insert(command.encode().into());
        }
    }

    pub(crate) fn check_read(&mut self, floor: u64, applied: u64) {
        if applied < floor {
            self.record_violation(format!(
                "a read only includes entry {applied}, but {floor} was applied before it"
            ));
        }
    }

    /// Checks that only one node leads in a term.
    pub(crate) fn check_single_leader(&mut self, node: usize, term: u64) {
        let first = *self.leaders.entry(term).or_insert(node);
        if first != node {
            let (first, node) = (first + 1, node + 1);
            self.record_violation(format!("nodes {first} and {node} both lead in term {term}"));
        }
    }

    fn entry(&self, index: u64) -> Option<&(u64, bytes::Bytes)> {
        self.log.get(usize::try_from(index.checked_sub(FOUNDING_INDEX + 1)?).ok()?)
    }

    /// The first node has applied the next entry, so it is applied here as well.
    fn apply(&mut self, index: u64, data: &bytes::Bytes) {
        if data.is_empty() {
            return;
        }
        let command = match Command::decode(data) {
            Ok(command) => command,
            Err(error) => {
                return self.record_violation(format!("entry {index} cannot be read: {error}"));
            }
        };
        let reply = self.state.apply(index, &command);
        match (&command, &reply) {
            (Command::Claim { .. }, Reply::Claimed(epoch)) => self.check_claim(*epoch),
            (Command::Run { change: Change::Decide { epoch, decision }, .. }, reply) => {
                self.check_decision(index, data, *epoch, decision, reply);
            }
            (Command::Run { change: Change::Report(report), .. }, reply) => {
                self.track_seal(report.attempt, reply);
            }
            _ => {}
        }
    }

    fn check_claim(&mut self, epoch: Epoch) {
        if epoch < self.epoch {
            self.record_violation(format!("epoch {epoch} came after {}", self.epoch));
        }
        self.epoch = epoch;
    }

    fn check_decision(
        &mut self,
        index: u64,
        data: &bytes::Bytes,
        epoch: Epoch,
        decision: &Decision,
        reply: &Reply,
    ) {
        let newest = self.epoch;
        if !self.proposed.contains(data) {
            self.record_violation(format!(
                "no coordinator of epoch {epoch} has proposed {decision:?} ({index})"
            ));
        }
        let refused = matches!(reply, Reply::Refused(Refusal::OldEpoch { .. }));
        if refused != (epoch != newest) {
            self.record_violation(format!(
                "the reply to a decision of epoch {epoch} is {reply:?} in epoch {newest} ({index})"
            ));
        }
        if let Decision::Lose { attempt, .. } | Decision::Return { attempt } = decision
            && self.sealed.contains_key(attempt)
        {
            self.check_still_sealed(*attempt);
        }
    }

    fn track_seal(&mut self, attempt: AttemptId, reply: &Reply) {
        if *reply == Reply::Sealed
            && !self.sealed.contains_key(&attempt)
            && let Some(record) =
                self.state.run(&run_id()).and_then(|run| run.attempt(attempt).cloned())
        {
            self.sealed.insert(attempt, record);
        }
        if self.sealed.contains_key(&attempt) {
            self.check_still_sealed(attempt);
        }
    }

    pub(super) fn check_still_sealed(&mut self, attempt: AttemptId) {
        let run = self.state.run(&run_id());
        let now = run.as_ref().and_then(|run| run.attempt(attempt));
        let first = self.sealed.get(&attempt);
        let same = match (now, first) {
            (Some(now), Some(first)) => {
                now.state == AttemptState::Sealed && now.received == first.received
            }
            _ => false,
        };
        if !same {
            self.record_violation(format!("the sealed result of {attempt} has changed"));
        }
    }
}

impl World {
    /// Checks what a node has applied since the last time.
    pub(crate) fn observe(&mut self, n: usize) {
        let Some(node) = &self.nodes[n].node else { return };
        let applied = node.ledger().applied_index();
        if node.is_leader() != self.nodes[n].was_leader {
            let status = node.status();
            let leads = node.is_leader();
            self.nodes[n].was_leader = leads;
            if leads {
                self.counts.count("leader change");
                self.rules.check_single_leader(n, status.term);
                note!(self, "node{} leads in term {}", n + 1, status.term);
            }
        }
        let from = self.nodes[n].observed;
        for index in from + 1..=applied {
            match self.nodes[n].disk.entry(index) {
                Some(entry) => self.check_applied_entry(n, &entry),
                // The entry came with a snapshot from another node, which applied it earlier.
                None if index <= self.rules.last_applied() => {}
                None => self.rules.record_violation(format!(
                    "node {} has applied {index}, which is in no log",
                    n + 1
                )),
            }
        }
        self.nodes[n].observed = applied;
        if applied / COMPARE_INTERVAL > from / COMPARE_INTERVAL {
            self.compare(n, applied);
        }
    }

    fn check_applied_entry(&mut self, n: usize, entry: &multibeam_ledger::node::disk::LogEntry) {
        let (index, term) = (entry.index, entry.term);
        if let Some((known_term, data)) = self.rules.entry(index) {
            // Payloads that were kept when a state was installed must not change either.
            if (*known_term, data) != (term, &entry.data) {
                let violation = format!("node {} has applied a different entry at {index}", n + 1);
                self.rules.record_violation(violation);
            }
            return;
        }
        if index != self.rules.last_applied() + 1 {
            self.rules.record_violation(format!(
                "node {} has applied {index} before it was committed",
                n + 1
            ));
            return;
        }
        let disks = self.nodes.iter().filter(|node| node.disk.is_durable(index, term)).count();
        if disks * 2 <= self.nodes.len() {
            let violation = format!("entry {index} is committed, but only {disks} disks have it");
            self.rules.record_violation(violation);
        }
        self.rules.log.push((term, entry.data.clone()));
        self.rules.apply(index, &entry.data);
        if self.trace.is_some() && !entry.data.is_empty() {
            let command = Command::decode(&entry.data);
            let text = command.map_or_else(|e| e.to_string(), |c| shorten(&format!("{c:?}")));
            self.write_down(format!("  committed {index} in term {term}: {text}"));
        }
    }

    /// Compares states. The first node that reaches an index determines the state there, and all others must
    /// agree.
    pub(crate) fn compare(&mut self, n: usize, applied: u64) {
        let Some(node) = &self.nodes[n].node else { return };
        // Entries without a command only change the index, which is a part of the state.
        if self.rules.entry(applied).is_none_or(|(_, data)| data.is_empty()) {
            return;
        }
        let hash = node.ledger().hash();
        let expected = match self.rules.hashes.get(&applied) {
            Some(expected) => *expected,
            None if applied == self.rules.last_applied() => self.rules.state.hash(),
            None => hash,
        };
        self.rules.hashes.insert(applied, expected);
        if expected != hash {
            let violation =
                format!("node {} has a different state at {applied} than others", n + 1);
            self.rules.record_violation(violation);
        }
    }

    /// Checks that a node has every payload that its installed snapshot refers to.
    pub(crate) fn check_payloads(&mut self, n: usize) {
        let Some(node) = &self.nodes[n].node else { return };
        for index in node.ledger().payload_log_indexes(..) {
            let kept = self.nodes[n].disk.entry(index);
            let is_intact = match (&kept, self.rules.entry(index)) {
                (Some(kept), Some((_, data))) => kept.data == *data,
                _ => false,
            };
            if !is_intact {
                let violation = format!("node {} lacks the payload at {index}", n + 1);
                return self.rules.record_violation(violation);
            }
        }
    }
}

/// Shortens a text for a line of the trace.
pub(crate) fn shorten(text: &str) -> String {
    const MAX_CHARS: usize = 260;
    match text.char_indices().nth(MAX_CHARS) {
        Some((at, _)) => format!("{}...", &text[..at]),
        None => text.to_owned(),
    }
}
