//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod cause_names {
    pub use crate::cause::{
        ADMISSION_REJECTION_PATTERN as REFUSED, ADMISSION_SPEC_PATTERN as TESTS_ADMISSION,
        find_infrastructure_cause as cause,
    };
    pub use crate::cause::{
        ProvenCause as Proven, ReportedFailure as Failed, TIMEOUT_MESSAGE as WAITED,
        obstacle_title as title,
    };
}

pub(crate) mod record_names {
    pub use crate::record::FailedSpecEvidence as Spec;
    pub use crate::record::{
        EVIDENCE_DIR as FOLDER, EVIDENCE_FILE as FILE, EvidenceReadError as Unreadable,
    };
}

pub(crate) mod store_names {
    pub use crate::store::SYSTEM_NAMESPACE as SYSTEM;
}

pub(crate) mod root_names {
    pub use crate::NANOS_PER_SECOND as SECOND;
}

pub(crate) mod message_names {
    pub use crate::message::condense_object_dumps as fold;
}

pub(crate) mod signs_names {
    pub use crate::signs::FailureSignature as Sign;
}

pub(crate) mod titles_names {
    pub use crate::titles::{
        ADMISSION_REJECTED as POLICIES, IMAGE_PULL_FAILED as IMAGES, NODES_NOT_READY as NODES,
        TitleAndAdvice as Title,
    };
}
