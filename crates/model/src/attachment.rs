//! Attachments: the evidence, timeline, suite files, and cluster identities that the ledger stores alongside a run's
//! results. No verdict depends on them, so each run has a fixed storage quota for them.
//!
//! An attachment is a separate kind of Raft log entry, and not a variant of [`Command`](crate::command::Command).
//! Stored ledgers fix that form.

use serde::{Deserialize, Serialize};

use crate::binary;
use crate::command::DecodeError;
use crate::ids::{RunId, TargetId};
use crate::time::Timestamp;

/// The format number, which is the first byte of an encoded attachment. No command uses this number, so the first byte
/// distinguishes attachments from commands.
pub const ATTACHMENT_FORMAT: u8 = 4;

/// The file name under which aggregators serve all attachments of a run or target, concatenated.
pub const ATTACHMENTS_FILE_NAME: &str = "attachments";

/// The maximum payload size, so that an attachment does not delay other log entries for long.
pub const MAX_PAYLOAD_BYTES: usize = 1 << 20;

/// The minimum number of bytes that an attachment is charged against its quota. This limits the number of attachments.
pub const MIN_CHARGED_BYTES: usize = 4 << 10;

const RECORDS_QUOTA: usize = 1 << 20;
const CAUSES_QUOTA: usize = 4 << 20;
const EVIDENCE_QUOTA: usize = 8 << 20;
const SUITE_FILES_QUOTA: usize = 3 << 20;

/// The maximum total size of one run's attachments, in bytes.
pub const RUN_ATTACHMENT_QUOTA: usize =
    RECORDS_QUOTA + CAUSES_QUOTA + EVIDENCE_QUOTA + SUITE_FILES_QUOTA;

/// The path, within a target's directory, of the [`OmittedFiles`] list of files that were lost.
pub const LOST_FILES_JSON: &str = "evidence/lost.json";

/// The path under which a worker sends the description of its cluster, for the target's `context.json`.
pub const CLUSTER_JSON: &str = "evidence/cluster.json";

/// Supplementary data of a run, which is deleted with the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    /// The run.
    pub run: RunId,
    /// Identifies the attachment within its run.
    #[serde(rename = "subject")]
    pub key: AttachmentKey,
    /// A higher version replaces a lower one with the same key. An equal or lower version is a duplicate.
    pub version: u64,
    /// The content, compressed with zstd.
    #[serde(with = "serde_bytes")]
    pub payload: Vec<u8>,
}

/// Identifies an attachment. A run has at most one attachment per key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AttachmentKey {
    /// The first forecast of the run's schedule, as the JSON of a [`Timeline`](crate::timeline::Timeline).
    Plan,
    /// The timeline that one coordinator recorded, as JSON.
    Timeline {
        /// When the coordinator started recording.
        since: Timestamp,
    },
    /// A file: its path in the directory of its target, a line break, and its bytes.
    File {
        /// The target.
        target: TargetId,
        /// The quota that the file counts against.
        #[serde(rename = "share")]
        category: QuotaCategory,
        /// A hash of the content.
        id: u64,
    },
    /// The list of files that are not in the ledger because a coordinator keeps them locally, as the JSON of
    /// [`OmittedFiles`].
    LeftOut {
        /// The target.
        target: TargetId,
        /// A random number by which that coordinator recognizes its own list.
        holder: u64,
    },
}

/// A part of a run's attachment quota. The quota is split so that logs cannot crowd out the causes of later failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum QuotaCategory {
    /// The timeline, the identities of clusters, and the lists of omitted files.
    Records,
    /// The summaries from which failure causes are derived.
    Causes,
    /// The objects, events, and logs of failures, and the descriptions of clusters.
    Evidence,
    /// Files that suites write to their report directories.
    SuiteFiles,
}

/// Files of a target that are not in the ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OmittedFiles {
    /// The number of files.
    pub files: u64,
    /// The total size of the files.
    pub bytes: u64,
    /// The paths of the first few files.
    pub paths: Vec<String>,
}

impl Attachment {
    /// Encodes the attachment for the Raft log and the network: the format number, followed by the postcard encoding.
    pub fn encode(&self) -> Vec<u8> {
        binary::append(vec![ATTACHMENT_FORMAT], self)
    }

    /// Whether a log entry is an attachment rather than a command.
    pub fn is_attachment(entry: &[u8]) -> bool {
        entry.first() == Some(&ATTACHMENT_FORMAT)
    }

    /// Decodes one attachment, and returns it with the remaining bytes.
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

impl AttachmentKey {
    /// The attachment's target, or `None` if it concerns the whole run.
    pub fn target(self) -> Option<TargetId> {
        match self {
            Self::Plan | Self::Timeline { .. } => None,
            Self::File { target, .. } | Self::LeftOut { target, .. } => Some(target),
        }
    }

    /// The quota that the attachment counts against.
    pub fn quota_category(self) -> QuotaCategory {
        match self {
            Self::File { category, .. } => category,
            Self::Plan | Self::Timeline { .. } | Self::LeftOut { .. } => QuotaCategory::Records,
        }
    }
}

impl QuotaCategory {
    /// The category's quota per run. All members of a Raft group must agree on it, so a change needs a new
    /// [`ATTACHMENT_FORMAT`].
    pub fn quota_bytes(self) -> usize {
        match self {
            Self::Records => RECORDS_QUOTA,
            Self::Causes => CAUSES_QUOTA,
            Self::Evidence => EVIDENCE_QUOTA,
            Self::SuiteFiles => SUITE_FILES_QUOTA,
        }
    }
}
