//! Public functions of earlier releases, kept as wrappers around their replacements.

mod methods;

use std::collections::BTreeMap;

use multibeam_model::ClusterId;
use multibeam_model::load::{Capacity, Load};
use multibeam_model::run::RunSpec;

use crate::run::inspect_environment;
use crate::setup::suites::releases::target_releases;
use crate::support::notice::Notices;

/// Returns the concurrency settings for each cluster with `processes: auto`, from its capacity and this host's.
/// `fallback_capacity` is used for a cluster that cannot be queried.
pub async fn look_at_auto(
    run: &RunSpec,
    fallback_capacity: Option<Capacity>,
    notices: &Notices,
) -> BTreeMap<ClusterId, Load> {
    inspect_environment(run, fallback_capacity, notices).await.loads
}

/// The Kubernetes release of each target's suite, if the suite is on this host and reports one.
pub async fn of_suites(run: &RunSpec, _: &Notices) -> Vec<Option<String>> {
    target_releases(run).await
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod root_names {
    pub use crate::run::outcome::DetachedRun as Detached;
    pub use crate::run::resolve::ResolvedRun as Resolved;
    pub use crate::setup::run_file::clusters::ClusterSelection as Clusters;
}

pub(crate) mod coverage_store_names {
    pub use crate::addons::coverage::store::warn_about_unreadable_input as complain;
}

pub(crate) mod results_history_names {
    pub use crate::results::history::{
        DurationImport as Imported, HistoryStore as Memory, load_history_blocking as recall,
    };
}

pub(crate) mod results_page_names {
    pub use crate::results::page::{
        HtmlReport as Written, foreign_report_path as beside, read_report as written,
    };
}

pub(crate) mod runs_conclusion_names {
    pub use crate::results::runs::conclusion::wait_until_written as written;
}

pub(crate) mod runs_fetch_names {
    pub use crate::results::runs::fetch::{DownloadReader as Arriving, fetch_summary as summary};
}

pub(crate) mod runs_paste_names {
    pub use crate::results::runs::paste::format_command as command;
}

pub(crate) mod runs_read_names {
    pub use crate::results::runs::read::{read_named_run as read, send_reader_warnings as warn_of};
}

pub(crate) mod runs_status_names {
    pub use crate::results::runs::status::fetch_current_status as current;
}

pub(crate) mod runs_stored_names {
    pub use crate::results::runs::stored::OfflineLedger as Stored;
}

pub(crate) mod services_served_names {
    pub use crate::services::served::RunClient as Served;
}

pub(crate) mod setup_doctor_names {
    pub use crate::setup::doctor::{ClusterCheckReport as Examined, PodCheckPlan as Tries};
}

pub(crate) mod run_file_clusters_names {
    pub use crate::setup::run_file::clusters::{
        ChosenCluster as Chosen, ClusterSelection as Clusters, connection_settings as accesses,
        strip_cluster_prefix as without_cluster,
    };
}

pub(crate) mod run_file_disk_names {
    pub use crate::setup::run_file::disk::PathChecks as Extent;
}

pub(crate) mod run_file_findings_names {
    pub use crate::setup::run_file::findings::require_valid as usable;
}

pub(crate) mod run_file_load_names {
    pub use crate::setup::run_file::load::{LoadedRunFile as Loaded, TargetRelease as OfRelease};
}

pub(crate) mod suites_discovery_names {
    pub use crate::setup::suites::discovery::{
        SuiteWithTargets as Shared, discover_catalogs as catalogs,
        group_targets_by_suite as distinct,
    };
}

pub(crate) mod suites_images_names {
    pub use crate::setup::suites::images::{
        SuiteImageList as Needed, fetch_suite as get, list_suite_images as needed,
        query_suite_release as release, suite_source as source,
    };
}

pub(crate) mod suites_pulls_names {
    pub use crate::setup::suites::pulls::{
        images_by_cluster as of_clusters, images_from_flags as named,
    };
}

pub(crate) mod suites_releases_names {
    pub use crate::setup::suites::releases::suite_release_for_cluster as of_cluster;
}

pub(crate) mod suites_required_names {
    pub use crate::setup::suites::required::{
        release_too_old_finding as too_old, required_test_lists as known,
    };
}

pub(crate) mod suites_selection_names {
    pub use crate::setup::suites::selection::nothing_to_run_error as nothing_named;
}

pub(crate) mod support_error_names {
    pub use crate::support::error::combine_results as both;
}

pub(crate) mod support_files_names {
    pub use crate::support::files::{write_creating_dirs as write_whole, write_error as unwritten};
}
