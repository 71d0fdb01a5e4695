//! Indexes run attachments, such as evidence files and timelines. The state holds only their log positions, not their
//! payloads.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_model::attachment::{
    Attachment, AttachmentKey, MAX_PAYLOAD_BYTES, MIN_CHARGED_BYTES,
};
use multibeam_model::command::{Refusal, Reply};
use multibeam_model::{RunId, TargetId};
use serde::{Deserialize, Serialize};

use crate::Ledger;

/// The attachments of the runs that have any.
pub(crate) type Attachments = BTreeMap<RunId, Arc<BTreeMap<AttachmentKey, AttachmentSlot>>>;

/// An attachment's log index and version, and the bytes of quota that it uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AttachmentSlot {
    index: u64,
    version: u64,
    #[serde(rename = "room")]
    charged_bytes: usize,
}

impl Ledger {
    /// Checks an attachment before it is appended to the log. Returns `None` if it should be stored, and otherwise the
    /// reply to give: a duplicate or a refusal. [`Refusal::Conflict`] means that the attachment exceeds a size limit or
    /// quota.
    pub fn precheck_attachment(&self, attachment: &Attachment) -> Option<Reply> {
        let Attachment { run, key, version, payload } = attachment;
        if !self.has_run(run) {
            return Some(Reply::Refused(Refusal::NoSuchRun));
        }
        if self.attachment_slot(run, *key).is_some_and(|old| old.version >= *version) {
            return Some(Reply::Duplicate);
        }
        let quota = key.quota_category();
        let others = self
            .attached_to(run)
            .filter(|(other, _)| other.quota_category() == quota && other != key);
        let needed =
            others.map(|(_, slot)| slot.charged_bytes).sum::<usize>() + quota_bytes(attachment);
        let fits = payload.len() <= MAX_PAYLOAD_BYTES && needed <= quota.quota_bytes();
        (!fits).then_some(Reply::Refused(Refusal::Conflict))
    }

    /// Applies the attachment at `index` in the log. Also returns the log index of the attachment that it replaces.
    pub fn apply_attachment(
        &mut self,
        index: u64,
        attachment: &Attachment,
    ) -> (Reply, Option<u64>) {
        self.advance_applied_index(index);
        if let Some(reply) = self.precheck_attachment(attachment) {
            return (reply, None);
        }
        let Attachment { run, key, version, .. } = attachment;
        self.hash_cache.invalidate_run(run);
        let slots = Arc::make_mut(self.attachments.entry(run.clone()).or_default());
        let old = slots.insert(
            *key,
            AttachmentSlot { index, version: *version, charged_bytes: quota_bytes(attachment) },
        );
        (Reply::Done, old.map(|old| old.index))
    }

    /// The log indexes of the attachments of a target or of the whole run, in ascending order.
    pub fn attachment_log_indexes(&self, run: &RunId, target: Option<TargetId>) -> Vec<u64> {
        let matching = self.attached_to(run).filter(|(key, _)| key.target() == target);
        let mut entries: Vec<_> = matching.map(|(_, slot)| slot.index).collect();
        entries.sort_unstable();
        entries
    }

    /// The log index of one attachment.
    pub fn attachment_log_index(&self, run: &RunId, key: AttachmentKey) -> Option<u64> {
        self.attachment_slot(run, key).map(|slot| slot.index)
    }

    /// The log indexes of all attachments of a run, unordered.
    pub(crate) fn all_attachment_log_indexes(&self, run: &RunId) -> impl Iterator<Item = u64> {
        self.attached_to(run).map(|(_, slot)| slot.index)
    }

    fn attached_to(&self, run: &RunId) -> impl Iterator<Item = (AttachmentKey, AttachmentSlot)> {
        let slots = self.attachments.get(run).into_iter().flat_map(|slots| slots.iter());
        slots.map(|(key, slot)| (*key, *slot))
    }

    fn attachment_slot(&self, run: &RunId, key: AttachmentKey) -> Option<&AttachmentSlot> {
        self.attachments.get(run)?.get(&key)
    }
}

fn quota_bytes(attachment: &Attachment) -> usize {
    attachment.payload.len().max(MIN_CHARGED_BYTES)
}
