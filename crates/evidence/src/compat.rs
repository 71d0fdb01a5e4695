//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod cause_names {
    pub use crate::cause::{
        ProvenCause as Proven, ReportedFailure as Failed, TIMEOUT_MESSAGE as WAITED,
        obstacle_title as title,
    };
}

pub(crate) mod record_names {
    pub use crate::record::{
        EVIDENCE_DIR as FOLDER, EVIDENCE_FILE as FILE, EvidenceReadError as Unreadable,
    };
}

pub(crate) mod store_names {
    pub use crate::store::SYSTEM_NAMESPACE as SYSTEM;
}
