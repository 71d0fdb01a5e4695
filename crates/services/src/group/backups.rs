//! Backs up a running group of aggregators, and restores a backup into one that has no runs.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read as _, Seek as _, Write as _};
use std::time::Duration;

use futures::SinkExt as _;
use futures::channel::mpsc;
use futures::future::try_join_all;
use multibeam_proto::CHUNK_BYTES;
use multibeam_proto::backups::backups_client::BackupsClient;
use multibeam_proto::backups::restore_request::{Check, Replace, Step, Stop};
use multibeam_proto::backups::{
    DescribeRequest, Description, RestoreRequest, SaveRequest, SaveResponse,
};
use multibeam_rt::endpoints::Endpoints;
use multibeam_support::error::Error;
use multibeam_support::notice::{Notice, Notices};
use multibeam_text::format_byte_size;
use tokio::time::timeout;
use tonic::{Code, Response, Status, Streaming};

use super::{AggregatorGroup, POLL_INTERVAL, STATUS_TIMEOUT, timeout_error};

/// How often a download that has broken starts again.
const DOWNLOAD_RETRIES: u32 = 2;

/// How long the members may take to open a restored ledger.
const RESTART_TIMEOUT: Duration = Duration::from_secs(300);

/// How long a restore waits for a coordinator, which may not be running.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(25);

/// A backup that was written.
#[derive(Clone, Copy, Debug)]
pub struct SavedBackup {
    /// How many runs it has.
    pub runs: u64,
    /// Its size.
    pub bytes: u64,
    /// Whether the group had no leader, so that the backup may lack the newest entries.
    pub is_stale: bool,
}

impl AggregatorGroup {
    /// The runs and the coordinator that the ledger has now.
    ///
    /// # Errors
    /// When the group has no leader.
    pub async fn describe(&self) -> Result<Description, Error> {
        self.call_leader(describe).await
    }

    /// Writes a backup to `file`, while runs continue. Without a leader, it is that of any member.
    ///
    /// # Errors
    /// When a listed server may have another ledger, no member delivers a whole backup, or the file cannot be written.
    pub async fn back_up(&self, file: &mut File, notices: &Notices) -> Result<SavedBackup, Error> {
        self.survey.require_only_members()?;
        let save = |server, stale| async move {
            BackupsClient::new(server).save(SaveRequest { stale }).await.map_err(explain)
        };
        let mut retries = 0;
        loop {
            let current =
                timeout(STATUS_TIMEOUT, self.replicas.call(|server| save(server, false))).await;
            let is_stale = current.is_err();
            let chunks = match current {
                Ok(chunks) => chunks?,
                Err(_) => self.replicas.try_call(|server| save(server, true)).await?,
            };
            let saved = download(chunks.into_inner(), file, notices).await;
            notices.send(Notice::ProgressEnded);
            match saved
                .map_err(|error| Error::environment("cannot write the backup").caused_by(error))?
            {
                Ok(saved) => return Ok(SavedBackup { is_stale, ..saved }),
                Err(status) if retries == DOWNLOAD_RETRIES => return Err(status.into()),
                Err(status) => {
                    notices.info(format_args!("starting again: {}", Error::from(status)))
                }
            }
            retries += 1;
            self.endpoints.avoid_current();
        }
    }

    /// Replaces the ledger, which must have no runs, with a backup of any group. Every member must be one of the
    /// servers. Nothing changes until all have verified the backup. Returns what the ledger then has.
    ///
    /// # Errors
    /// When a member refuses or fails, or the file is no complete backup.
    pub async fn restore(&self, file: &mut File, notices: &Notices) -> Result<Description, Error> {
        // Members that have just started need a moment to elect a leader.
        let all = self.describe().await?.members;
        let mut members = try_join_all(self.endpoints.each_server().map(Restoring::start)).await?;
        let first_answers = try_join_all(members.iter_mut().map(Restoring::answer)).await?;
        let reached: BTreeSet<_> = first_answers.iter().map(|member| &member.node).collect();
        if !all.keys().eq(reached) || first_answers.iter().any(|member| member.members != all) {
            let all = all.into_values().collect::<Vec<_>>().join(", ");
            return Err(Error::input(format!(
                "a restore needs exactly the members of one group: {all}"
            ))
            .hint("start all of them, and name each with --aggregator"));
        }
        let uploaded = upload(file, &mut members, notices).await;
        notices.send(Notice::ProgressEnded);
        uploaded?;
        notices.step("the aggregators check the backup");
        all_take(&mut members, Step::Check(Check {})).await?;
        let stopped = all_take(&mut members, Step::Stop(Stop {})).await?;
        let epoch = stopped.iter().map(|member| member.epoch).max().unwrap_or_default();
        let decision = Replace {
            origin: multibeam_rt::random::bits(),
            epoch,
            at_ns: multibeam_rt::clock::wall_ns(),
        };
        all_take(&mut members, Step::Replace(decision)).await.map_err(|error| {
            error.hint("only some members may have the backup now; empty the volumes or directories of all, and restore again")
        })?;
        drop(members);
        notices.step("the aggregators start with the backup");
        let restored = timeout(RESTART_TIMEOUT, self.replicas.call(describe)).await;
        let restored = restored
            .map_err(|_| {
                timeout_error(RESTART_TIMEOUT, None)
                    .hint("all members have the backup, so do not restore it again")
            })??
            .into_inner();
        if stopped.iter().any(|member| member.coordinator.is_some()) {
            // Until its next heartbeat, the coordinator would answer commands without knowing the restored runs.
            notices.step("waiting for a coordinator");
            let _ = timeout(TAKEOVER_TIMEOUT, self.wait_for_takeover(restored.epoch)).await;
        }
        Ok(restored)
    }

    async fn wait_for_takeover(&self, epoch: u64) {
        while !self.describe().await.is_ok_and(|ledger| ledger.epoch > epoch) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

async fn describe(server: Endpoints) -> Result<Response<Description>, Status> {
    BackupsClient::new(server).describe(DescribeRequest {}).await.map_err(explain)
}

/// Says what the answer of an earlier release means.
fn explain(status: Status) -> Status {
    match status.code() {
        Code::Unimplemented => {
            Status::unimplemented("this is no aggregator of release 0.8 or later")
        }
        _ => status,
    }
}

/// Replaces the content of `file`. The inner error is the server's.
async fn download(
    mut chunks: Streaming<SaveResponse>,
    file: &mut File,
    notices: &Notices,
) -> std::io::Result<Result<SavedBackup, Status>> {
    file.set_len(0)?;
    file.rewind()?;
    let mut bytes = 0;
    loop {
        match chunks.message().await {
            Ok(Some(SaveResponse { data, runs })) => {
                file.write_all(&data)?;
                bytes += data.len() as u64;
                if let Some(runs) = runs {
                    return Ok(Ok(SavedBackup { runs, bytes, is_stale: false }));
                }
                notices.send(Notice::Progress(&format!("{} received", format_byte_size(bytes))));
            }
            Ok(None) => {
                return Ok(Err(Status::unavailable("the aggregator stopped during the backup")));
            }
            Err(status) => return Ok(Err(status)),
        }
    }
}

async fn upload(
    file: &mut File,
    members: &mut [Restoring],
    notices: &Notices,
) -> Result<(), Error> {
    let mut sent = 0;
    loop {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        let read = file.take(CHUNK_BYTES as u64).read_to_end(&mut chunk);
        if read.map_err(|error| Error::input("cannot read the backup").caused_by(error))? == 0 {
            return Ok(());
        }
        sent += chunk.len() as u64;
        let step = Step::Data(chunk.into());
        try_join_all(members.iter_mut().map(|member| member.send(step.clone()))).await?;
        notices.send(Notice::Progress(&format!("{} sent", format_byte_size(sent))));
    }
}

/// Lets all members take a step at once, and returns their answers.
async fn all_take(members: &mut [Restoring], step: Step) -> Result<Vec<Description>, Error> {
    try_join_all(members.iter_mut().map(|member| member.send(step.clone()))).await?;
    try_join_all(members.iter_mut().map(Restoring::answer)).await
}

/// The restore of one member.
struct Restoring {
    url: String,
    steps: mpsc::Sender<RestoreRequest>,
    answers: Streaming<Description>,
}

impl Restoring {
    async fn start(server: Endpoints) -> Result<Self, Error> {
        let url = server.current_url().to_owned();
        let (steps, requests) = mpsc::channel(1);
        match BackupsClient::new(server).restore(requests).await {
            Ok(answers) => Ok(Self { url, steps, answers: answers.into_inner() }),
            Err(status) => Err(Error::from(explain(status))
                .with_context(url)
                .hint("a restore needs all members running")),
        }
    }

    /// Sends a step. A member that answers before it has the step has failed.
    async fn send(&mut self, step: Step) -> Result<(), Error> {
        let failure = tokio::select! {
            Ok(()) = self.steps.send(RestoreRequest { step: Some(step) }) => return Ok(()),
            answer = self.answers.message() => answer.err(),
        };
        Err(self.error(failure))
    }

    async fn answer(&mut self) -> Result<Description, Error> {
        match self.answers.message().await {
            Ok(Some(description)) => Ok(description),
            other => Err(self.error(other.err())),
        }
    }

    fn error(&self, status: Option<Status>) -> Error {
        status
            .map_or_else(|| Error::environment("the restore was cut short"), Error::from)
            .with_context(&self.url)
    }
}
