//! Backward-compatible aliases for public items that have been renamed. They are re-exported from the crate root.

mod methods;

pub(crate) mod root_names {
    pub use crate::extract::SuiteFetchProgress as Progress;
    pub use crate::mirror::MirrorOutcome as Mirrored;
    pub use crate::mirror::{
        MirrorRequest as Mirroring, mirror_planned as mirror_as, plan_copies as plan,
    };
    pub use crate::names::must_not_be_mirrored as stays;
    pub use crate::names::{
        apply_repo_list as in_repo_list, default_repo_list as usual_repo_list,
        repo_list_for_mirror as repo_list,
    };
    pub use crate::release::upstream_release as release_of;
    pub use crate::suite::{fetch_suite_files as suite, fetch_suite_files_with as suite_with};
}
