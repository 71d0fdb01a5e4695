//! Indexes run attachments, such as evidence files and timelines. The state holds only their log positions, not their
//! payloads.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_model::attachment::{
    Attachment, AttachmentSubject, MAX_PAYLOAD_BYTES, MIN_CHARGED_BYTES,
};
use multibeam_model::command::{Refusal, Reply};
use multibeam_model::{RunId, TargetId};
use serde::{Deserialize, Serialize};

use crate::Ledger;

/// The attachments of the runs that have any.
pub(crate) type Attachments = BTreeMap<RunId, Arc<BTreeMap<AttachmentSubject, AttachmentSlot>>>;

/// An attachment's log index and version, and the bytes of quota that it uses (`room`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AttachmentSlot {
    index: u64,
    version: u64,
    room: usize,
}

impl Ledger {
    /// Returns the reply if storing the attachment would change nothing, so that it need not go into the log.
    /// [`Refusal::Conflict`] means that there is no space for it.
    #[doc(hidden)]
    #[must_use]
    pub fn precheck_attachment(&self, attachment: &Attachment) -> Option<Reply> {
        let Attachment { run, subject, version, payload } = attachment;
        if !self.runs.contains_key(run) {
            return Some(Reply::Refused(Refusal::NoSuchRun));
        }
        if self.attachment_slot(run, *subject).is_some_and(|old| old.version >= *version) {
            return Some(Reply::Duplicate);
        }
        let quota = subject.quota_category();
        let others = self
            .attached_to(run)
            .filter(|(other, _)| other.quota_category() == quota && other != subject);
        let needed = others.map(|(_, slot)| slot.room).sum::<usize>() + quota_bytes(attachment);
        let fits = payload.len() <= MAX_PAYLOAD_BYTES && needed <= quota.quota_bytes();
        (!fits).then_some(Reply::Refused(Refusal::Conflict))
    }

    /// Applies the attachment at `index` in the log. Also returns the log index of the attachment that it replaces.
    #[doc(hidden)]
    pub fn attach(&mut self, index: u64, attachment: &Attachment) -> (Reply, Option<u64>) {
        self.advance_applied_index(index);
        if let Some(reply) = self.precheck_attachment(attachment) {
            return (reply, None);
        }
        let Attachment { run, subject, version, .. } = attachment;
        self.digests.invalidate(run);
        let slots = Arc::make_mut(self.attachments.entry(run.clone()).or_default());
        let old = slots.insert(
            *subject,
            AttachmentSlot { index, version: *version, room: quota_bytes(attachment) },
        );
        (Reply::Done, old.map(|old| old.index))
    }

    /// The log indexes of the attachments of a target or of the whole run, in ascending order.
    #[doc(hidden)]
    #[must_use]
    pub fn attachments(&self, run: &RunId, target: Option<TargetId>) -> Vec<u64> {
        let matching = self.attached_to(run).filter(|(subject, _)| subject.target() == target);
        let mut entries = Vec::from_iter(matching.map(|(_, slot)| slot.index));
        entries.sort_unstable();
        entries
    }

    /// The log indexes of all attachments of a run, unordered.
    pub(crate) fn attached_entries(&self, run: &RunId) -> impl Iterator<Item = u64> {
        self.attached_to(run).map(|(_, slot)| slot.index)
    }

    fn attached_to(
        &self,
        run: &RunId,
    ) -> impl Iterator<Item = (AttachmentSubject, AttachmentSlot)> {
        let slots = self.attachments.get(run).into_iter().flat_map(|slots| slots.iter());
        slots.map(|(subject, slot)| (*subject, *slot))
    }

    fn attachment_slot(&self, run: &RunId, subject: AttachmentSubject) -> Option<&AttachmentSlot> {
        self.attachments.get(run)?.get(&subject)
    }
}

fn quota_bytes(attachment: &Attachment) -> usize {
    attachment.payload.len().max(MIN_CHARGED_BYTES)
}
