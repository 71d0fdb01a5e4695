//! Stores workers' files in the ledger, so that they survive a coordinator restart, and tracks those that do not fit.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use multibeam_model::attachment::{
    Attachment, AttachmentKey, CLUSTER_JSON, LOST_FILES_JSON, OmittedFiles, QuotaCategory,
};
use multibeam_model::remark::{Remark, WorkerNotice};
use multibeam_model::{RunId, TargetId};
use multibeam_proto::coordinator::v1::TargetFile;
use multibeam_text::with_hint;
use tonic::Status;

use super::folder::SUITE_FILES_DIRECTORY;
use crate::attachments::{
    AttachOutcome, UncompressedAttachment, attachment_read_error, decompress_attachment,
    parse_json_attachment,
};
use crate::election::Hub;
use crate::messages::HubMessage;

/// The maximum number of paths in the list of files that did not fit.
const MAX_LISTED_PATHS: usize = 20;

/// The files of a target that only this coordinator has.
#[derive(Debug)]
pub(super) struct LocalOnlyFiles {
    /// A random id that distinguishes this coordinator's list from those of other coordinators.
    pub(super) holder_id: u64,
    omitted: OmittedFiles,
}

impl LocalOnlyFiles {
    pub(super) fn new() -> Self {
        Self { holder_id: multibeam_rt::random::bits(), omitted: OmittedFiles::default() }
    }

    /// Adds a file to the list, and returns the list as a ledger attachment. From that attachment, a later coordinator
    /// learns which files were left out of the ledger.
    pub(super) fn add(&mut self, target: TargetId, file: &TargetFile) -> UncompressedAttachment {
        let paths = vec![file.path.clone()];
        merge_into(
            &mut self.omitted,
            OmittedFiles { files: 1, bytes: file.data.len() as u64, paths },
        );
        UncompressedAttachment {
            subject: AttachmentKey::LeftOut { target, holder: self.holder_id },
            version: self.omitted.files,
            bytes: serde_json::to_vec(&self.omitted).unwrap_or_default(),
        }
    }
}

fn merge_into(sum: &mut OmittedFiles, more: OmittedFiles) {
    sum.files += more.files;
    sum.bytes += more.bytes;
    sum.paths.extend(more.paths);
    sum.paths.truncate(MAX_LISTED_PATHS);
}

/// Tries to store a file in the ledger, and returns whether it succeeded. Warns watchers if space has run out.
pub(super) async fn store_in_ledger(
    hub: &Hub,
    run: &RunId,
    target: TargetId,
    file: &TargetFile,
) -> bool {
    let (quota, description) = if let Some((SUITE_FILES_DIRECTORY, _)) = file.path.split_once('/') {
        (QuotaCategory::SuiteFiles, "files of suites")
    } else if file.path == CLUSTER_JSON {
        (QuotaCategory::Evidence, "descriptions of clusters")
    } else if file.path.ends_with("/evidence.json") {
        (QuotaCategory::Causes, "causes of failures")
    } else {
        (QuotaCategory::Evidence, "objects and logs of failures")
    };
    let bytes = [file.path.as_bytes(), b"\n", &file.data].concat();
    let mut hasher = DefaultHasher::new();
    bytes.hash(&mut hasher);
    let key = AttachmentKey::File { target, category: quota, id: hasher.finish() };
    let outcome = hub
        .ledger
        .attach_with_timeout(run, UncompressedAttachment { subject: key, version: 0, bytes })
        .await;
    if let (AttachOutcome::NoSpace, Ok(active)) = (outcome, hub.require_active()) {
        let message = with_hint(
            format!(
                "the ledger has no space for some {description} ({} MiB for each run, compressed): they will be lost \
                 when the coordinator restarts",
                quota.quota_bytes() >> 20
            ),
            "`multibeam results` fetches them",
        );
        let notice = WorkerNotice::Remark(Remark::Warning { message });
        let _ = active.send(HubMessage::Notice { run: run.clone(), target, notice }).await;
    }
    outcome == AttachOutcome::Stored
}

/// Decodes the files among a target's attachments, followed by a report of lost files, if any. `local_holder` is this
/// coordinator's `holder_id`.
pub(super) fn files_from_attachments(
    attachments: &[Attachment],
    local_holder: Option<u64>,
) -> impl Iterator<Item = Result<TargetFile, Status>> {
    let stored_files = attachments
        .iter()
        .filter(|attachment| matches!(attachment.key, AttachmentKey::File { category, .. } if category != QuotaCategory::Records));
    stored_files.map(decode_file).chain(lost_files_report(attachments, local_holder).transpose())
}

fn decode_file(attachment: &Attachment) -> Result<TargetFile, Status> {
    let mut bytes = bytes::Bytes::from(decompress_attachment(attachment)?);
    let end = bytes
        .iter()
        .position(|byte| *byte == b'\n')
        .ok_or_else(|| attachment_read_error("no path"))?;
    let data = bytes.split_off(end + 1);
    Ok(TargetFile { path: String::from_utf8_lossy(&bytes[..end]).into_owned(), data })
}

/// Builds a JSON file that lists the lost files: those left out of the ledger and kept only by another coordinator.
fn lost_files_report(
    attachments: &[Attachment],
    local_holder: Option<u64>,
) -> Result<Option<TargetFile>, Status> {
    let mut lost = OmittedFiles::default();
    for attachment in attachments {
        if matches!(attachment.key, AttachmentKey::LeftOut { holder, .. } if Some(holder) != local_holder)
        {
            merge_into(&mut lost, parse_json_attachment(attachment)?);
        }
    }
    let data = serde_json::to_vec(&lost).map_err(attachment_read_error)?.into();
    Ok((lost.files > 0).then(|| TargetFile { path: LOST_FILES_JSON.to_owned(), data }))
}
