//! What the ledger keeps of a run beside its results: evidence, the timeline, and files of suites.
//! No verdict depends on it, so each run has a fixed amount of room for it.
//!
//! An attachment is an entry of the log like a [`Command`](crate::command::Command), which cannot
//! get another variant.

use serde::{Deserialize, Serialize};

use crate::command::DecodeError;
use crate::ids::{RunId, TargetId};
use crate::time::Timestamp;

/// The first byte of an attachment. It is counted together with the formats of commands.
pub const ATTACHMENT_FORMAT: u8 = 4;

/// The name under which aggregators serve the attachments of a run or target, one after the other.
pub const ATTACHMENTS_FILE_NAME: &str = "attachments";

/// The most bytes of one payload, so that it delays no other entry of the log for long.
pub const MAX_PAYLOAD_BYTES: usize = 1 << 20;

/// The room that even the smallest attachment takes. This limits their number.
pub const MIN_CHARGED_BYTES: usize = 4 << 10;

const RECORDS_QUOTA: usize = 1 << 20;
const CAUSES_QUOTA: usize = 4 << 20;
const EVIDENCE_QUOTA: usize = 8 << 20;
const SUITE_FILES_QUOTA: usize = 3 << 20;

/// The most bytes of the attachments of one run.
pub const RUN_ATTACHMENT_QUOTA: usize =
    RECORDS_QUOTA + CAUSES_QUOTA + EVIDENCE_QUOTA + SUITE_FILES_QUOTA;

/// The path in the directory of a target of a [`OmittedFiles`] whose files are gone.
pub const LOST_FILES_JSON: &str = "evidence/lost.json";

/// The path under which a worker sends the facts of its cluster, for the target's `context.json`.
pub const CLUSTER_JSON: &str = "evidence/cluster.json";

/// Something that belongs to a run, and is deleted with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    /// The run.
    pub run: RunId,
    /// What it is about.
    pub subject: AttachmentSubject,
    /// A higher version replaces a lower one with the same subject. Others are duplicates.
    pub version: u64,
    /// The content, compressed with zstd.
    #[serde(with = "serde_bytes")]
    pub payload: Vec<u8>,
}

/// What an attachment is about. A run has at most one of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AttachmentSubject {
    /// The first forecast, as the JSON of a [`Timeline`](crate::timeline::Timeline).
    Plan,
    /// What one coordinator has seen, as the JSON of a timeline.
    Timeline {
        /// When it began to look.
        since: Timestamp,
    },
    /// A file: its path in the directory of its target, a line break, and its bytes.
    File {
        /// The target.
        target: TargetId,
        /// Whose room it takes.
        share: QuotaCategory,
        /// A hash of the content.
        id: u64,
    },
    /// The files that one coordinator holds in place of the ledger, as the JSON of a [`OmittedFiles`].
    LeftOut {
        /// The target.
        target: TargetId,
        /// A random number that only that coordinator knows as its own.
        holder: u64,
    },
}

/// A part of the room of a run. So many logs leave room for the causes of later failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum QuotaCategory {
    /// The timeline, and what was left out.
    Records,
    /// The summaries that causes are found in.
    Causes,
    /// The objects, events, and logs of failures, and the facts of clusters.
    Evidence,
    /// What suites write into their report directories.
    SuiteFiles,
}

/// Files of a target that are not in the ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OmittedFiles {
    /// How many.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// The paths of the first ones.
    pub paths: Vec<String>,
}

impl Attachment {
    /// The bytes that the ledger's log and the wire carry: the format, then postcard.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_extend(self, vec![ATTACHMENT_FORMAT])
            .expect("writing to memory cannot fail and every type has a known shape")
    }

    /// Whether an entry of the log is an attachment, and no command.
    #[must_use]
    pub fn is_attachment(entry: &[u8]) -> bool {
        entry.first() == Some(&ATTACHMENT_FORMAT)
    }

    /// Reads an attachment, and gives the bytes after it.
    ///
    /// # Errors
    /// Another format, or damaged bytes.
    pub fn decode(bytes: &[u8]) -> Result<(Self, &[u8]), DecodeError> {
        match bytes {
            [] => Err(DecodeError::Empty),
            [ATTACHMENT_FORMAT, body @ ..] => {
                postcard::take_from_bytes(body).map_err(DecodeError::Damaged)
            }
            [format, ..] => Err(DecodeError::Format { found: *format }),
        }
    }
}

impl AttachmentSubject {
    /// Its target; `None` if it is about the whole run.
    #[must_use]
    pub fn target(self) -> Option<TargetId> {
        match self {
            Self::Plan | Self::Timeline { .. } => None,
            Self::File { target, .. } | Self::LeftOut { target, .. } => Some(target),
        }
    }

    /// Whose room it takes.
    #[must_use]
    pub fn quota_category(self) -> QuotaCategory {
        match self {
            Self::File { share, .. } => share,
            Self::Plan | Self::Timeline { .. } | Self::LeftOut { .. } => QuotaCategory::Records,
        }
    }
}

impl QuotaCategory {
    /// Its bytes in each run. All members of a group have to agree on them, so other numbers need
    /// another [`ATTACHMENT_FORMAT`].
    #[must_use]
    pub fn quota_bytes(self) -> usize {
        match self {
            Self::Records => RECORDS_QUOTA,
            Self::Causes => CAUSES_QUOTA,
            Self::Evidence => EVIDENCE_QUOTA,
            Self::SuiteFiles => SUITE_FILES_QUOTA,
        }
    }
}
