//! The in-process API of a running ledger: proposals, reads, and shutdown. Requests are queued for the owner thread,
//! which drives this member's Raft node.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use multibeam_ledger::node::Status;
use multibeam_ledger::node::disk::NodeId;
use multibeam_ledger::node::disk::ReadLog as _;
use multibeam_ledger::node::io::Answer;
use multibeam_ledger::node::members::MemberChange;
use multibeam_ledger::{Ledger, RunSummary};
use multibeam_model::attachment::{Attachment, QuotaCategory};
use multibeam_model::command::{Change, Command, Decision, Reply};
use multibeam_model::record::{PayloadRef, RunRecord};
use multibeam_model::{Epoch, RunId};
use prometheus_client::metrics::histogram::Histogram;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::actor::shared::{LogReader, SharedLedgerState};
use crate::actor::{NodeRequest, OwnerRequest, is_large_command};
use crate::error::{Leader, LedgerError};
use crate::histograms::{WriteMetrics, new_commit_time_histogram};
use crate::store::LiveBackup;

/// How the ledger ended, once it has.
pub(crate) type ExitResult = Option<Result<(), Arc<LedgerError>>>;

/// A handle to a running ledger. Cheap to clone.
#[derive(Clone)]
pub struct LedgerHandle {
    queue: mpsc::Sender<OwnerRequest>,
    shared: Arc<SharedLedgerState>,
    applied_index: watch::Receiver<u64>,
    stopped: watch::Receiver<ExitResult>,
    commit_times: Histogram,
}

impl LedgerHandle {
    pub(crate) fn new(
        queue: mpsc::Sender<OwnerRequest>,
        shared: Arc<SharedLedgerState>,
        applied: watch::Receiver<u64>,
        stopped: watch::Receiver<ExitResult>,
    ) -> Self {
        Self {
            queue,
            shared,
            applied_index: applied,
            stopped,
            commit_times: new_commit_time_histogram(),
        }
    }

    /// Proposes commands as consecutive log entries, and returns their replies in order once a majority of members has
    /// stored them. Dropping the future after it was polled does not withdraw the commands.
    ///
    /// # Errors
    /// Safe to retry: [`LedgerError::NotLeader`], [`LedgerError::Busy`], and [`LedgerError::Short`] (low disk space).
    /// Others: [`LedgerError::TooLarge`], [`LedgerError::Format`], and [`LedgerError::Stopped`].
    pub async fn propose(&self, commands: Vec<Command>) -> Result<Vec<Reply>, LedgerError> {
        let encode = |command: Command| {
            let bytes = Bytes::from(command.encode());
            (command, bytes)
        };
        self.propose_with_encodings(commands.into_iter().map(encode).collect()).await
    }

    /// Like [`LedgerHandle::propose`], for commands that are already encoded.
    ///
    /// # Errors
    /// [`LedgerError::Command`] if one cannot be read; then none takes effect. Otherwise as for
    /// [`LedgerHandle::propose`].
    pub async fn propose_encoded(&self, commands: Vec<Bytes>) -> Result<Vec<Reply>, LedgerError> {
        let decode = |bytes: Bytes| match Command::decode(&bytes) {
            Ok(command) => Ok((command, bytes)),
            Err(e) => Err(LedgerError::Command(e)),
        };
        let entries = commands.into_iter().map(decode).collect::<Result<_, _>>()?;
        self.propose_with_encodings(entries).await
    }

    pub(crate) async fn propose_with_encodings(
        &self,
        commands: Vec<(Command, Bytes)>,
    ) -> Result<Vec<Reply>, LedgerError> {
        let bytes = commands.iter().map(|(_, bytes)| bytes.len()).sum();
        // An empty proposal asks whether reports would be accepted.
        let is_large =
            commands.is_empty() || commands.iter().any(|(command, _)| is_large_command(command));
        self.commit(bytes, is_large, |answer, budget| OwnerRequest::Propose {
            commands,
            answer,
            budget,
        })
        .await
    }

    /// Proposes an encoded attachment, like a command.
    pub(crate) async fn propose_attachment(&self, bytes: Bytes) -> Result<Vec<Reply>, LedgerError> {
        let (attachment, _) = Attachment::decode(&bytes).map_err(LedgerError::Command)?;
        let is_leader = self.shared.read_node().is_leader();
        // Keep duplicate and oversized attachments out of the log. A new leader may not know the run yet; in that case,
        // the attachment is checked only when it is applied.
        let declined = self.read(|ledger| {
            if is_leader && ledger.run(&attachment.run).is_some() {
                ledger.precheck_attachment(&attachment)
            } else {
                None
            }
        });
        if let Some(reply) = declined {
            return Ok(vec![reply]);
        }
        // Attachments of the `Records` category are accepted even on a nearly full disk, because a run's decisions wait
        // for them.
        let is_large = attachment.key.quota_category() != QuotaCategory::Records;
        let bytes = Bytes::from(attachment.encode());
        self.commit(bytes.len(), is_large, |answer, budget| OwnerRequest::ProposeEntries {
            entries: vec![bytes],
            answer,
            budget,
        })
        .await
    }

    async fn commit(
        &self,
        bytes: usize,
        is_large: bool,
        proposal: impl FnOnce(oneshot::Sender<Answer>, OwnedSemaphorePermit) -> OwnerRequest,
    ) -> Result<Vec<Reply>, LedgerError> {
        let limits = self.shared.limits;
        let max_bytes = limits.proposal_bytes.min(limits.queue_bytes);
        let permits = u32::try_from(bytes).ok().filter(|&bytes| bytes <= max_bytes);
        let permits = permits.ok_or(LedgerError::TooLarge { bytes, most: max_bytes })?;
        if self.is_disk_nearly_full() && self.shared.read_node().is_leader() && is_large {
            return Err(LedgerError::Short);
        }
        let started = Instant::now();
        let answer = self.await_answer_or_stop(async {
            let budget = Arc::clone(&self.shared.queue_byte_budget)
                .acquire_many_owned(permits)
                .await
                .ok()?;
            let (answer, receiver) = oneshot::channel();
            self.queue.send(proposal(answer, budget)).await.ok()?;
            receiver.await.ok()
        });
        match answer.await? {
            Answer::Replies(replies) => {
                if !replies.is_empty() {
                    self.commit_times.observe(started.elapsed().as_secs_f64());
                }
                Ok(replies)
            }
            other => Err(self.error_from_answer(other)),
        }
    }

    /// Waits until this member has applied every write that any member acknowledged before this call, so that later
    /// reads are not stale.
    ///
    /// # Errors
    /// [`LedgerError::NotLeader`] if no leader could be asked, or [`LedgerError::Stopped`].
    pub(crate) async fn wait_until_current(&self) -> Result<(), LedgerError> {
        match self.ask(NodeRequest::Read).await? {
            Answer::Readable => Ok(()),
            other => Err(self.error_from_answer(other)),
        }
    }

    /// Records that the coordinator of this epoch is alive, and returns the newest epoch.
    ///
    /// # Errors
    /// [`LedgerError::NotLeader`] or [`LedgerError::Stopped`].
    pub async fn heartbeat(&self, epoch: Epoch) -> Result<Epoch, LedgerError> {
        self.ask_for_epoch(NodeRequest::Heartbeat(epoch), epoch).await
    }

    /// Records that the coordinator of this epoch steps down, and returns the newest epoch.
    ///
    /// # Errors
    /// [`LedgerError::NotLeader`] or [`LedgerError::Stopped`].
    pub(crate) async fn resign_coordinator(&self, epoch: Epoch) -> Result<Epoch, LedgerError> {
        self.ask_for_epoch(NodeRequest::Resign(epoch), epoch).await
    }

    /// Sends a heartbeat or resignation, and returns the newest epoch. `InOffice(Ok)` means that `epoch` is still the
    /// newest.
    async fn ask_for_epoch(
        &self,
        request: NodeRequest,
        epoch: Epoch,
    ) -> Result<Epoch, LedgerError> {
        match self.ask(request).await? {
            Answer::InOffice(Ok(())) => Ok(epoch),
            Answer::InOffice(Err(newest)) => Ok(newest),
            other => Err(self.error_from_answer(other)),
        }
    }

    /// Starts a membership change; with `force` even if too few members would be alive afterwards.
    ///
    /// # Errors
    /// [`LedgerError::Members`] with the reason if it is refused; [`LedgerError::NotLeader`];
    /// [`LedgerError::Stopped`].
    pub async fn change_members(
        &self,
        change: MemberChange,
        force: bool,
    ) -> Result<(), LedgerError> {
        match self.ask(NodeRequest::ChangeMembers { change, force }).await? {
            Answer::Members(result) => Ok(result?),
            other => Err(self.error_from_answer(other)),
        }
    }

    /// Whether this member's disk is nearly full. A leader with a nearly full disk accepts no reports and no new runs.
    pub fn is_disk_nearly_full(&self) -> bool {
        self.shared.is_disk_nearly_full.load(Ordering::Relaxed)
    }

    /// A counter that grows at least twice a second, unless the ledger is waiting for its disk. `None` once the ledger
    /// has stopped.
    pub fn progress_counter(&self) -> Option<u64> {
        self.shared.progress.upgrade().map(|progress| progress.load(Ordering::Relaxed))
    }

    /// The status of this member.
    pub fn status(&self) -> Status {
        self.shared.read_node().status()
    }

    pub(crate) fn commit_times(&self) -> Histogram {
        self.commit_times.clone()
    }

    pub(crate) fn write_metrics(&self) -> WriteMetrics {
        self.shared.write_metrics.clone()
    }

    /// Bytes of proposals that are waiting or in progress.
    pub(crate) fn queued_bytes(&self) -> u64 {
        let free = self.shared.queue_byte_budget.available_permits();
        (self.shared.limits.queue_bytes as usize).saturating_sub(free) as u64
    }

    async fn ask(&self, request: NodeRequest) -> Result<Answer, LedgerError> {
        self.await_answer_or_stop(async {
            let (answer, receiver) = oneshot::channel();
            self.queue.send(OwnerRequest::Node { request, answer }).await.ok()?;
            receiver.await.ok()
        })
        .await
    }

    /// Waits for the owner thread's answer, or for the ledger to stop. Waiting for the answer alone could hang, because
    /// a stuck owner thread never closes the answer channel.
    async fn await_answer_or_stop(
        &self,
        answer: impl Future<Output = Option<Answer>>,
    ) -> Result<Answer, LedgerError> {
        tokio::select! {
            biased;
            answer = answer => answer.ok_or(LedgerError::Stopped),
            _ = self.stopped() => Err(LedgerError::Stopped),
        }
    }

    /// The error for an answer without a result.
    fn error_from_answer(&self, answer: Answer) -> LedgerError {
        match answer {
            Answer::NotLeader(leader) => LedgerError::NotLeader { leader: self.leader(leader) },
            Answer::Busy => LedgerError::Busy,
            Answer::Format { newest } => LedgerError::Format { newest },
            // The node answers each request with the matching kind of answer, so this cannot happen.
            Answer::Replies(_) | Answer::Readable | Answer::InOffice(_) | Answer::Members(_) => {
                LedgerError::Stopped
            }
        }
    }

    /// Whether this member considers the member `id` the leader.
    pub(crate) fn is_led_by(&self, id: NodeId) -> bool {
        self.shared.read_node().leader() == Some(id)
    }

    /// The error of a member that is not the leader.
    pub(crate) fn not_leader_error(&self) -> LedgerError {
        LedgerError::NotLeader { leader: self.leader(None) }
    }

    fn leader(&self, id: Option<NodeId>) -> Option<Leader> {
        let node = self.shared.read_node();
        let id = id.or_else(|| node.leader()).filter(|id| *id != node.id())?;
        let address = node.ledger().members().get(&id)?.address.clone();
        Some(Leader { id, address })
    }

    /// A run's record as this member has it; `None` if there is no such run. It may lag behind other members,
    /// so call `LedgerHandle::wait_until_current` first if that matters.
    pub fn run_record(&self, run: &RunId) -> Option<Arc<RunRecord>> {
        self.read(|ledger| ledger.run(run))
    }

    /// All runs, newest id last.
    pub fn runs(&self) -> Vec<RunSummary> {
        self.read(Ledger::runs)
    }

    /// The index and the term of the last entry that this member has applied.
    pub(crate) fn last_applied(&self) -> (u64, u64) {
        self.shared.read_node().last_applied()
    }

    /// Whether this member has applied an entry with this index and term.
    pub(crate) fn has_applied(&self, index: u64, term: u64) -> bool {
        self.shared.read_node().has_applied(index, term)
    }

    /// Calls `inspect` with the state. Nothing is applied while it runs, so it should be quick.
    pub fn read<T>(&self, inspect: impl FnOnce(&Ledger) -> T) -> T {
        inspect(self.shared.read_node().ledger())
    }

    /// Subscribes to the index of the last applied command.
    pub fn watch_applied_index(&self) -> watch::Receiver<u64> {
        self.applied_index.clone()
    }

    /// The payload that a record refers to, as it was proposed (compressed with zstd). This reads the disk,
    /// so call it where blocking is allowed.
    ///
    /// # Errors
    /// If the storage fails, or the entry has no payload.
    pub fn payload(&self, reference: PayloadRef) -> Result<Vec<u8>, LedgerError> {
        let mut payload = Vec::new();
        for index in self.read(|ledger| ledger.log_indexes_of_payload(reference)) {
            payload.append(&mut self.bytes_at(index)?);
        }
        Ok(payload)
    }

    /// Takes the state for a backup, whose entries are read later. `with_tail` adds the entries that are not applied:
    /// without a leader, a member does not learn that they are committed.
    pub(crate) fn live_backup(&self, with_tail: bool) -> LiveBackup<LogReader> {
        let node = self.shared.read_node();
        let (base, ledger) = node.applied_state();
        let status = node.status();
        let last = if with_tail { status.last.max(base.index) } else { base.index };
        LiveBackup { base, ledger, last, term: status.term, log: self.shared.reader.clone() }
    }

    /// An entry of the log as it is stored. This reads the disk.
    pub(crate) fn read_log_entry(&self, index: u64) -> Result<Bytes, LedgerError> {
        let entry = self.shared.reader.entry(index);
        let entry = entry.map_err(|source| LedgerError::Entry { index, source })?;
        Ok(entry.ok_or(LedgerError::NoPayload { index })?.data)
    }

    /// The payload of the command at `index`.
    fn bytes_at(&self, index: u64) -> Result<Vec<u8>, LedgerError> {
        let command = Command::decode(&self.read_log_entry(index)?);
        let command =
            command.map_err(|source| LedgerError::Entry { index, source: source.into() })?;
        let Command::Run { change, .. } = command else {
            return Err(LedgerError::NoPayload { index });
        };
        match change {
            Change::Report(report) => Ok(report.payload),
            Change::SuiteNode(node) => Ok(node.payload),
            Change::Part(part) => Ok(part.payload),
            Change::Decide { decision: Decision::AdmitCatalog { catalog, .. }, .. } => Ok(catalog),
            _ => Err(LedgerError::NoPayload { index }),
        }
    }

    /// Stops the ledger: earlier proposals are still made durable and answered, later ones are refused. When
    /// this returns, the storage is closed. Any handle may call it, even more than once.
    ///
    /// # Errors
    /// The failure that stopped the ledger, if any.
    pub async fn shutdown(&self) -> Result<(), Arc<LedgerError>> {
        tokio::select! {
            // Sending fails if the ledger has already stopped.
            _ = self.queue.send(OwnerRequest::Close) => {}
            // The queue may be full if the owner thread is stuck.
            _ = self.stopped() => {}
        }
        self.stopped().await
    }

    /// Waits until the ledger has stopped, and returns the reason if it was a failure.
    ///
    /// # Errors
    /// The failure that stopped the ledger.
    pub async fn stopped(&self) -> Result<(), Arc<LedgerError>> {
        let mut stopped = self.stopped.clone();
        let exit = stopped.wait_for(Option::is_some).await;
        match exit.as_deref() {
            Ok(Some(exit)) => exit.clone(),
            // The owner thread dropped the channel without reporting a result. Treat that as a stop.
            Ok(None) | Err(_) => Err(Arc::new(LedgerError::Stopped)),
        }
    }
}

impl std::fmt::Debug for LedgerHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Handle")
            .field("applied", &*self.applied_index.borrow())
            .finish_non_exhaustive()
    }
}
