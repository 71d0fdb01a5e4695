//! Records a run's timeline (its planned schedule and its incidents), and copies it to the ledger, so that it outlives
//! the coordinator.

use multibeam_model::Timestamp;
use multibeam_model::attachment::AttachmentKey;
use multibeam_model::event::Event;
use multibeam_model::timeline::{self, Timeline};

use super::ActiveRun;
use crate::attachments::UncompressedAttachment;
use crate::clock::wall_time;
use crate::effects::Effect;

/// The timeline that this coordinator has observed, and the version last sent to the ledger.
#[derive(Debug, Default)]
pub(super) struct DurableRecorder {
    observed: timeline::TimelineRecorder,
    /// When this recorder first sent changes. The time is the key of the recorder's ledger attachment, so that the new
    /// recorder of a resumed run does not overwrite the earlier timeline.
    first_sent_at: Option<Timestamp>,
    sent: Timeline,
    version: u64,
    has_sent_plan: bool,
}

impl DurableRecorder {
    pub(super) fn apply(&mut self, event: &Event) {
        self.observed.apply(event);
    }

    pub(super) fn timeline(&self) -> &Timeline {
        self.observed.timeline()
    }
}

impl ActiveRun {
    /// Sends the timeline to the ledger if it has changed. Called periodically rather than after each incident, because
    /// incidents come in bursts.
    pub(crate) fn store_timeline(&mut self) {
        let mut attachments = Vec::new();
        if !self.timeline_recorder.has_sent_plan {
            let Timeline { run, planned, .. } = self.timeline();
            if !planned.is_empty() {
                self.timeline_recorder.has_sent_plan = true;
                let plan = Timeline { run, planned, ..Timeline::default() };
                attachments.push(timeline_attachment(AttachmentKey::Plan, 0, &plan));
            }
        }
        let DurableRecorder { observed, first_sent_at: since, sent, version, .. } =
            &mut self.timeline_recorder;
        let observed = observed.timeline();
        if (&observed.lost_attempts, &observed.troubles) != (&sent.lost_attempts, &sent.troubles) {
            sent.clone_from(observed);
            *version += 1;
            let since = *since.get_or_insert_with(wall_time);
            attachments.push(timeline_attachment(
                AttachmentKey::Timeline { since },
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
    key: AttachmentKey,
    version: u64,
    timeline: &Timeline,
) -> UncompressedAttachment {
    UncompressedAttachment {
        subject: key,
        version,
        bytes: serde_json::to_vec(timeline).unwrap_or_default(),
    }
}
