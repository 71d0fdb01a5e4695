//! The files of a coordinator service that outlive it: those for which the ledger has room.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use multibeam_model::attachment::{Attachment, CLUSTER_JSON, LOST_JSON, LeftOut, Share, Subject};
use multibeam_model::remark::{Remark, Told};
use multibeam_model::{RunId, TargetId};
use multibeam_proto::coordinator::v1::TargetFile;
use tonic::Status;

use super::folder::SUITE_FILES;
use crate::attachments::{Content, Stored, from_json, unpack, unreadable};
use crate::election::Hub;
use crate::messages::ToHub;

/// How many of the files that are left out are named.
const MAX_NAMED: usize = 20;

/// The files of a target that only this coordinator has.
#[derive(Debug)]
pub(super) struct Held {
    pub(super) holder: u64,
    left_out: LeftOut,
}

impl Held {
    pub(super) fn new() -> Self {
        Self { holder: crate::service::random_seed().cast_unsigned(), left_out: LeftOut::default() }
    }

    /// Counts a file. The result tells the next coordinator what it lacks.
    pub(super) fn add(&mut self, target: TargetId, file: &TargetFile) -> Content {
        let paths = vec![file.path.clone()];
        add_up(&mut self.left_out, LeftOut { files: 1, bytes: file.data.len() as u64, paths });
        Content {
            subject: Subject::LeftOut { target, holder: self.holder },
            version: self.left_out.files,
            bytes: serde_json::to_vec(&self.left_out).unwrap_or_default(),
        }
    }
}

fn add_up(sum: &mut LeftOut, more: LeftOut) {
    sum.files += more.files;
    sum.bytes += more.bytes;
    sum.paths.extend(more.paths);
    sum.paths.truncate(MAX_NAMED);
}

/// Offers a file to the ledger, and returns whether it is there. Watchers hear of a lack of room.
pub(super) async fn store(hub: &Hub, run: &RunId, target: TargetId, file: &TargetFile) -> bool {
    let (share, what) = match file.path.split_once('/') {
        Some((SUITE_FILES, _)) => (Share::SuiteFiles, "files of suites"),
        _ if file.path == CLUSTER_JSON => (Share::Evidence, "descriptions of clusters"),
        _ if file.path.ends_with("/evidence.json") => (Share::Causes, "causes of failures"),
        _ => (Share::Evidence, "objects and logs of failures"),
    };
    let bytes = [file.path.as_bytes(), b"\n", &file.data].concat();
    let mut hasher = DefaultHasher::new();
    bytes.hash(&mut hasher);
    let subject = Subject::File { target, share, id: hasher.finish() };
    let stored = hub.ledger.try_attach(run, Content { subject, version: 0, bytes }).await;
    if let (Stored::NoRoom, Ok(active)) = (stored, hub.active()) {
        let message = format!(
            "the ledger has no space for some {what} ({} MiB for each run, compressed): they will be lost when the coordinator restarts (hint: `multibeam results` fetches them)",
            share.room() >> 20
        );
        let told = Told::Remark(Remark::Warning { message });
        let _ = active.tell(ToHub::Told { run: run.clone(), target, told }).await;
    }
    stored == Stored::Yes
}

/// The files among the attachments of a target. If other coordinators than `own` have held some,
/// the last file says which.
pub(super) fn files(
    attachments: &[Attachment],
    own: Option<u64>,
) -> impl Iterator<Item = Result<TargetFile, Status>> {
    let kept = attachments.iter().filter(|one| matches!(one.subject, Subject::File { .. }));
    kept.map(file).chain(lost(attachments, own).transpose())
}

fn file(attachment: &Attachment) -> Result<TargetFile, Status> {
    let mut bytes = bytes::Bytes::from(unpack(attachment)?);
    let end = bytes.iter().position(|byte| *byte == b'\n').ok_or_else(|| unreadable("no path"))?;
    let data = bytes.split_off(end + 1);
    Ok(TargetFile { path: String::from_utf8_lossy(&bytes[..end]).into_owned(), data })
}

fn lost(attachments: &[Attachment], own: Option<u64>) -> Result<Option<TargetFile>, Status> {
    let mut lost = LeftOut::default();
    for attachment in attachments {
        if matches!(attachment.subject, Subject::LeftOut { holder, .. } if Some(holder) != own) {
            add_up(&mut lost, from_json(attachment)?);
        }
    }
    let data = serde_json::to_vec(&lost).map_err(unreadable)?.into();
    Ok((lost.files > 0).then(|| TargetFile { path: LOST_JSON.to_owned(), data }))
}
