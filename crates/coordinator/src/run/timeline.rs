//! Records the timeline of a run, and copies it to the ledger, so that it outlives the coordinator.

use multibeam_model::Timestamp;
use multibeam_model::attachment::AttachmentSubject;
use multibeam_model::event::Event;
use multibeam_model::timeline::{self, Timeline};

use super::ActiveRun;
use crate::attachments::UncompressedAttachment;
use crate::clock::wall_time;
use crate::effects::Effect;

/// The timeline that this coordinator has observed, and the version last sent to the ledger.
#[derive(Debug, Default)]
pub(super) struct Recorder {
    observed: timeline::Recorder,
    /// When this recorder first had changes to send. It identifies the attachment, because each resume has a new
    /// recorder.
    since: Option<Timestamp>,
    sent: Timeline,
    version: u64,
    has_sent_plan: bool,
}

impl Recorder {
    pub(super) fn apply(&mut self, event: &Event) {
        self.observed.apply(event);
    }

    pub(super) fn timeline(&self) -> &Timeline {
        self.observed.timeline()
    }
}

impl ActiveRun {
    /// Sends the timeline to the ledger if it has changed. Incidents come in bursts, so this is called on a tick, not
    /// for each one.
    pub(crate) fn store_timeline(&mut self) {
        let mut attachments = Vec::new();
        if !self.timeline_recorder.has_sent_plan {
            let Timeline { run, planned, .. } = self.timeline();
            if !planned.is_empty() {
                self.timeline_recorder.has_sent_plan = true;
                let plan = Timeline { run, planned, ..Timeline::default() };
                attachments.push(timeline_attachment(AttachmentSubject::Plan, 0, &plan));
            }
        }
        let Recorder { observed, since, sent, version, .. } = &mut self.timeline_recorder;
        let observed = observed.timeline();
        if (&observed.lost_attempts, &observed.troubles) != (&sent.lost_attempts, &sent.troubles) {
            sent.clone_from(observed);
            *version += 1;
            let since = *since.get_or_insert_with(wall_time);
            attachments.push(timeline_attachment(
                AttachmentSubject::Timeline { since },
                *version,
                observed,
            ));
        }
        if !attachments.is_empty() {
            self.queue_effect(Effect { attachments, ..Effect::default() });
        }
    }
}

fn timeline_attachment(
    subject: AttachmentSubject,
    version: u64,
    timeline: &Timeline,
) -> UncompressedAttachment {
    UncompressedAttachment {
        subject,
        version,
        bytes: serde_json::to_vec(timeline).unwrap_or_default(),
    }
}
